import { UsageError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { describeDurabilityLoss } from "../../cluster/changes/durability-change.ts";
import {
  describeEviction,
  listPendingMemoryChanges,
  selectLargestMaster,
  type MasterMemory,
} from "../../cluster/changes/memory-change.ts";
import { describeModuleRemoval } from "../../cluster/changes/module-change.ts";
import { describeBackupLoss } from "../../cluster/changes/protections.ts";
import type { NodeId } from "../../config/topology.ts";
import { loadContextForRunningNodes, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Invocation } from "../../terminal/command.ts";
import { toMasterMemory } from "../../cluster/status/redis-status.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { assertDefaultsUnchanged } from "../../engine/actions/changed-defaults.ts";

// Only `up` applies a change that has one of these risks. A command that restarts nodes would apply it
// without asking, and to the replicas first, none of which could then be promoted if it evicts keys.

/** The names that `--accept` takes. */
const RISK_NAMES = ["eviction", "durability", "backups", "modules"] as const;
type RiskName = (typeof RISK_NAMES)[number];

/** A way in which an edit of `vedette.yaml` can lose data. */
export interface ConfigRisk {
  name: RiskName;
  /** A clause. */
  text: string;
}

/** What the user has said about the risks of an edit. */
export interface RiskConsent {
  accepted: readonly RiskName[];
  /** True if `up` asks about the other risks, instead of refusing. */
  canAsk: boolean;
  /** True with `--replace-data`, which lets `--yes` confirm that a standby replaces the cluster's data. */
  mayReplaceData?: boolean;
}

const RISK_SUMMARIES: Record<RiskName, { effect: string; keys: string }> = {
  eviction: { effect: "evict keys", keys: "size, profile, maxmemory or maxmemory-policy" },
  durability: {
    effect: "lower the durability",
    keys: "durability, profile, min-replicas-to-write or the number of replicas",
  },
  backups: { effect: "end the backups", keys: "backup.schedule or backup.pointInTime" },
  modules: { effect: "keep the nodes from starting", keys: "redis.modules" },
};

/** Lists the risks for their descriptions, such as the result of `describeEviction`. */
export function toConfigRisks(texts: Record<RiskName, string | null>): ConfigRisk[] {
  return RISK_NAMES.flatMap((name) => (texts[name] === null ? [] : { name, text: texts[name] }));
}

/**
 * Derives the consent from the command line. `--yes` is no consent, because a script passes it whatever the file says.
 * The console passes it too, but with the impacts that its user has confirmed.
 *
 * @throws {UsageError} if `--accept` names another risk
 */
export function getRiskConsent({ io, options }: Pick<Invocation, "io" | "options">): RiskConsent {
  const accepted = (options.accept?.split(",") ?? []).map((given) => {
    const name = RISK_NAMES.find((each) => each === given.trim());
    if (name !== undefined) return name;
    throw new UsageError(`reading --accept ${given}: this command has no such risk`, {
      next: `use ${RISK_NAMES.join(", ")}, or omit the option`,
    });
  });
  const isAttended = options.yes !== true && (io.interactive || options.dryRun === true);
  return {
    accepted,
    canAsk: isAttended || options.confirmed !== undefined,
    mayReplaceData: options.replaceData === true,
  };
}

/**
 * Creates the refusal for an edit with at least one risk.
 * @param needsFullRestart true if the file has other edits that `up` refuses, such as a new port
 */
export function createRiskRefusal(
  activity: string,
  risks: readonly ConfigRisk[],
  needsFullRestart = false,
): UsageError {
  const order = needsFullRestart ? " before you make the edits that need a full restart" : "";
  const summaries = risks.map(({ name }) => RISK_SUMMARIES[name]);
  const lines = [
    `${activity}: the new settings could ${summaries.map(({ effect }) => effect).join(" and ")}`,
    ...risks.flatMap(({ text }) => text.split("; ")),
    "nothing was changed",
  ];
  return new UsageError(lines.join("\n  "), {
    next: advise`to protect the data, undo the edit in ${CONFIG_FILE} (${summaries.map(({ keys }) => keys).join("; ")}); to accept the risk, run ${vedette`up --accept ${risks.map(({ name }) => name).join()}`}${order}`,
  });
}

/**
 * Throws if applying `vedette.yaml` has a risk, or relies on a changed default.
 * @param nodes the nodes that would apply it (default: all)
 */
export async function assertNoConfigRisks(
  ctx: Context,
  activity: string,
  nodes?: readonly NodeId[],
): Promise<void> {
  assertDefaultsUnchanged(ctx);
  const risks = await listConfigRisks(ctx, nodes);
  if (risks.length === 0) return;
  throw createRiskRefusal(
    activity,
    risks,
    (await ctx.runtime.stateDirectory.describeAddressDrift()) !== null,
  );
}

/**
 * Lists the risks of applying `vedette.yaml`.
 * @param nodes the nodes that would apply it (default: all)
 */
export async function listConfigRisks(ctx: Context, nodes?: readonly NodeId[]): Promise<ConfigRisk[]> {
  return toConfigRisks({
    eviction: await getEvictionWarning(ctx, nodes),
    durability: describeDurabilityLoss(ctx.runtime.stateDirectory.getAppliedDurability(), ctx.topology),
    backups: describeBackupLoss(ctx.runtime.stateDirectory.getAppliedProtections(), ctx.topology),
    modules: describeModuleRemoval(ctx.runtime.stateDirectory.getAppliedModules(), ctx.topology),
  });
}

/** Queries the nodes only if a memory setting has changed. */
async function getEvictionWarning(ctx: Context, nodes?: readonly NodeId[]): Promise<string | null> {
  const { runtime, topology } = ctx;
  const processes = RUNTIME_TRAITS[topology.runtime].hasHostAgents ? await runtime.nodes.inspect() : [];
  const excluded = processes.filter(({ isExcluded }) => isExcluded).map(({ node }) => node);
  const pending = topology.redis.nodes
    .filter(({ id }) => !excluded.includes(id) && (nodes?.includes(id) ?? true))
    .map(async (node) => listPendingMemoryChanges(node, await runtime.config.getPendingChanges(node.id)));
  const changes = (await Promise.all(pending)).flat();
  if (changes.length === 0) return null;
  const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
  const masters = snapshot.nodes.filter(({ role, state }) => role === "master" && state === "up");
  return describeEviction(changes, selectLargestMaster(masters));
}

/**
 * Reads the master's memory from the output of `vedette info --json`, for a workstation that cannot reach the nodes.
 * Returns null if the output is invalid, or shows no master that has loaded its data.
 */
export function parseMasterMemory(output: string): MasterMemory | null {
  type Sections = Record<string, Record<string, string>>;
  const json = tryParseJson(output) as { nodes?: { node: NodeId; info: Sections | null }[] } | null;
  const masters = (json?.nodes ?? []).flatMap(({ node, info }) => {
    const sections = Object.entries(info ?? {}).map(
      ([name, fields]) => [name, new Map(Object.entries(fields))] as const,
    );
    return toMasterMemory(node, new Map(sections)) ?? [];
  });
  return selectLargestMaster(masters);
}
