import { randomBytes } from "node:crypto";
import { closeSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollUntil } from "../../base/clock.ts";
import { describeError, VedetteError, getErrorCode } from "../../base/errors.ts";
import { advise, START_PROCESSES, vedette } from "../../base/remedy.ts";
import type { BatchCommand } from "../../cluster/status/batch-query.ts";
import type { AclUser } from "../../config/acl-users.ts";
import type { ClusterNode, NodeId, RedisNode } from "../../config/topology.ts";
import { assertNoErrorReply, DEMOTION_CLIENT_NAME } from "../failover/promotion/pending-demotion.ts";
import {
  requireNode,
  queryNode,
  type Context,
  QUERY_TIMEOUT_MS,
  withNodeConnection,
} from "../../engine/context.ts";
import { parseClientList } from "../../engine/parse-diagnostics.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { prepareSwitchover, switchoverUnderHeldLease } from "../failover/switchover/switchover.ts";
import { DisasterRecoveryDrill } from "./disaster-recovery-drill.ts";
import type { DrillTargetNodes, DrillStep, DrillTarget } from "./drill-scenario.ts";
import { restartAfterExit, demoteIfReplaced, resumeFrozenMaster } from "./revert-fault.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

/**
 * How long a crashing server may take to exit, in ms. It writes a crash report and tests its memory first.
 */
const CRASH_EXIT_TIMEOUT_MS = 20_000;

type FaultStep = Exclude<DrillStep, { do: "await-other-master" | "observe" | "back-up" | "diagnose" }>;

/** Injects the faults of one drill run, tracks them, and reverts them. */
export class FaultInjector {
  private readonly stoppedNodes = new Set<NodeId>();
  private readonly frozenNodes = new Set<NodeId>();
  private hasRestartHold = false;
  private isSupervisorKilled = false;
  private isUnplugged = false;
  private readonly partition: PartitionFault;
  private readonly disk: FullDiskFault;
  private readonly disaster: DisasterRecoveryDrill;

  constructor(
    private readonly ctx: Context,
    private readonly targets: DrillTargetNodes,
    private readonly master: RedisNode,
    /**
     * The maximum duration of the run, in ms. A restart hold keeps the old master from returning as master
     * for this long.
     */
    private readonly limitMs: number,
    private readonly operation: { lease: Lease; signal: AbortSignal },
    private readonly recordEvent: (kind: "fault" | "heal", node: NodeId | null, text: string) => void,
  ) {
    this.partition = new PartitionFault(ctx, master);
    this.disk = new FullDiskFault(master);
    this.disaster = new DisasterRecoveryDrill(ctx, operation, (kind, text) => recordEvent(kind, null, text));
  }

  /**
   * Returns the access settings that a client should try: the cluster's, and those of a partitioned master.
   */
  listAccessOptions(): ConnectionCredentials[] {
    return this.partition.listAccessOptions();
  }

  /** Returns true if the node is currently affected by one of the run's faults. */
  isAffected(node: NodeId): boolean {
    const isIsolated = this.partition.active || this.isUnplugged;
    return (
      this.stoppedNodes.has(node) || this.frozenNodes.has(node) || (node === this.master.id && isIsolated)
    );
  }

  /**
   * Creates a backup. Returns the time up to which all acknowledged writes are in it (monotonic clock, in
   * ms).
   */
  async backUp(): Promise<number> {
    return this.disaster.backUp();
  }

  /** Prepares a fault in advance, so that the preparation does not count toward the measured times. */
  async prepare(step: FaultStep): Promise<void> {
    const stopsProcess = step.do === "kill" || step.do === "stop";
    // The node must not return as master during the drill. The lease blocks other commands and the
    // supervisor, and the restart hold covers any other way of starting it. The hold expires if this process
    // is killed.
    if (stopsProcess && step.target === "master")
      await this.setRestartHold(this.limitMs, "it was stopped for a drill");
    if (step.do === "switchover") await this.waitUntilSwitchoverAllowed();
  }

  async apply(step: FaultStep): Promise<void> {
    switch (step.do) {
      case "kill":
      case "stop":
        return this.stopNodes(step.do, step.target);
      case "hang":
        for (const node of this.getTargetNodes(step.target)) {
          this.frozenNodes.add(node.id);
          await this.ctx.runtime.control.injectFault(node.id, "hang");
          this.recordEvent("fault", node.id, "frozen (SIGSTOP)");
        }
        return;
      case "continue":
        for (const node of this.getTargetNodes(step.target)) await this.resumeProcess(node);
        return;
      case "start":
        for (const node of this.getTargetNodes(step.target)) await this.start(node, false);
        return;
      case "isolate-master":
        this.recordEvent("fault", this.master.id, "isolated from replicas and Sentinels");
        return this.partition.inject();
      case "unplug":
        this.isUnplugged = true;
        await this.ctx.runtime.control.injectFault(this.master.id, "disconnect");
        this.recordEvent("fault", this.master.id, "disconnected from the network");
        return;
      case "fill-disk":
        this.recordEvent("fault", this.master.id, "disk filled");
        return this.disk.fill();
      case "switchover":
        return this.switchOver();
      case "destroy":
        return this.disaster.destroy();
      case "restore":
        return this.disaster.restore();
      case "kill-supervisor":
        this.isSupervisorKilled = true;
        await this.ctx.runtime.supervisor.kill();
        this.recordEvent("fault", null, `${this.describeSupervisors()} killed (SIGKILL)`);
    }
  }

