import { pollLastValue, pollUntil } from "../../../base/clock.ts";
import { getActiveOperation } from "../../../cluster/cluster-view.ts";
import type { NodeProcess, Snapshot } from "../../../cluster/snapshot.ts";
import { describeError } from "../../../base/errors.ts";
import type { RecordedPromotionCandidate } from "../../../state/history-file.ts";
import { listPromotionCandidates } from "../../../engine/promotion-choice.ts";
import { createObserveOptions, type ObservingContext } from "../../../engine/context.ts";
import { observeServers } from "../../../engine/observe-cluster.ts";
import { requestFailover } from "../promotion/request-failover.ts";
import type { RequestedFailoverResult } from "../../../state/switchover-record.ts";
import { forceSentinelToPollReplicas } from "../promotion/refresh-replica-info.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import type { Lease } from "../../../state/cluster-store.ts";
import { findNode, findNodeByAddress, isOnLocalHost, type NodeId } from "../../../config/topology.ts";
import {
  decideFastFailover,
  type FastFailoverDecision,
  type MasterProcessExit,
} from "./fast-failover-decision.ts";
import { inspectLocalNodes, type RestartHolds } from "../../../runtimes/interface/node-host.ts";
import { queryMajorityDecision } from "../split-brain-guard.ts";

/**
 * The result of reacting to a master's exit: the promotion, or the reason why the failover was left to
 * Sentinel.
 */
export type FastFailoverOutcome =
  | { from: NodeId; promotion: RequestedFailoverResult; candidates: RecordedPromotionCandidate[] }
  /** `failoverRequested` is true if a failover was requested from a Sentinel and its outcome is unknown. */
  | { from: NodeId; skipReason: string; failoverRequested: boolean };

interface KnownMaster {
  master: NodeId;
  pid: number;
  epoch: number | null;
  snapshot: Snapshot;
}

/**
 * How long to wait for a process to exit after its connections close, in ms. A large process takes time to
 * free its memory.
 */
const PROCESS_EXIT_TIMEOUT_MS = 250;
/**
 * Duration of the old master's restart hold, in ms. Covers the slowest failover that Sentinel can still
 * complete.
 */
const RESTART_HOLD_MS = 30_000;
/** A restart hold that is younger than this (ms) is not set again before the failover request, because clients are waiting. */
const FRESH_HOLD_MS = 1_000;
/**
 * How long to wait for a Sentinel to become free, in ms. After a promotion, it reconfigures the replicas
 * within a few ticks.
 */
const SENTINEL_READY_TIMEOUT_MS = 1_000;
/**
 * How long to wait for the Sentinels to agree on the new master, in ms. Without propagation, the leader
 * informs its peers after its next poll, within 1 s.
 */
const AGREEMENT_TIMEOUT_MS = 5_000;
/** How long to wait for a repair by this supervisor that is in progress when the master exits, in ms. */
const REPAIR_TIMEOUT_MS = 3_000;

/**
 * Watches the master's process and reacts once when it exits, by forcing a failover if that is safe. It waits for no
 * other host's agent.
 */
export class MasterProcessExitWatcher {
  /** True while a failover requested by this watcher is in progress. */
  isRequestingFailover = false;
  private knownMaster: KnownMaster | null = null;
  private handledPid: number | null = null;
  /** When the restart hold for the exit that is being handled was set (monotonic ms). */
  private heldAt = -Infinity;
  private readonly ctx: ObservingContext;

  constructor(ctx: ObservingContext) {
    // Every command follows an observation, so reuse its connections instead of waiting for TLS handshakes.
    this.ctx = { ...ctx, ...(ctx.pool && { connections: ctx.pool }) };
  }

  /** Records the current master and its PID from a snapshot. */
  onSnapshot(snapshot: Snapshot, processes: readonly NodeProcess[]): void {
    const status = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
    const pid = processes.find((each) => each.node === status?.node)?.pid ?? null;
    // An observation that began before the exit may finish after the failover, and must not hide the successor.
    if (status?.state === "up" && status.role === "master" && pid !== null && pid !== this.handledPid) {
      this.knownMaster = { master: status.node, pid, epoch: snapshot.epoch, snapshot };
    }
  }

  /**
   * Returns the replicas that could have replaced `from`, as last observed before `to` became master. Returns
   * null unless `from` is the last observed master.
   */
  getCandidates(from: NodeId, to: NodeId, latest: Snapshot | null): RecordedPromotionCandidate[] | null {
    if (this.knownMaster?.master !== from) return null;
    const { snapshot } = this.knownMaster;
    const latestPredatesPromotion = latest?.nodes.some((each) => each.node === to && each.role === "replica");
    return listPromotionCandidates(
      from,
      snapshot,
      latestPredatesPromotion === true && latest !== null ? latest : snapshot,
    );
  }

