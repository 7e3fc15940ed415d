import { warnOfRemovedProtections } from "./actions/removed-protections.ts";
import { awaitSupervisorStart, beginSupervisorStart, startSupervisor } from "./actions/start-supervisor.ts";
import { stretchTimeout } from "../base/cpu-starvation.ts";
import { VedetteError } from "../base/errors.ts";
import { checkPreconditions } from "../cluster/preconditions/check-preconditions.ts";
import { findNodeByAddress, type NodeId } from "../config/topology.ts";
import { recordAssignedEpoch } from "../state/failover-log.ts";
import { FAILOVER_PAUSE_RECORD } from "../state/state-records.ts";
import {
  awaitAuxServices,
  awaitProxy,
  prepareAuxServices,
  reloadAuxService,
  startAuxService,
} from "./actions/aux-service-steps.ts";
import { EXTERNAL_MASTER_RECORD } from "../state/adoption-records.ts";
import { forgetStoppedFiles } from "./actions/forget-stopped-files.ts";
import {
  setNodeConfig,
  setSentinelOption,
  setNodeAclUsers,
  reloadNodeCertificate,
} from "./actions/node-settings.ts";
import {
  reconcileSentinelTiming,
  expireFailoverPauseNow,
  raiseDownAfter,
  startPauseTimer,
  endExpiredFailoverPause,
  getPostPauseFailoverTimeoutMs,
} from "./actions/pause-timing.ts";
import {
  killBlockingScript,
  persistBeforeStop,
  restoreSavePoints,
  willSaveOnSigterm,
} from "./actions/persist-before-stop.ts";
import { reconfigureNodes } from "./actions/reconfigure.ts";
import { shortenInfoPeriod, applyTimingToAllSentinels } from "./actions/sentinel-periods.ts";
import { withProgressReports } from "./actions/wait-reporter.ts";
import { withNodeConnection, type Context } from "./context.ts";
import { observeCluster } from "./observe-cluster.ts";
import { withoutOwnOperation } from "./preconditions.ts";
import { formatResourceName, type StepKind, type StepOf } from "./steps.ts";
import { waitForReplicaSync, waitForNodeStart, waitForCondition } from "./wait-for.ts";
import { assertDefaultsUnchanged } from "./actions/changed-defaults.ts";

/** The function that executes each of the given kinds of step. */
export type StepExecutors<Kinds extends StepKind = StepKind> = {
  [K in Kinds]: (ctx: Context, step: StepOf<K>) => Promise<unknown>;
};

/** The steps that the switchover feature executes. */
export type SwitchoverStepKind = "prefer-replica" | "move-master" | "restore-settings";

/** The steps that change a node's role, which the failover feature executes. */
export type PromotionStepKind = "force-promotion" | "set-replicaof";

/** The steps that the security feature executes. */
export type SecurityStepKind =
  | "accept-passwords"
  | "use-passwords"
  | "retire-passwords"
  | "end-sessions"
  | "mark-passwords-applied"
  | "update-start-credentials";

/** The steps that the standby feature executes. */
export type StandbyStepKind =
  | "mark-standby"
  | "record-standby"
  | "reset-archive"
  | "detach-standby"
  | "resync-standby";

/** The steps with which `down` completes the archive. */
export type ArchiveStepKind = "archive-writes" | "archive-last-writes";

type CoreStepKind = Exclude<
  StepKind,
  SwitchoverStepKind | PromotionStepKind | SecurityStepKind | ArchiveStepKind | StandbyStepKind
>;

/**
 * Timeout for `FLUSHALL ASYNC`. Memory is freed in the background, but the command still scans the keyspace
 * once.
 */
const FLUSH_TIMEOUT_MS = 60_000;