  /**
   * Reverts every fault, and continues past individual failures.
   *
   * @param isUndecided true if the drill was interrupted while the Sentinels may be deciding on a failover;
   *   the old master must not return as master until they have
   */
  async heal(isUndecided: boolean): Promise<void> {
    const failures: string[] = [];
    const attempt = async (action: string, heal: () => Promise<void>) => {
      try {
        await heal();
      } catch (error) {
        failures.push(`${action}: ${describeError(error)}`);
      }
    };
    await attempt("freeing disk space", () => this.freeDiskSpace());
    // Start the Sentinels first, because no node may start as master without them.
    for (const node of this.listStoppedNodes("sentinel"))
      await attempt(`starting ${node.id}`, () => this.start(node, false));
    for (const id of this.frozenNodes) await attempt(`resuming ${id}`, () => this.thaw(id));
    await attempt(`reconnecting ${this.master.id} to the network`, () => this.reconnectNetwork());
    await attempt(`removing the partition of ${this.master.id}`, async () => this.rejoin());
    for (const node of this.listStoppedNodes("redis"))
      await attempt(`starting ${node.id}`, () => this.start(node, isUndecided));
    if (this.isSupervisorKilled) await attempt("starting the supervisor", () => this.startSupervisor());
    if (failures.length === 0) return;
    throw new VedetteError(`reverting faults:\n${failures.map((failure) => `  ${failure}`).join("\n")}`, {
      next: advise`run ${START_PROCESSES}, then ${vedette`status`}`,
    });
  }

  /**
   * Releases the old master's restart hold after the Sentinels have decided, so that it starts in the role
   * that they assign.
   */
  async releaseRestartHold(): Promise<void> {
    if (this.hasRestartHold) await this.ctx.runtime.holds.release(this.master.id);
    this.hasRestartHold = false;
  }

  private async stopNodes(method: "kill" | "stop", target: DrillTarget): Promise<void> {
    const nodes = this.getTargetNodes(target);
    for (const node of nodes) this.stoppedNodes.add(node.id);
    await Promise.all(nodes.map((node) => this.ctx.runtime.control.injectFault(node.id, method)));
    const text = method === "kill" ? "killed (SIGKILL)" : "stopped gracefully (SIGTERM)";
    for (const node of nodes) this.recordEvent("fault", node.id, text);
  }

  /**
   * Waits until a switchover is allowed. Shortly after a master change, the Sentinels have not converged
   * enough for another.
   */
  private async waitUntilSwitchoverAllowed(): Promise<void> {
    const { clock, topology } = this.ctx;
    const checkAllowed = () => prepareSwitchover(this.ctx, null, { holdsLease: true }).catch(() => null);
    const timeoutMs = 5 * topology.sentinel.periods.publish;
    await pollUntil(checkAllowed, { timeoutMs, intervalMs: 100, clock, signal: this.operation.signal });
    this.operation.signal.throwIfAborted();
  }

  private async switchOver(): Promise<void> {
    this.recordEvent("fault", this.master.id, "switching over to the best replica");
    const { lease, signal } = this.operation;
    const request = { to: null, reason: "drill", by: "vedette drill switchover" };
    const { promoted, pausedMs } = await switchoverUnderHeldLease(this.ctx, request, lease, signal);
    this.recordEvent("heal", promoted, `is now master; writes were paused for ${Math.round(pausedMs)} ms`);
  }

  private async start(node: ClusterNode, isUndecided: boolean): Promise<void> {
    if (node.id === this.master.id && this.hasRestartHold) {
      if (isUndecided)
        await this.setRestartHold(
          this.ctx.topology.sentinel.downAfterMs + 5_000,
          "the Sentinels may still be deciding on a failover",
        );
      else await this.releaseRestartHold();
    }
    await restartAfterExit(this.ctx, node);
    this.stoppedNodes.delete(node.id);
    this.recordEvent("heal", node.id, "started");
  }

  private async setRestartHold(ms: number, reason: string): Promise<void> {
    this.hasRestartHold = true;
    await this.ctx.runtime.holds.set(this.master.id, this.ctx.clock.now() + ms, reason);
  }