  /**
   * Returns the known master's process status if the process has exited, or was replaced by the runtime's
   * automatic restart. Returns null otherwise, or if the exit was already handled.
   */
  findExitedMaster(processes: readonly NodeProcess[]): NodeProcess | null {
    const process = processes.find((each) => each.node === this.knownMaster?.master);
    if (process === undefined || this.handledPid === this.knownMaster?.pid) return null;
    if (process.state === "unknown" || !isOnLocalHost(this.ctx.topology, process)) return null;
    const replaced = this.ctx.runtime.autoRestarts && process.pid !== this.knownMaster?.pid;
    return process.state === "stopped" || replaced ? process : null;
  }

  /** Returns true if the address is that of the known master, and its process is on this host. */
  isWatching(host: string, port: number): boolean {
    const node = findNodeByAddress(this.ctx.topology, host, port);
    return node !== null && node.id === this.knownMaster?.master && isOnLocalHost(this.ctx.topology, node);
  }

  /**
   * Returns this host's processes if the master is among them, and otherwise none. If the master is killed during a save, its
   * child keeps the connections open, so only its process shows the exit.
   */
  async inspectLocalMaster(): Promise<NodeProcess[]> {
    const node = findNode(this.ctx.topology, this.knownMaster?.master ?? "");
    return node !== null && isOnLocalHost(this.ctx.topology, node) ? this.inspectForMasterExit() : [];
  }

  /**
   * Waits briefly for the master's process to exit and returns this host's processes. A process closes its
   * connections shortly before it exits.
   */
  async waitForMasterExit(): Promise<NodeProcess[]> {
    const { clock } = this.ctx;
    let processes: NodeProcess[] = [];
    const hasExited = async () => {
      processes = await this.inspectForMasterExit();
      return this.handledPid === this.knownMaster?.pid || this.findExitedMaster(processes) !== null;
    };
    await pollUntil(hasExited, { timeoutMs: PROCESS_EXIT_TIMEOUT_MS, intervalMs: 2, clock });
    return processes;
  }

  private inspectForMasterExit(): Promise<NodeProcess[]> {
    const { nodes } = this.ctx.runtime;
    return nodes.inspectForExit?.(this.knownMaster?.master ?? "") ?? inspectLocalNodes(nodes);
  }

  /** Reacts to the exit of the master's process. Returns null if there is no unhandled exit. */
  async handleMasterExit(
    processes: readonly NodeProcess[],
    tilted: boolean,
  ): Promise<FastFailoverOutcome | null> {
    const process = this.findExitedMaster(processes);
    const { knownMaster } = this;
    const { holds } = this.ctx.runtime;
    // Without a restart hold, the old master could return as master during the failover.
    if (process === null || knownMaster === null || holds === null) return null;
    this.handledPid = knownMaster.pid;
    this.heldAt = -Infinity;
    const { runtime, topology, clock } = this.ctx;
    const readOperation = async () => getActiveOperation(await runtime.store.getOperation());
    let operation = await readOperation();
    const isUnattended = operation === null || operation.kind === "repair";
    const holdEarly = runtime.autoRestarts && topology.failover.onCrash && isUnattended;
    // The runtime is already restarting the node, which would become master again before the decision is
    // made.
    if (holdEarly) await this.holdRestart(holds, knownMaster.master);
    if (operation?.kind === "repair")
      operation = await pollLastValue(readOperation, (last) => last?.kind !== "repair", {
        timeoutMs: REPAIR_TIMEOUT_MS,
        intervalMs: 10,
        clock,
      });
    const exit: MasterProcessExit = {
      master: knownMaster.master,
      epoch: knownMaster.epoch,
      desired: process.shouldRun,
      // A drill kills the master to test the cluster's response, which includes fast failover.
      operation: operation === null || operation.kind === "drill" ? null : operation.name,
      tilted,
    };
    const reaction = await this.attemptFailover(holds, exit, operation !== null);
    if (holdEarly && "skipReason" in reaction && !reaction.failoverRequested)
      await holds.release(knownMaster.master);
    if ("promotion" in reaction) this.recordNewMaster(reaction.promotion, processes, knownMaster.snapshot);
    return reaction;
  }

  /**
   * Records the promoted node as the known master immediately. It may exit before the next observation, which
   * would not recognize that as a master's exit.
   */
  private recordNewMaster(
    { promoted, epoch }: RequestedFailoverResult,
    processes: readonly NodeProcess[],
    snapshot: Snapshot,
  ): void {
    const pid = processes.find((each) => each.node === promoted)?.pid ?? null;
    if (pid !== null) this.knownMaster = { master: promoted, pid, epoch, snapshot };
  }

