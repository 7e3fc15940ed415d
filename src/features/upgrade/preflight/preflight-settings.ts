/** Values as `CONFIG GET` returns them, by setting name. */
export type ServerSettings = ReadonlyMap<string, string>;

export interface SettingDifference {
  name: string;
  source: string;
  target: string;
  /** How the target's value can lose data or events; null if it cannot. */
  risk: string | null;
}

/** The settings that affect data or that an application can notice. None of them holds a secret. */
export const PREFLIGHT_COMPARED_SETTINGS: readonly string[] = [
  "maxmemory",
  "maxmemory-policy",
  "maxmemory-clients",
  "appendonly",
  "appendfsync",
  "no-appendfsync-on-rewrite",
  "save",
  "stop-writes-on-bgsave-error",
  "min-replicas-to-write",
  "min-replicas-max-lag",
  "notify-keyspace-events",
  "databases",
  "maxclients",
  "timeout",
  "tcp-keepalive",
  "busy-reply-threshold",
  "proto-max-bulk-len",
  "client-query-buffer-limit",
  "client-output-buffer-limit",
  "replica-read-only",
  "replica-serve-stale-data",
  "lazyfree-lazy-user-del",
  "lazyfree-lazy-user-flush",
];

/**
 * Lists the settings that differ between the source and any of the targets, once per value.
 *
 * A setting that one side does not have is left out. Every supported release has all the settings that carry a risk.
 */
export function compareSettings(
  source: ServerSettings,
  targets: readonly ServerSettings[],
): SettingDifference[] {
  const differences = new Map<string, SettingDifference>();
  for (const name of PREFLIGHT_COMPARED_SETTINGS)
    for (const target of targets) {
      const [before, after] = [source.get(name), target.get(name)];
      if (before === undefined || after === undefined || before === after) continue;
      const key = `${name} ${after}`;
      const risk = differences.get(key)?.risk ?? describeRisk(name, source, target);
      differences.set(key, { name, source: before, target: after, risk });
    }
  return [...differences.values()];
}

const FSYNC_BY_DURABILITY = ["no", "everysec", "always"];

function describeRisk(name: string, source: ServerSettings, target: ServerSettings): string | null {
  const [before = "", after = ""] = [source.get(name), target.get(name)];
  const hasAof = (settings: ServerSettings) => settings.get("appendonly") === "yes";
  const canEvict = getEvictionScope(target) > 0 && target.get("maxmemory") !== "0";
  const riskIf = (condition: boolean, risk: string) => (condition ? risk : null);
  switch (name) {
    case "maxmemory":
      return riskIf(
        canEvict && (before === "0" || Number(after) < Number(before)),
        "keys are evicted at a lower memory limit",
      );
    case "maxmemory-policy":
      return riskIf(
        canEvict && getEvictionScope(target) > getEvictionScope(source),
        "keys that are never evicted now can be evicted",
      );
    case "appendonly":
      return riskIf(hasAof(source), "a restart loses the writes since the last snapshot");
    case "appendfsync":
      return riskIf(
        hasAof(source) && FSYNC_BY_DURABILITY.indexOf(after) < FSYNC_BY_DURABILITY.indexOf(before),
        "a power failure loses more writes",
      );
    case "no-appendfsync-on-rewrite":
      return riskIf(hasAof(source) && after === "yes", "a power failure during a rewrite loses more writes");
    case "save":
      return riskIf(after === "" && !hasAof(target), "no data is saved to disk");
    case "min-replicas-to-write":
      return riskIf(Number(after) < Number(before), "writes are accepted with fewer replicas");
    case "notify-keyspace-events":
      return riskIf(
        losesNotifications(before, after),
        "subscribers stop receiving some keyspace notifications",
      );
    default:
      return null;
  }
}

/**
 * Ranks which keys the eviction policy can evict: 0 for none, 1 for keys with a TTL, and 2 for all keys,
 * which is also assumed for an unknown policy.
 */
function getEvictionScope(settings: ServerSettings): number {
  const policy = settings.get("maxmemory-policy") ?? "";
  if (policy === "noeviction") return 0;
  return policy.startsWith("volatile-") ? 1 : 2;
}

/** The keyspace event classes that the `A` flag includes in every release (keyspaceEventsStringToFlags). */
const ALL_EVENT_CLASSES = "g$lshzxetd";

function losesNotifications(before: string, after: string): boolean {
  // Without K or E, the server publishes nothing.
  if (!/[KE]/.test(before)) return false;
  const kept = after.replace("A", `A${ALL_EVENT_CLASSES}`);
  return before.split("").some((flag) => !kept.includes(flag));
}