  private async resumeProcess(node: ClusterNode): Promise<void> {
    await this.ctx.runtime.control.injectFault(node.id, "continue");
    this.frozenNodes.delete(node.id);
    this.recordEvent("heal", node.id, "resumed (SIGCONT)");
  }

  private async thaw(id: NodeId): Promise<void> {
    const node = requireNode(this.ctx.topology, id);
    if (id !== this.master.id || node.kind !== "redis") return this.resumeProcess(node);
    await resumeFrozenMaster(this.ctx, node);
    this.frozenNodes.delete(id);
    this.recordEvent("heal", id, "resumed (SIGCONT) and informed of the current master");
  }

  private async freeDiskSpace(): Promise<void> {
    if (!(await this.disk.clear())) return;
    this.recordEvent("heal", this.master.id, "disk space freed");
    if (await this.hasOldMasterExited()) await this.start(this.master, false);
    else await demoteIfReplaced(this.ctx, this.master);
  }

  /**
   * Waits until the old master either exits or replies to `PING`, and returns true if it exited.
   *
   * A replica exits if it cannot write its master's stream to disk (`replica-ignore-disk-write-errors`), so a
   * master that was demoted with a full disk may be about to exit.
   */
  private async hasOldMasterExited(): Promise<boolean> {
    const { clock, runtime } = this.ctx;
    const hasExited = async () =>
      (await runtime.nodes.inspect()).find(({ node }) => node === this.master.id)?.state === "stopped";
    const probeState = async () => {
      if (await hasExited()) return "ended";
      const reply = queryNode(this.ctx, this.master, "PING");
      return reply.then(
        () => "up",
        () => null,
      );
    };
    return (
      (await pollUntil(probeState, {
        timeoutMs: CRASH_EXIT_TIMEOUT_MS,
        stretches: true,
        intervalMs: 50,
        clock,
      })) === "ended"
    );
  }

  private async rejoin(): Promise<void> {
    if (!this.partition.active) return;
    await this.partition.revert();
    this.recordEvent("heal", this.master.id, "reachable again");
    await demoteIfReplaced(this.ctx, this.master);
  }

  private async reconnectNetwork(): Promise<void> {
    if (!this.isUnplugged) return;
    await this.ctx.runtime.control.injectFault(this.master.id, "reconnect");
    this.isUnplugged = false;
    this.recordEvent("heal", this.master.id, "reconnected to the network");
    await demoteIfReplaced(this.ctx, this.master);
  }

  private async startSupervisor(): Promise<void> {
    await this.ctx.runtime.supervisor.start();
    this.isSupervisorKilled = false;
    this.recordEvent("heal", null, `${this.describeSupervisors()} started`);
  }

  private describeSupervisors(): string {
    return RUNTIME_TRAITS[this.ctx.topology.runtime].hasServicesPerHost
      ? "the supervisors of all hosts"
      : "supervisor";
  }

  private getTargetNodes(target: DrillTarget): ClusterNode[] {
    return this.targets[target].map((id) => requireNode(this.ctx.topology, id));
  }

  private listStoppedNodes(kind: ClusterNode["kind"]): ClusterNode[] {
    const nodes = [...this.stoppedNodes].map((id) => requireNode(this.ctx.topology, id));
    return nodes.filter((node) => node.kind === kind);
  }
}

/** The ACL users that a partition disables. */
const BLOCKED_USERS: readonly AclUser[] = ["replication", "sentinel"];

/**
 * Simulates a network partition of the master without requiring privileges.
 *
 * Changes the master's passwords in memory only, so that a restart restores them, and closes the connections
 * of the replicas, the Sentinels and the supervisor. Clients that are already connected stay authenticated
 * and keep working.
 */
export class PartitionFault {
  private readonly secret = randomBytes(24).toString("hex");
  /** The ID of the last client that connected before the partition. */
  private lastClientId = 0;
  active = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** Returns the access settings that a client should try, most likely first. */
  listAccessOptions(): ConnectionCredentials[] {
    return this.active ? [this.ctx.access, this.getPartitionAccess()] : [this.ctx.access];
  }

  async inject(): Promise<void> {
    this.active = true;
    await this.ctx.runtime.control.markPartitioned?.(this.node.id, true);
    await this.withConnection(this.ctx.access, async (redis) => {
      this.lastClientId = Number(await redis.call("CLIENT", "ID"));
      await this.lock(redis);
      await disconnect(redis, findClusterPeerClientIds(String(await redis.call("CLIENT", "LIST"))));
    });
  }

