import { getSentinelDirectiveForm } from "./directives.ts";
import type { Directive } from "./model.ts";
import {
  PROFILE_DIRECTIVES,
  findProfileConflicts,
  getRedisDefaults,
  SIZE_DIRECTIVES,
  type DirectiveSet,
  type WorkloadProfile,
} from "./profiles.ts";
import type { SettingOrigin } from "./values-with-origin.ts";
import type { ProblemCollector } from "./problems.ts";
import { formatSize, parseSize } from "./units.ts";
import type { ClusterSettings } from "./settings.ts";
import { getPointInTimeDirectives } from "./backup.ts";
import { getDurabilityDirectives } from "./durability.ts";

/** Directives laid over one another: a later layer replaces all lines that an earlier one gave to a name. */

export interface DirectiveEntry {
  lines: string[][];
  origin: SettingOrigin;
}

export type DirectiveLayer = Map<string, DirectiveEntry>;

/** A layer of our own (defaults, a size, a profile), all with one origin. */
export function createBuiltInLayer(directives: DirectiveSet, origin: SettingOrigin): DirectiveLayer {
  return new Map(Object.entries(directives).map(([name, lines]) => [name, { lines, origin }]));
}

/** The layers that every data node has before `redis.config`, the lowest first. */
export function listBuiltInRedisLayers(
  { size, profile, durability, backup }: ClusterSettings,
  replicas: number,
  problems: ProblemCollector,
): DirectiveLayer[] {
  const profiles: WorkloadProfile[] = [profile ?? []].flat();
  for (const conflict of findProfileConflicts(profiles)) {
    problems.error("profile", `names profiles that contradict each other: ${conflict}`);
  }
  const defaults = createBuiltInLayer(getRedisDefaults(replicas), { from: "default" });
  const maxSyncReplicas = defaults.get("repl-diskless-sync-max-replicas");
  if (maxSyncReplicas !== undefined)
    maxSyncReplicas.origin = { from: "derived", why: "the number of replicas" };
  return [
    defaults,
    ...(size === null ? [] : [createBuiltInLayer(SIZE_DIRECTIVES[size], { from: "size", name: size })]),
    ...profiles.map((name) => createBuiltInLayer(PROFILE_DIRECTIVES[name], { from: "profile", name })),
    // Above the profiles: `store` asks for one replica, and whoever asks for more durability means it.
    createBuiltInLayer(getDurabilityDirectives(durability, replicas), {
      from: "durability",
      name: durability,
    }),
    createBuiltInLayer(getPointInTimeDirectives(backup), { from: "derived", why: "backup.pointInTime" }),
  ];
}

/** The effective directives, in the order in which names first appear. */
export function mergeDirectiveLayers(layers: DirectiveLayer[]): DirectiveLayer {
  const merged: DirectiveLayer = new Map();
  for (const layer of layers) for (const [name, entry] of layer) merged.set(name, entry);
  return merged;
}

export function toDirectives(layer: DirectiveLayer): Directive[] {
  return [...layer].flatMap(([name, { lines, origin }]) => lines.map((args) => ({ name, args, origin })));
}

/** `sentinel.config` as the lines of sentinel.conf: some stand alone, some under the master's name. */
export function toSentinelDirectives(layer: DirectiveLayer, master: string): Directive[] {
  return toDirectives(layer).map(({ name, args, origin }) => {
    const form = getSentinelDirectiveForm(name);
    if (form === "plain") return { name, args, origin };
    return { name: "sentinel", args: form === "named" ? [name, master, ...args] : [name, ...args], origin };
  });
}

/** `replica-announced no`, which has Sentinels keep a replica from their clients. */
export function hasReplicaAnnouncedOff(layer: DirectiveLayer): boolean {
  return layer.get("replica-announced")?.lines[0]?.[0]?.toLowerCase() === "no";
}

/**
 * Sentinel itself would promote a hidden replica. Then clients would be sent to a node that they were not to know, and
 * until then nobody could see whether the Sentinels find it fit.
 */
export function preventHiddenPromotion(layer: DirectiveLayer, problems: ProblemCollector): void {
  const priority = layer.get("replica-priority");
  if (priority?.origin.from === "file" && priority.lines[0]?.[0] !== "0")
    problems.error(
      priority.origin.key,
      "would have a node promoted that replica-announced: no hides from clients",
      {
        found: priority.lines[0]?.[0],
        hint: "leave one of them out",
      },
    );
  layer.set("replica-priority", {
    lines: [["0"]],
    origin: { from: "derived", why: "a hidden node is never promoted" },
  });
}

const BACKLOG = "repl-backlog-size";
/** Redis' own default (bytes). */
const MIN_BACKLOG_BYTES = 1024 * 1024;

/**
 * Caps the replication backlog of a default, size or profile at a quarter of `maxmemory`. The backlog counts toward `maxmemory`, so a
 * fixed size leaves a small node no memory for data. A value from the topology file is not changed.
 */
export function limitBacklog(layer: DirectiveLayer): void {
  const readSize = (name: string) => parseSize(layer.get(name)?.lines.at(-1)?.[0] ?? "0") ?? 0;
  const maxMemory = readSize("maxmemory");
  const limit = Math.max(MIN_BACKLOG_BYTES, Math.floor(maxMemory / 4));
  if (maxMemory === 0 || layer.get(BACKLOG)?.origin.from === "file" || readSize(BACKLOG) <= limit) return;
  layer.set(BACKLOG, {
    lines: [[formatSize(limit)]],
    origin: { from: "derived", why: "a quarter of maxmemory" },
  });
}

const OUTPUT_LIMIT = "client-output-buffer-limit";

/**
 * Lets the answer to one command grow no larger than all clients together may (`maxmemory-clients`), which is looked at only
 * between commands: `SRANDMEMBER key -4000000000000000000` filled the machine's memory.
 */
export function limitReplySize(layer: DirectiveLayer): void {
  const getValue = (name: string) => layer.get(name)?.lines.at(-1)?.[0] ?? "0";
  const clients = getValue("maxmemory-clients");
  const memory = parseSize(getValue("maxmemory")) ?? 0;
  const bytes = clients.endsWith("%")
    ? Math.floor((memory * Number.parseInt(clients)) / 100)
    : parseSize(clients);
  const existing = layer.get(OUTPUT_LIMIT);
  if (!bytes || existing?.lines.some((args) => args.includes("normal"))) return;
  const lines = [["normal", String(bytes), "0", "0"], ...(existing?.lines ?? [])];
  layer.set(OUTPUT_LIMIT, {
    lines,
    origin: existing?.origin ?? { from: "derived", why: "maxmemory-clients" },
  });
}
