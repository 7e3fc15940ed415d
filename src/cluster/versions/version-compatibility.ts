/** A server release. `product` is `Redis` or `Valkey`; null means that the server did not report the value. */
export interface Release {
  product: string | null;
  version: string | null;
}

/**
 * `RDB_VERSION` in each product's rdb.h: the last feature release that writes each version, in ascending order.
 * Updated on 2027-01-09. The entries do not expire, and a later feature release is unknown.
 */
export const RDB_VERSIONS = new Map<string | null, { through: string; rdb: number }[]>([
  [
    "Redis",
    [
      { through: "6.2", rdb: 9 },
      { through: "7.0", rdb: 10 },
      { through: "7.2", rdb: 11 },
      { through: "8.4", rdb: 12 },
      { through: "8.6", rdb: 13 },
      { through: "8.8", rdb: 14 },
      { through: "8.10", rdb: 15 },
      { through: "8.12", rdb: 17 },
    ],
  ],
  [
    "Valkey",
    [
      { through: "8.1", rdb: 11 },
      { through: "9.1", rdb: 80 },
      { through: "9.2", rdb: 81 },
    ],
  ],
]);

/**
 * Redis and Valkey forked at this RDB version. Each rejects the other's later RDB versions, regardless of
 * their number.
 */
export const LAST_SHARED_RDB_VERSION = 11;

/** Returns the RDB version that a release writes, or null for a release that is not in the table. */
export function getRdbVersion({ product, version }: Release): number | null {
  const feature = parseFeatureVersion(version);
  if (feature === null) return null;
  return RDB_VERSIONS.get(product)?.find(({ through }) => compareNumbers(feature, through) <= 0)?.rdb ?? null;
}

/** Returns whether `reader` can load the RDB of `writer`, as a full resync requires, or null if that is unknown. */
export function canLoadRdb(reader: Release, writer: Release): boolean | null {
  if ((compareFeatureVersions(reader, writer) ?? -1) >= 0) return true;
  const [readable, written] = [getRdbVersion(reader), getRdbVersion(writer)];
  const isForeign = reader.product !== writer.product && isKnownRelease(reader) && isKnownRelease(writer);
  // A release that is newer than the table writes a version that is not shared.
  if (isForeign && (written ?? Infinity) > LAST_SHARED_RDB_VERSION) return false;
  if (written === null) return null;
  if (readable !== null) return written <= readable;
  // A release that is newer than the table still loads the versions that both products share.
  return isKnownRelease(reader) ? true : null;
}

/**
 * Returns true if `reader` is Valkey 9 or later and `writer` is Redis 7.4 or later. With `rdb-version-check relaxed`, that
 * Valkey loads such an RDB if it has only the types that both products share, and stops at any other type (rdb.c,
 * `RDB_FOREIGN_TYPE_MIN`).
 */
export function canLoadRdbWhenRelaxed(reader: Release, writer: Release): boolean {
  const isValkey9 = (compareFeatureVersions(reader, { product: "Valkey", version: "9.0" }) ?? -1) >= 0;
  return isValkey9 && writer.product === "Redis" && canLoadRdb(reader, writer) === false;
}

/**
 * Describes the risk that `reader` misreads the listpacks of `writer`, or returns null. Redis 8.8.0 to 8.8.4 and 8.10.0 to 8.10.3
 * encode entries of three exact lengths unlike all other releases, and only later releases of Redis convert them (redis#16109).
 */
export function describeListpackRisk(reader: Release, writer: Release): string | null {
  const isAffected = ({ product, version }: Release) =>
    product === "Redis" && /^8\.(?:8\.[0-4]|10\.[0-3])$/.test(version ?? "");
  const converts = (compareFeatureVersions(reader, { product: "Redis", version: "8.8" }) ?? -1) >= 0;
  if (isAffected(reader) ? isAffected(writer) : !isAffected(writer) || converts) return null;
  return `${formatRelease(reader)} can reject or crash on an element of about 16 kB, 2 MB or 256 MB that ${formatRelease(writer)} wrote (fixed in Redis 8.8.5 and 8.10.4)`;
}

/** Returns true for the header of an RDB of Redis 7.4 or later, such as `REDIS0012`. */
export function isRedisOnlyRdbHeader(header: string): boolean {
  return Number(/^REDIS(\d{4})/.exec(header)?.[1]) > LAST_SHARED_RDB_VERSION;
}

/**
 * Compares the feature versions (7.0 of 7.0.15) of two releases of one product.
 *
 * @returns a negative number if `one` is older, 0, or a positive number; null for different products or an unknown version
 */
export function compareFeatureVersions(one: Release, other: Release): number | null {
  const [a, b] = [parseFeatureVersion(one.version), parseFeatureVersion(other.version)];
  if (a === null || b === null || one.product === null || one.product !== other.product) return null;
  return compareNumbers(a, b);
}

/**
 * Returns whether `one` should be the master when the two replicate: it has a lower version of the same product, or only
 * its RDB can be loaded by both. False if that is unknown.
 */
export function isOlderRelease(one: Release, other: Release): boolean {
  if (one.product !== other.product)
    return canLoadRdb(other, one) === true && canLoadRdb(one, other) !== true;
  return one.version !== null && other.version !== null && compareNumbers(one.version, other.version) < 0;
}

/** Returns a name such as `Valkey 9.1.0`. */
export function formatRelease({ product, version }: Release): string {
  return `${product ?? "an unknown server"} ${version ?? "(unknown version)"}`;
}

/** Reads the release from the tag of an official image, such as `valkey/valkey:9.1-alpine`. Other images are unknown. */
export function parseImageRelease(image: string): Release {
  const [, name, version = null] = /(?:^|\/)(redis|valkey):(\d+\.\d+(?:\.\d+)?)(?:$|[-@])/.exec(image) ?? [];
  return { product: name === undefined ? null : name === "redis" ? "Redis" : "Valkey", version };
}

function isKnownRelease({ product, version }: Release): boolean {
  return RDB_VERSIONS.has(product) && parseFeatureVersion(version) !== null;
}

function parseFeatureVersion(version: string | null): string | null {
  return /^\d+\.\d+/.exec(version ?? "")?.[0] ?? null;
}

function compareNumbers(one: string, other: string): number {
  return one.localeCompare(other, "en", { numeric: true });
}