  async revert(): Promise<void> {
    const unlockWith = (access: ConnectionCredentials) =>
      this.withConnection(access, (redis) => this.unlock(redis));
    try {
      await unlockWith(this.getPartitionAccess());
    } catch (error) {
      if (!(error instanceof RedisError && error.kind === "closed")) throw error;
      // A supervisor has demoted the replaced master, which closes all client connections. The commands may or
      // may not have run, so either password may be valid.
      await unlockWith(this.ctx.access).catch(() => unlockWith(this.getPartitionAccess()));
    }
    this.active = false;
    await this.ctx.runtime.control.markPartitioned?.(this.node.id, false);
  }

  private async lock(redis: RedisConnection): Promise<void> {
    const { username } = this.ctx.access;
    if (username === null) await redis.call("CONFIG", "SET", "requirepass", this.secret);
    else {
      for (const user of BLOCKED_USERS) await redis.call("ACL", "SETUSER", user, "off");
      await redis.call("ACL", "SETUSER", username, "resetpass", `>${this.secret}`);
    }
  }

  private async unlock(redis: RedisConnection): Promise<void> {
    const { username, password } = this.ctx.access;
    const unlockCommands: BatchCommand[] =
      username === null
        ? [["CONFIG", "SET", "requirepass", password ?? ""]]
        : [
            ["ACL", "SETUSER", username, "resetpass", `>${password}`],
            ...BLOCKED_USERS.map((user): BatchCommand => ["ACL", "SETUSER", user, "on"]),
          ];
    const replies = await redis.callPipelined([...unlockCommands, ["CLIENT", "LIST"]]);
    assertNoErrorReply(replies);
    try {
      await disconnect(redis, findUnauthenticatedClientIds(String(replies.at(-1)), this.lastClientId));
    } catch (error) {
      // The supervisor can now authenticate and may demote the replaced master, which closes all client
      // connections, including this one.
      if (!(error instanceof RedisError && error.kind === "closed")) throw error;
    }
  }

  private getPartitionAccess(): ConnectionCredentials {
    return { ...this.ctx.access, password: this.secret };
  }

  private async withConnection(
    access: ConnectionCredentials,
    work: (redis: RedisConnection) => Promise<void>,
  ): Promise<void> {
    await withNodeConnection({ ...this.ctx, access }, this.node, work, stretchTimeout(QUERY_TIMEOUT_MS));
  }
}

/**
 * Returns the IDs in a `CLIENT LIST` reply of clients that connected during the partition and may have failed
 * to authenticate: they have no name and use the default user.
 *
 * Two kinds of client do not reconnect on their own:
 * - A Sentinel keeps a link that gets any reply, even NOAUTH (sentinelCheckSubjectivelyDown), and considers
 *   the master down forever.
 * - A replica without a password continues its handshake with `SYNC` (syncWithMaster). It then sends no
 *   acknowledgments, and Sentinels see it on port 0.
 */
function findUnauthenticatedClientIds(clients: string, lastClientId: number): string[] {
  return parseClientList(clients).flatMap(({ id = "", name, user }) =>
    Number(id) > lastClientId && name === "" && user === "default" ? [id] : [],
  );
}

async function disconnect(redis: RedisConnection, ids: readonly string[]): Promise<void> {
  await redis.callPipelined(ids.map((id) => ["CLIENT", "KILL", "ID", id, "SKIPME", "yes"] as const));
}

/**
 * Returns the IDs of the replica, Sentinel and pending-demotion connections in a `CLIENT LIST` reply.
 * Sentinel names its connections (sentinelSetClientName).
 */
export function findClusterPeerClientIds(clients: string): string[] {
  return parseClientList(clients).flatMap(({ id, flags = "", name = "" }) => {
    const isReplica = flags.includes("S");
    const isControlLink = /^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === DEMOTION_CLIENT_NAME;
    return id !== undefined && (isReplica || isControlLink) ? [id] : [];
  });
}

const BLOCK = Buffer.alloc(64 * 1024);

/** Fills the file system that holds a node's data to the last byte, and frees the space again. */
class FullDiskFault {
  private readonly file: string;
  private filled = false;

  constructor(node: RedisNode) {
    this.file = join(node.dataDir, "vedette-drill-filler");
  }

  async fill(): Promise<void> {
    this.filled = true;
    const file = openSync(this.file, "w", 0o600);
    try {
      let size = BLOCK.length;
      while (size >= 1) {
        if (!tryWrite(file, size)) size = Math.floor(size / 2);
      }
    } finally {
      closeSync(file);
    }
  }

  /** Deletes the filler file. Returns true if the disk had been filled. */
  async clear(): Promise<boolean> {
    if (!this.filled) return false;
    rmSync(this.file, { force: true });
    this.filled = false;
    return true;
  }
}

function tryWrite(file: number, size: number): boolean {
  try {
    return writeSync(file, BLOCK, 0, size) === size;
  } catch (error) {
    if (getErrorCode(error) === "ENOSPC") return false;
    throw error;
  }
}
