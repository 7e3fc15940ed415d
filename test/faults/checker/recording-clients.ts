import { setTimeout as delay } from "node:timers/promises";
import type { Redis } from "ioredis";
import { waitFor } from "../../support/wait-timeout.ts";
import { findMaster, openConnection, type ClusterUnderTest, type Server } from "./cluster-under-test.ts";
import { isAcknowledged, type Write } from "./write-rules.ts";

/**
 * Matches the key of a recorded write, also with `grep -E`. Redis compresses no string of up to 20 bytes
 * (`rdbSaveRawString`), so a search of the raw files finds these keys in every format.
 */
export const WRITE_KEY_PATTERN = "write:[0-9]+;";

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

  constructor(private readonly cluster: ClusterUnderTest) {}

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
    const confirmation = { replicas: this.cluster.confirmingReplicas, timeoutMs: WAIT_TIMEOUT_MS };
    const redis = await this.connect(server);
    try {
      while (!this.isStopping) {
        await this.write(redis, server, shouldConfirm ? confirmation : null);
        await delay(WRITE_INTERVAL_MS);
      }
    } finally {
      redis.disconnect();
    }
  }

  private async write(redis: Redis, { id }: Server, confirmation: Confirmation | null): Promise<void> {
    const [key, sentAt] = [`write:${this.writes.length};`, Date.now()];
    const write: Write = { key, outcome: "unknown", server: id, sentAt, endedAt: sentAt, dataSet: null };
    this.writes.push(write);
    const [label, increment] = await Promise.allSettled([redis.get(DATA_SET_KEY), redis.incr(key)]);
    write.endedAt = Date.now();
    if (increment.status === "rejected") {
      if ((increment.reason as Error).name === "ReplyError") write.outcome = "rejected";
      throw increment.reason;
    }
    if (label.status === "rejected") throw label.reason;
    Object.assign(write, { outcome: "acknowledged", dataSet: label.value });
    if (confirmation === null) return;
    const { replicas, timeoutMs } = confirmation;
    if ((await redis.wait(replicas, timeoutMs)) >= replicas) write.outcome = "confirmed";
  }
}
