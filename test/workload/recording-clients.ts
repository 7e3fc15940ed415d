import { setTimeout as delay } from "node:timers/promises";
import type { Redis } from "ioredis";
import { waitFor } from "../support/wait-timeout.ts";
import { findMaster, openConnection, type ClusterAccess, type Server } from "./cluster-access.ts";
import { isAcknowledged, listCommands, type Write } from "./data-model.ts";

/** The key that holds the label of the data set. A restore replaces it together with the data. */
export const DATA_SET_KEY = "data-set";

const WRITE_INTERVAL_MS = 40;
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

/** Clients that write continuously, and record the outcome of every write outside Redis. */
export class RecordingClients {
  readonly writes: Write[] = [];
  private loops: Promise<void>[] = [];
  private isStopping = false;

  constructor(private readonly cluster: ClusterAccess) {}

  /**
   * Starts two clients. One asks the Sentinels again after any error, and sends `WAIT`. The other returns to its server
   * until that answers `READONLY`, so it finds every moment at which a replaced master accepts writes.
   *
   * @param server starts a single client instead, which never leaves this server
   */
  start(server: Server | null = null): void {
    this.isStopping = false;
    this.loops.push(this.runClient(true, server));
    if (server === null) this.loops.push(this.runClient(false, null));
  }

  /**
   * Starts a client that never leaves a server, and confirms each write. It keeps its connection and its `WAIT` through
   * a failover, so it finds every moment at which a replaced master confirms a write.
   */
  startPatientClient(server: Server, replicas: number): void {
    this.isStopping = false;
    this.loops.push(this.runPatientClient(server, { replicas, timeoutMs: PATIENT_TIMEOUT_MS }));
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.loops.splice(0));
  }

  /** Sends `count` writes to a server at once, and waits for the replicas unless `replicas` is 0. */
  async writeBatch(server: Server, count: number, replicas = this.cluster.confirmingReplicas): Promise<void> {
    const redis = await this.connect(server);
    try {
      await Promise.all(Array.from({ length: count }, () => this.write(redis, server, null)));
      await redis.wait(replicas, 0);
    } finally {
      redis.disconnect();
    }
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
        await this.write(redis, server, confirmation);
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

  private async writeUntilStopped(server: Server, shouldConfirm: boolean): Promise<void> {
    const redis = await this.connect(server);
    try {
      for (let turn = 0; !this.isStopping; turn++) {
        // The durability page promises more for a write that all replicas have confirmed.
        const replicas = turn % 2 === 0 ? this.cluster.confirmingReplicas : this.cluster.dataNodes.length - 1;
        await this.write(redis, server, shouldConfirm ? { replicas, timeoutMs: WAIT_TIMEOUT_MS } : null);
        await delay(WRITE_INTERVAL_MS);
      }
    } finally {
      redis.disconnect();
    }
  }

  private async write(redis: Redis, { id }: Server, confirmation: Confirmation | null): Promise<void> {
    const [number, sentAt] = [this.writes.length, Date.now()];
    const write: Write = {
      number,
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
    Object.assign(write, { outcome: "acknowledged", dataSet: label.value });
    if (confirmation !== null)
      write.replicas = await redis.wait(confirmation.replicas, confirmation.timeoutMs);
  }
}