/** Executes the steps that any operation may use. The type makes the compiler reject a missing one. */
export const coreStepExecutors: StepExecutors<CoreStepKind> = {
  "bind-state-dir": async (ctx) => {
    assertDefaultsUnchanged(ctx); // every command that applies the file passes through here
    warnOfRemovedProtections(ctx);
    await ctx.runtime.stateDirectory.bind();
  },
  prepare: async (ctx, step) => ctx.runtime.config.prepare(step.node, step.initialMaster),
  "set-desired-state": async (ctx, step) =>
    ctx.runtime.supervisor.setDesiredState(Object.fromEntries(step.nodes.map((node) => [node, step.up]))),
  "reset-role": async (ctx, step) => ctx.runtime.config.resetRole(step.node, null),
  start: async (ctx, step) => {
    const { pid, alreadyRunning } = await ctx.runtime.control.start(step.node, { force: step.force });
    await forgetStoppedFiles(ctx, step.node);
    if (pid === null) ctx.report(`${step.node} started but has already exited`);
    else if (!alreadyRunning) ctx.report(`${step.node} started (pid ${pid})`);
    else {
      const nodeProcess = (await ctx.runtime.nodes.inspect()).find(({ node }) => node === step.node);
      const stateText =
        nodeProcess?.state === "waiting"
          ? "is already waiting until it can start safely"
          : "is already running";
      ctx.report(`${step.node} ${stateText} (pid ${pid})`);
    }
  },
  "await-started": async (ctx, step) => waitForNodeStart(ctx, step.node),
  stop: async (ctx, step) => {
    const { node, timeoutMs } = step;
    const isResponsive = step.mode === "kill" || (await killBlockingScript(ctx, node));
    if (!isResponsive)
      ctx.report(
        `killing ${node}: it is blocked by a script that has already written data and cannot be interrupted`,
      );
    let mode = isResponsive ? step.mode : "kill";
    if (mode === "graceful" && (await willSaveOnSigterm(ctx, node))) mode = "saving";
    const stopping = ctx.runtime.control.stop(node, mode, stretchTimeout(timeoutMs));
    const result = await withProgressReports(ctx, node, `${node} has not exited yet`, stopping);
    if (result.outcome === "graceful") ctx.report(`${step.node} stopped (${result.durationMs} ms)`);
    else if (result.outcome === "killed") ctx.report(`${step.node} killed (${result.durationMs} ms)`);
  },
  "persist-data": async (ctx, step) => persistBeforeStop(ctx, step.node, step.isMasterStopped),
  "restore-save-points": async (ctx, step) => restoreSavePoints(ctx, step.node),
  reconfigure: async (ctx, step) => reconfigureNodes(ctx, step.nodes),
  "set-config": async (ctx, step) => setNodeConfig(ctx, step.node, step.settings),
  "set-sentinel": async (ctx, step) => setSentinelOption(ctx, step.node, step.option, step.value),
  "restart-outdated-supervisors": async (ctx) => ctx.runtime.supervisor.restartOutdated?.(),
  "start-supervisor": async (ctx, step) =>
    step.isOptional ? beginSupervisorStart(ctx) : startSupervisor(ctx),
  "await-supervisor": awaitSupervisorStart,
  "stop-supervisor": async (ctx, step) => ctx.runtime.supervisor.stop(stretchTimeout(step.timeoutMs)),
  "prepare-aux-services": prepareAuxServices,
  "start-aux-service": async (ctx, step) => startAuxService(ctx, step.node),
  "reload-aux-service": async (ctx, step) => reloadAuxService(ctx, step.node),
  "await-proxy": async (ctx, step) => awaitProxy(ctx, step.node),
  "drain-proxy": async (ctx) => ctx.runtime.auxServices?.drainProxy(),
  "await-aux-services": async (ctx, step) => awaitAuxServices(ctx, step.timeoutMs),
  "shorten-info-period": shortenInfoPeriod,
  "set-periods": applyTimingToAllSentinels,
  "set-down-after": async (ctx) => reconcileSentinelTiming(ctx, "vedette up"),
  "record-pause": async (ctx, step) => ctx.runtime.store.write(FAILOVER_PAUSE_RECORD, step.record),
  "start-pause-timer": startPauseTimer,
  "raise-down-after": async (ctx, step) => raiseDownAfter(ctx, step.ms),
  "expire-pause": expireFailoverPauseNow,
  "end-pause": async (ctx) =>
    endExpiredFailoverPause(ctx, "vedette resume", getPostPauseFailoverTimeoutMs(ctx.topology)),
  "reset-sentinel": async (ctx, step) => resetSentinel(ctx, step.node),
  sleep: async (ctx, step) => ctx.clock.sleep(step.ms),
  "set-aside": async (ctx, step) => {
    ctx.report(
      `moved the previous data of ${step.node} to ${await ctx.runtime.data.setAside(step.node, step.stamp)}`,
    );
    await forgetStoppedFiles(ctx, step.node);
  },
  "link-aside": async (ctx, step) => {
    const path = await ctx.runtime.data.linkAside(step.node, step.stamp);
    if (path !== null) ctx.report(`kept the current data of ${step.node} in ${path}`);
  },
  "restore-aside": async (ctx, step) => {
    await ctx.runtime.data.restoreAside(step.node, step.stamp);
    await forgetStoppedFiles(ctx, step.node);
  },
  "delete-data": async (ctx, step) => {
    await ctx.runtime.data.deleteCurrent(step.node);
    await forgetStoppedFiles(ctx, step.node);
  },
  "install-data": async (ctx, step) => {
    await ctx.runtime.data.install(step.node, step.files);
    await forgetStoppedFiles(ctx, step.node);
  },
  "set-initial-master": async ({ topology, runtime, clock }, { node, initialMaster }) => {
    const master = findNodeByAddress(topology, initialMaster.master.host, initialMaster.master.port);
    const readEpoch = async () =>
      Math.max(0, ...(await runtime.nodeRecords.read()).sentinels.map(({ epoch }) => epoch));
    await recordAssignedEpoch(
      runtime.store,
      { epoch: initialMaster.epoch, master: master?.id ?? null },
      readEpoch,
      clock.now(),
    );
    await runtime.config.resetRole(node, initialMaster);
  },
  "await-synced": async (ctx, step) => waitForReplicaSync(ctx, step.node, step.stallTimeoutMs),
  "delete-aside": async (ctx, step) => ctx.runtime.data.deleteAside(step.node, step.stamp),
  "renew-certificates": async (ctx) => ctx.runtime.certificates.renew(),
  "set-adopted-ca": async ({ runtime }, { isTrusted }) =>
    runtime.certificates.setAdoptedCa?.(
      isTrusted ? ((await runtime.store.read(EXTERNAL_MASTER_RECORD))?.ca ?? null) : null,
    ),
  "reload-certificate": async (ctx, step) => reloadNodeCertificate(ctx, step.node),
  "set-users": async (ctx, step) => {
    for (const node of step.nodes) await setNodeAclUsers(ctx, node);
    ctx.report(`applied the ACL users from vedette.yaml to ${step.nodes.join(", ")}`);
  },
  await: async (ctx, step) => waitForCondition(ctx, step.condition, step.stallTimeoutMs, step.except),
  delete: async (ctx, step) => {
    const { resources } = ctx.runtime;
    if (resources === null) throw new Error(`deleting ${step.resource.name}: this runtime owns no resources`);
    await resources.delete(step.resource);
    ctx.report(`deleted ${formatResourceName(step.resource)}`);
  },
  // The flush reaches the replicas through replication.
  flush: async (ctx, { node, databases }) => {
    await withNodeConnection(ctx, node, (redis) => redis.call("FLUSHALL", "ASYNC"), FLUSH_TIMEOUT_MS);
    ctx.report(`deleted all keys in ${databases.join(", ")} on ${node}`);
  },
};

/**
 * Sends `SENTINEL RESET` to one Sentinel. Checks the preconditions again first, because the cluster may have
 * changed in the half minute since the previous reset.
 */
async function resetSentinel(ctx: Context, id: NodeId): Promise<void> {
  const refusal = checkPreconditions(ctx.topology, withoutOwnOperation(await observeCluster(ctx)), {
    operation: "reset",
  });
  if (refusal !== null) {
    throw new VedetteError(
      `resetting ${id}: ${refusal.reason}; this Sentinel was not reset, but any earlier ones were`,
      {
        next: refusal.next,
      },
    );
  }
  await withNodeConnection(ctx, id, async (redis) => {
    await redis.call("SENTINEL", "RESET", ctx.topology.name);
    // A Sentinel rewrites its configuration file only when it discovers a new instance. Without this, its
    // next start could load the stale entries again.
    await redis.call("SENTINEL", "FLUSHCONFIG");
  });
  ctx.report(`${id} was reset and is rediscovering the replicas and Sentinels`);
}