  private async attemptFailover(
    holds: RestartHolds,
    exit: MasterProcessExit,
    isLeaseHeld: boolean,
  ): Promise<FastFailoverOutcome> {
    const { decision, snapshot } = await this.pollDecision(exit);
    if (decision.action !== "request")
      return { from: exit.master, skipReason: decision.reason, failoverRequested: false };
    const ready = await this.prepareSentinel(exit, decision.sentinel, snapshot);
    if ("skipReason" in ready)
      return { from: exit.master, skipReason: ready.skipReason, failoverRequested: false };
    return this.forceFailover(holds, exit.master, decision.sentinel, ready, isLeaseHeld);
  }

  private async pollDecision(
    exit: MasterProcessExit,
  ): Promise<{ decision: FastFailoverDecision; snapshot: Snapshot }> {
    const { clock, topology } = this.ctx;
    const deadline = clock.monotonic() + SENTINEL_READY_TIMEOUT_MS;
    for (;;) {
      const snapshot = await observeServers(this.ctx);
      const decision = decideFastFailover(topology, exit, snapshot);
      if (decision.action !== "wait" || clock.monotonic() > deadline) return { decision, snapshot };
      await clock.sleep(20);
    }
  }

  /**
   * Refreshes the Sentinel's replica information so that it selects the best replica. If that took time,
   * decides again, because the Sentinels may have started their own failover.
   */
  private async prepareSentinel(
    exit: MasterProcessExit,
    sentinel: NodeId,
    snapshot: Snapshot,
  ): Promise<Snapshot | { skipReason: string }> {
    const { topology } = this.ctx;
    const refreshed = await forceSentinelToPollReplicas(this.ctx, sentinel, snapshot);
    if (refreshed === snapshot) return snapshot;
    if (refreshed === null && topology.durability === "confirmed")
      return {
        skipReason:
          "durability is set to confirmed, and the Sentinel does not know which replica has the most data",
      };
    const later = await observeServers(this.ctx);
    const decision = decideFastFailover(topology, exit, later, sentinel);
    return decision.action === "request" ? later : { skipReason: decision.reason };
  }

  private async forceFailover(
    holds: RestartHolds,
    from: NodeId,
    sentinel: NodeId,
    snapshot: Snapshot,
    isLeaseHeld: boolean,
  ): Promise<FastFailoverOutcome> {
    const { runtime } = this.ctx;
    let lease: Lease | null = null;
    this.isRequestingFailover = true;
    try {
      lease = isLeaseHeld ? null : await runtime.stateDirectory.acquireLease(`failover of ${from}`, "repair");
      await this.holdRestart(holds, from);
      const promotion = await requestFailover(this.ctx, sentinel, snapshot);
      // After a timeout, the hold stays until it expires.
      if (await this.waitForAgreement(from)) await holds.release(from);
      return {
        from,
        promotion,
        candidates: listPromotionCandidates(from, this.knownMaster?.snapshot ?? null, snapshot),
      };
    } catch (error) {
      // An error reply means that no failover started. After any other error, one may be in progress, so keep
      // the restart hold.
      if (error instanceof RedisError && error.reply !== null) await holds.release(from);
      return { from, skipReason: describeError(error), failoverRequested: isLeaseHeld || lease !== null };
    } finally {
      this.isRequestingFailover = false;
      await lease?.release();
    }
  }

  private async holdRestart(holds: RestartHolds, node: NodeId): Promise<void> {
    const { clock } = this.ctx;
    const startedAt = clock.monotonic();
    if (startedAt - this.heldAt < FRESH_HOLD_MS) return;
    await holds.set(node, clock.now() + RESTART_HOLD_MS, "a Sentinel failover was requested for this master");
    this.heldAt = startedAt;
  }

  /**
   * Waits until a majority of the Sentinels reports another master. Until then, the old master could still
   * restart as master. Returns false after a timeout.
   */
  private async waitForAgreement(from: NodeId): Promise<boolean> {
    // An observation would connect to the new master, which is busy with the TLS handshakes of its replicas and clients.
    const queryMaster = async () =>
      (await queryMajorityDecision(this.ctx.topology, createObserveOptions(this.ctx)))?.master;
    const agreed = await pollUntil(async () => ![undefined, from].includes(await queryMaster()), {
      timeoutMs: AGREEMENT_TIMEOUT_MS,
      intervalMs: 20,
      clock: this.ctx.clock,
    });
    return agreed !== null;
  }
}
