// Whether a standby's node can load and hold its source's data.
import { formatBytes } from "../../base/units.ts";
import {
  formatRelease,
  getRdbVersion,
  LAST_SHARED_RDB_VERSION,
  type Release,
} from "../../cluster/versions/version-compatibility.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import { StandbyProblemError } from "./standby-problem.ts";

/** Throws if a server cannot load the RDB file that starts with `header`. A release that is newer than Vedette's table passes. */
export function assertCanLoadBase(header: Buffer, server: Release, chain: ArchiveChain): void {
  const [, magic, digits] = /^(REDIS(?=\d{4})|VALKEY)(\d{3,4})/.exec(header.toString("latin1", 0, 9)) ?? [];
  if (magic === undefined) throw new StandbyProblemError("damage", `${chain.base.file} is not an RDB file`);
  const version = Number(digits);
  const isForeign = version > LAST_SHARED_RDB_VERSION && magic !== server.product?.toUpperCase();
  if (!isForeign && version <= (getRdbVersion(server) ?? Infinity)) return;
  throw new StandbyProblemError(
    "version",
    `the source's data has RDB version ${version}, which ${formatRelease(server)} cannot load`,
  );
}

/** Returns the memory that the server used when it wrote an RDB file (rdbSaveInfoAuxFields), or 0 if the header does not say. */
export function parseUsedMemory(header: Buffer): number {
  return parseHeaderNumber(header, "used-mem");
}

/** Returns a numeric field of an RDB file's header, or 0 if there is none. */
export function parseHeaderNumber(header: Buffer, field: "used-mem" | "ctime"): number {
  const name = String.fromCharCode(field.length) + field;
  const at = header.subarray(0, 512).indexOf(name, 0, "latin1");
  const value = header.subarray(at + name.length);
  const [encoding = 0] = value;
  if (at === -1 || value.length < 21) return 0;
  // Up to 2 GiB, the value is an integer of 1, 2 or 4 bytes. Above that, it is text.
  if (encoding >= 0xc0 && encoding <= 0xc2) return value.readIntLE(1, 2 ** (encoding - 0xc0));
  return Number(value.toString("latin1", 1, 1 + encoding)) || 0;
}

/**
 * Returns true if data of `usedBytes` is within a node's `maxmemory` (0 for none), or the source is known to have no higher
 * limit. A full cache is always near its limit, and a replica is often slightly above it.
 */
function canHoldData(usedBytes: number, maxMemoryBytes: number, sourceLimit: number | undefined): boolean {
  return maxMemoryBytes === 0 || Math.min(usedBytes, sourceLimit || Infinity) <= maxMemoryBytes;
}

/** Throws unless `canHoldData` accepts data of the chain. */
export function assertFitsMemory(usedBytes: number, maxMemoryBytes: number, chain: ArchiveChain): void {
  if (canHoldData(usedBytes, maxMemoryBytes, chain.maxMemoryBytes)) return;
  throw new StandbyProblemError(
    "memory",
    `the source's data needs ${formatBytes(usedBytes)}, but the standby's maxmemory is ${formatBytes(maxMemoryBytes)}`,
  );
}
