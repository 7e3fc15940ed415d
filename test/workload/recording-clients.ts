import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import type { Redis } from "ioredis";
import { waitFor } from "../support/wait-timeout.ts";
import { inDatabaseOf, listCommands, QUEUE_KEY, repeatAction, type Action, type Command } from "./actions.ts";
import { Application, type WorkerTurn, type WorkloadShape } from "./application.ts";
import { findMaster, openConnection, withServer, type ClusterAccess, type Server } from "./cluster-access.ts";
import { isAcknowledged, type Write } from "./data-model.ts";
import { DATA_SET_KEY } from "./read-data.ts";

/** A small cluster with a light load, which costs a trial little CPU time. */
const DEFAULT_SHAPE: WorkloadShape = {
  fillBytes: 32 * 1024,
  bytesPerSecond: 8 * 1024,
  clients: 2,
  cacheFlushMs: null,
};

/** A client pauses for this long after a write. Many clients pause longer, so that all send 200 writes per second. */
const WRITE_INTERVAL_MS = 40;
const WRITE_INTERVAL_MS_PER_CLIENT = 5;
const JOBS_PER_FINISH = 10;
const RECONNECT_INTERVAL_MS = 250;
const WAIT_TIMEOUT_MS = 200;
/** Longer than a failover. */
const PATIENT_TIMEOUT_MS = 15_000;
const PATIENT_INTERVAL_MS = 5;

/** The arguments of the `WAIT` after a write. */
interface Confirmation {
  replicas: number;
  timeoutMs: number;
}

/** The clients of an `Application`. They write continuously, and record the outcome of every write outside Redis. */
export class RecordingClients {
  readonly writes: Write[] = [];
  private readonly shape: WorkloadShape;
  private readonly application: Application;
  private loops: Promise<void>[] = [];
  private stopping = createStopController();

  constructor(
    private readonly cluster: ClusterAccess,
    shape: Partial<WorkloadShape> = {},
  ) {
    this.shape = { ...DEFAULT_SHAPE, ...shape };
    this.application = new Application(this.shape);
  }

  private get isStopping(): boolean {
    return this.stopping.signal.aborted;
  }

  /**
   * Starts the clients. Half of them ask the Sentinels again after any error, send `WAIT`, and work on the queue. The
   * others return to their server until that answers `READONLY`, so they find every moment at which a replaced master
   * accepts writes.
   *
   * @param server starts a single client instead, which never leaves this server
   */
  start(server: Server | null = null): void {
    if (server !== null) return void this.loops.push(this.runClient(true, server));
    const { clients, cacheFlushMs } = this.shape;
    for (let index = 0; index < clients; index++) this.loops.push(this.runClient(index % 2 === 1, null));
    if (cacheFlushMs !== null) this.loops.push(this.runCacheFlushes(cacheFlushMs));
  }

  /**
   * Starts a client that never leaves a server, and confirms each write. It keeps its connection and its `WAIT` through
   * a failover, so it finds every moment at which a replaced master confirms a write.
   */
  startPatientClient(server: Server, replicas: number): void {
    this.loops.push(this.runPatientClient(server, { replicas, timeoutMs: PATIENT_TIMEOUT_MS }));
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    await Promise.all(this.loops.splice(0));
    this.stopping = createStopController();
  }

  /** Brings an empty server to the fill level. `replicas` is as in `send`. */
  async fillServer(server: Server, replicas?: number): Promise<void> {
    for (const action of this.application.listFillActions(Date.now()))
      await this.send(server, [action], replicas);
  }

  /** Sends `count` small writes to a server at once. `replicas` is as in `send`. */
  async writeBatch(server: Server, count: number, replicas?: number): Promise<void> {
    await this.send(server, repeatAction(count, { kind: "count" }), replicas);
  }

  /**
   * Sends one write for each action at once, and waits for the replicas unless `replicas` is 0. Uses the `operator` user,
   * because the application may not flush a database. Throws if a write fails.
   */
  send(
    server: Server,
    actions: readonly Action[],
    replicas = this.cluster.confirmingReplicas,
  ): Promise<Write[]> {
    return withServer(this.cluster, server, async (redis) => {
      const writes = await Promise.all(actions.map((action) => this.write(redis, server, action, null)));
      await redis.wait(replicas, 0);
      return writes;
    });
  }

  /** Waits until a write that starts after this call is acknowledged. Throws `WaitTimeoutError` otherwise. */
  async waitForWrite(timeoutMs = 30_000): Promise<void> {
    const first = this.writes.length;
    const hasWrite = async () => this.writes.slice(first).some(isAcknowledged);
    await waitFor("an acknowledged write", hasWrite, { timeoutMs, intervalMs: 50 });
  }

  private connect(server: Server, replyTimeoutMs?: number): Promise<Redis> {
    return openConnection(server, this.cluster.getCredentials("application"), replyTimeoutMs);
  }

