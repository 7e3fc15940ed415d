import { tryOrNull, UsageError } from "../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, listAdvice, vedette, type Remedy } from "../base/remedy.ts";
import type { Topology } from "./topology.ts";
import type { SettingOrigin } from "./value-resolver.ts";
import { addMissingConfigKeys } from "./edit-config.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import { hasOwnPassword } from "./settings/security-settings.ts";

/**
 * The generation of the defaults, which each deployment records. A cluster without that record was deployed when a file
 * without settings meant an open cache. Up to 2, a password source meant one shared password.
 * chart/templates/configmap.yaml has the same number.
 */
export const DEFAULTS_VERSION = 3;

/** A default that would change how an existing cluster behaves. */
interface ChangedDefault {
  /** The first `DEFAULTS_VERSION` that has the new default. */
  since: number;
  effect: string;
  /** The line that keeps the previous behavior. */
  keep: string;
  /** The line that states the new default. */
  accept: string;
}

/**
 * Refuses to apply a file that leaves a setting to a default which has changed since the cluster was deployed. Either
 * value can interrupt an application, so the file must name one.
 *
 * @param deployedVersion the `DEFAULTS_VERSION` that the cluster has recorded, or 1 if it has none
 * @throws {UsageError} with both lines for each setting
 */
export function assertChangedDefaultsChosen(topology: Topology, deployedVersion: number): void {
  const changes = listChangedDefaults(topology, deployedVersion);
  if (changes.length === 0) return;
  const lines = [
    `applying vedette.yaml to ${topology.name}: the defaults have changed since this cluster was started`,
    ...changes.flatMap(({ effect, keep, accept }) => [
      effect,
      `  to keep the previous behavior: ${keep}`,
      `  to accept the new one:         ${accept}`,
    ]),
    "nothing was changed",
  ];
  throw new UsageError(lines.join("\n  "), {
    next: advise`add one line of each pair to ${CONFIG_FILE}${topology.file === null ? ", which you must create" : ""}, then run ${APPLY_CONFIG}`,
  });
}

/**
 * Returns a short form of the advice of `assertChangedDefaultsChosen`, or null if the file leaves no changed default
 * open. It replaces any advice to restart, because a restart is refused until then.
 */
export function adviseOnChangedDefaults(topology: Topology, deployedVersion: number): Remedy | null {
  const lines = listChangedDefaults(topology, deployedVersion).map(({ keep }) => `"${keep}"`);
  if (lines.length === 0) return null;
  return advise`the defaults have changed since this cluster was started; to keep the previous behavior, add ${listAdvice(lines)} to ${CONFIG_FILE}, then run ${APPLY_CONFIG}; ${vedette`up --dry-run`} also shows how to accept the new defaults`;
}

/**
 * Resolves a deployed file to the settings that its cluster runs with, so that a line which keeps them is no change.
 * @param parse resolves a text with the present defaults
 */
export function parseWithDeployedDefaults(
  text: string,
  deployedVersion: number,
  parse: (text: string) => Topology,
): Topology {
  const topology = parse(text);
  // Only hosts and Kubernetes deploy a file, and version 3 changed no setting of theirs.
  if (deployedVersion >= 2) return topology;
  const policy = hasDirective(topology, "maxmemory-policy", "default") ? "allkeys-lru" : undefined;
  const values = { durability: "async", "redis.config.maxmemory-policy": policy };
  return tryOrNull(() => parse(addMissingConfigKeys(text, values))) ?? topology;
}

function hasDirective({ redis }: Topology, prefix: string, from: SettingOrigin["from"]): boolean {
  return redis.nodes.some(({ directives }) =>
    directives.some(({ name, origin }) => name.startsWith(prefix) && origin.from === from),
  );
}

function listChangedDefaults(topology: Topology, deployedVersion: number): ChangedDefault[] {
  if (deployedVersion >= DEFAULTS_VERSION) return [];
  const { security, usesDefault } = topology;
  const changes: (ChangedDefault | false)[] = [
    usesDefault.auth &&
      hasOwnPassword(security) && {
        since: 3,
        effect: "your password would belong to the restricted ACL user app, after a restart of all nodes",
        keep: "auth: password (under security)",
        accept: "auth: acl (under security)",
      },
    usesDefault.auth &&
      !hasOwnPassword(security) && {
        since: 2,
        effect: "clients would need a password, after a restart of all nodes",
        keep: security.tls === null ? "security: off" : "auth: off (under security)",
        accept: security.tls === null ? "security: { auth: acl }" : "auth: acl (under security)",
      },
    hasDirective(topology, "maxmemory-policy", "default") && {
      since: 2,
      effect: "a full cluster would reject writes instead of evicting keys",
      keep: "profile: cache",
      // `profile: store` would also reject writes without a replica, even with `durability: async`.
      accept: "maxmemory-policy: noeviction (under redis.config)",
    },
    usesDefault.durability &&
      hasDirective(topology, "min-replicas-", "durability") && {
        since: 2,
        effect: "a master would reject writes within 4 s of losing its last replica",
        keep: "durability: async",
        accept: "durability: fenced",
      },
    RUNTIME_TRAITS[topology.runtime].hasAddressPerNode &&
      topology.kubernetes.values["podAntiAffinity"] === undefined && {
        since: 2,
        effect: "pods that share a Kubernetes node would move apart, or stay pending if their volumes cannot",
        keep: "podAntiAffinity: soft (under kubernetes.values)",
        accept: "podAntiAffinity: spread (under kubernetes.values)",
      },
  ];
  return changes.filter((change) => change !== false).filter(({ since }) => since > deployedVersion);
}
