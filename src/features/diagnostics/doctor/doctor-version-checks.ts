import { advise, vedette } from "../../../base/remedy.ts";
import { PRODUCT_NAMES, type ServerEngine } from "../../../config/settings/server-engine.ts";
import type { ServerBuild } from "../../../cluster/versions/server-build.ts";
import { compareFeatureVersions, isOlderRelease } from "../../../cluster/versions/version-compatibility.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import { createDoctorFinding, type DoctorContext, type DoctorFinding } from "./diagnosis.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";

/**
 * The minimum version of each maintained release line, from https://github.com/redis/redis/releases and
 * https://github.com/valkey-io/valkey/releases. Advance `date` (UTC) only after checking every line of the product.
 */
export const SECURITY_FIXES: Record<ServerEngine, { date: string; minimums: readonly string[] }> = {
  redis: {
    date: "2026-12-08",
    minimums: ["7.2.17", "7.4.12", "8.2.13", "8.4.10", "8.6.10", "8.8.6", "8.10.5", "8.12.2"],
  },
  valkey: {
    date: "2026-12-09",
    minimums: ["7.2.17", "8.0.14", "8.1.13", "9.0.9", "9.1.5", "9.2.2"],
  },
};

/** An older table probably lacks a security release, so it can only prove that a server is outdated. */
export const SECURITY_FIXES_MAX_AGE_DAYS = 90;

/** Matches the paths that package managers install to. Builds from source go to /usr/local or /opt. */
const SYSTEM_BINARY = /^(?:\/usr)?\/(?:s?bin|lib(?:64|exec)?)\//;

/**
 * Matches an official Redis or Valkey image. The capture group is the release line in its tag, if there is
 * one.
 */
const OFFICIAL_IMAGE = /^(?:docker\.io\/)?(?:(?:library\/)?redis|valkey\/valkey):(\d+\.\d+)?/;

type Inputs = Pick<DoctorContext, "topology" | "snapshot" | "diagnostics">;

interface Server extends ServerBuild {
  product: ServerEngine;
  version: string;
}

/**
 * Checks all reachable nodes and Sentinels for missing security fixes. Returns at most one diagnosis per
 * product and version.
 */
export function diagnoseServerVersions(inputs: Inputs): DoctorFinding[] {
  const groups = new Map<string, { server: Server; nodes: string[] }>();
  for (const { node, product: name, version, build } of [
    ...inputs.snapshot.nodes,
    ...inputs.snapshot.sentinels,
  ]) {
    const product = (["redis", "valkey"] as const).find((each) => PRODUCT_NAMES[each] === name);
    if (product === undefined || version === null) continue;
    const key = `${product} ${version}`;
    groups.set(key, {
      server: { product, version, build },
      nodes: [...(groups.get(key)?.nodes ?? []), node],
    });
  }
  return [...groups.values()].flatMap(({ server, nodes }) => checkServer(inputs, server, nodes) ?? []);
}

function checkServer(inputs: Inputs, server: Server, nodes: string[]): DoctorFinding | null {
  const { product, version } = server;
  const minimums = SECURITY_FIXES[product].minimums.map((each): ServerBuild => ({
    product,
    version: each,
    build: null,
  }));
  const ownLine = minimums.find((each) => compareFeatureVersions(each, server) === 0);
  if (ownLine !== undefined && !isOlderRelease(server, ownLine)) {
    const { date } = SECURITY_FIXES[product];
    const ageDays = (inputs.snapshot.observedAt - Date.parse(date)) / 86_400_000;
    if (ageDays <= SECURITY_FIXES_MAX_AGE_DAYS) return null;
    return createUnverifiedFinding(
      server,
      `Vedette's table of fixes is dated ${date}, more than ${SECURITY_FIXES_MAX_AGE_DAYS} days ago`,
    );
  }
  // A line that is missing from the table but older than another one is no longer maintained.
  const target = ownLine ?? minimums.find((each) => isOlderRelease(server, each));
  const name = `${PRODUCT_NAMES[product]} ${version}`;
  const unverifiable =
    target === undefined
      ? "its release line is newer than any that Vedette knows"
      : explainUnknownOrigin(inputs, server);
  if (unverifiable !== null) return createUnverifiedFinding(server, unverifiable);
  const minimum = target?.version ?? "";
  const reason =
    ownLine === undefined ? "its release line is no longer maintained" : `the minimum is ${minimum}`;
  return createDoctorFinding("VERSION_OUTDATED", "warning", null, {
    message: `${name} on ${formatList(nodes)} lacks security fixes: ${reason}`,
    action: RUNTIME_TRAITS[inputs.topology.runtime].usesImages
      ? advise`${vedette`upgrade --target ${minimum}`}, or a later patch release`
      : advise`install ${PRODUCT_NAMES[product]} ${minimum} or a later patch release, then run ${vedette`upgrade`}`,
    evidence: { product, version, minimum },
  });
}

function createUnverifiedFinding({ product, version }: Server, reason: string): DoctorFinding {
  return createDoctorFinding("VERSION_UNVERIFIED", "info", null, {
    message: `cannot tell whether ${PRODUCT_NAMES[product]} ${version} has all published security fixes: ${reason}`,
    action: "check the vendor's security advisories, and keep the package or image updated",
    evidence: { product, version },
  });
}

/** Returns why the server may contain backported fixes that its version does not show, or null for an upstream build. */
function explainUnknownOrigin(
  { topology, diagnostics: { serverPath } }: Inputs,
  server: Server,
): string | null {
  if (!RUNTIME_TRAITS[topology.runtime].usesImages) {
    if (serverPath === null) return "its binary was not found";
    return SYSTEM_BINARY.test(serverPath)
      ? "it is a distribution build, and distributions backport fixes"
      : null;
  }
  const image = topology.images.redis;
  const official = OFFICIAL_IMAGE.exec(image);
  if (official === null) return `${image} is not an official image, and may contain backported fixes`;
  const [, line = server.version] = official;
  return compareFeatureVersions({ ...server, version: line }, server) === 0
    ? null
    : `it does not come from the configured image ${image}`;
}