  private async runPatientClient(server: Server, confirmation: Confirmation): Promise<void> {
    let redis: Redis | null = null;
    while (!this.isStopping) {
      try {
        if (redis?.status !== "ready") redis = await this.connect(server, 2 * PATIENT_TIMEOUT_MS);
        await this.write(redis, server, await this.chooseAction(null), confirmation);
        await delay(PATIENT_INTERVAL_MS);
      } catch {
        await delay(WRITE_INTERVAL_MS);
      }
    }
    redis?.disconnect();
  }

  private async runClient(isSticky: boolean, fixedServer: Server | null): Promise<void> {
    let server = fixedServer;
    while (!this.isStopping) {
      try {
        server ??= await findMaster(this.cluster);
        if (server !== null) await this.writeUntilStopped(server, !isSticky);
      } catch (error) {
        if (!isSticky || String(error).includes("READONLY")) server = fixedServer;
      }
      if (!this.isStopping) await delay(RECONNECT_INTERVAL_MS);
    }
  }

  private async runCacheFlushes(intervalMs: number): Promise<void> {
    for (await this.pause(intervalMs); !this.isStopping; await this.pause(intervalMs)) {
      const master = await findMaster(this.cluster);
      // `send` has recorded the outcome of a failed flush.
      if (master !== null)
        await this.send(master, [{ kind: "flush-cache", isMistake: false }], 0).catch(() => {});
    }
  }

  /** Returns early when the clients stop. */
  private async pause(ms: number): Promise<void> {
    await delay(ms, null, { signal: this.stopping.signal }).catch(() => {});
  }

  private async writeUntilStopped(server: Server, followsSentinels: boolean): Promise<void> {
    const intervalMs = Math.max(WRITE_INTERVAL_MS, WRITE_INTERVAL_MS_PER_CLIENT * this.shape.clients);
    const redis = await this.connect(server);
    try {
      for (let turn = 0; !this.isStopping; turn++) {
        // The durability page promises more for a write that all replicas have confirmed.
        const replicas = turn % 2 === 0 ? this.cluster.confirmingReplicas : this.cluster.dataNodes.length - 1;
        const confirmation = followsSentinels ? { replicas, timeoutMs: WAIT_TIMEOUT_MS } : null;
        await this.write(
          redis,
          server,
          await this.chooseAction(followsSentinels ? redis : null),
          confirmation,
        );
        await this.pause(intervalMs);
      }
    } finally {
      redis.disconnect();
    }
  }

  /** @param worker the connection on which to read the queue, or null for a client that must write without delay */
  private async chooseAction(worker: Redis | null): Promise<Action> {
    const turn = this.application.takeTurn(Date.now());
    if (turn.kind !== "work") return turn;
    return (worker === null ? null : await claimJobs(worker, turn)) ?? { kind: "count" };
  }

  private async write(
    redis: Redis,
    { id }: Server,
    action: Action,
    confirmation: Confirmation | null,
  ): Promise<Write> {
    const [number, sentAt] = [this.writes.length, Date.now()];
    const write: Write = {
      number,
      action,
      outcome: "unknown",
      replicas: 0,
      server: id,
      sentAt,
      endedAt: sentAt,
      dataSet: null,
    };
    this.writes.push(write);
    const replies = await Promise.allSettled([
      redis.get(DATA_SET_KEY),
      ...listCommands(write).map((command) => redis.call(...command)),
    ]);
    write.endedAt = Date.now();
    const [label, last] = [replies[0], replies.at(-1)!];
    if (last.status === "rejected") {
      if ((last.reason as Error).name === "ReplyError") write.outcome = "rejected";
      // The error of `EXEC` does not say why a queued command was rejected.
      throw replies.slice(1).find((reply) => reply.status === "rejected")!.reason;
    }
    if (label.status === "rejected") throw label.reason;
    // `EXEC` returns null if another worker has changed the watched job.
    if (last.value === null) return Object.assign(write, { outcome: "rejected" });
    Object.assign(write, { outcome: "acknowledged", dataSet: label.value });
    if (confirmation !== null)
      write.replicas = await redis.wait(confirmation.replicas, confirmation.timeoutMs);
    return write;
  }
}

/** Reads the queue, and returns a worker's next action, or null if there is none. Watches the job that it starts. */
async function claimJobs(redis: Redis, { step }: WorkerTurn): Promise<Action | null> {
  const query = async (...commands: Command[]) => {
    const replies = await Promise.all(inDatabaseOf("job", ...commands).map((each) => redis.call(...each)));
    return replies.at(-2);
  };
  const jobs = ((await query(["LRANGE", QUEUE_KEY, "0", `${JOBS_PER_FINISH - 1}`])) as string[]).map(Number);
  const job = jobs.at(-1);
  if (job === undefined) return null;
  if (step === "finish") return { kind: "finish-jobs", jobs };
  if ((await query(["WATCH", `job:${job}`], ["HEXISTS", `job:${job}`, "payload"])) === 1)
    return { kind: "start-job", job };
  await redis.unwatch();
  return null;
}

function createStopController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal); // every client listens
  return controller;
}
