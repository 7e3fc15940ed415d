import { randomUUID } from "node:crypto";
import { MAX_TIMER_MS } from "../base/clock.ts";
import { getErrorCode } from "../base/errors.ts";
import { findMajorityMaster } from "../cluster/assemble-snapshot.ts";
import {
  findServingMaster,
  type WriteAvailability,
  type WriteFailureCause,
} from "../cluster/availability.ts";
import { queryNodeBatch, type BatchCommand } from "../cluster/batch-query.ts";
import { describeMissingMaster } from "../cluster/cluster-view.ts";
import { isExternalMaster } from "../cluster/external-master.ts";
import { isAtMaxClients } from "../cluster/failure-cause.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { START_FENCE_MIN_REPLICAS } from "../config/settings/durability.ts";
import { findNode, type ServerEndpoint } from "../config/topology.ts";
import { connectNode, trustExternalMasterOsUser, type ObservingContext } from "../engine/context.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { RedisConnection } from "../redis/connection.ts";
import { RedisError } from "../redis/redis-error.ts";
import { parseMasterAddress } from "../redis/sentinel-replies.ts";

/** A write that takes longer than this (ms) starts an outage. */
const WRITE_TIMEOUT_MS = 1_000;
/** The timeout while searching for a writable master, in ms. It delays the recorded end of an outage. */
const SEARCH_TIMEOUT_MS = 500;

type ProbeTarget = ServerEndpoint & { id: string };

/**
 * Writes to the master as a Sentinel client does: it keeps its connection, and asks the Sentinels for the
 * master again when a write fails. It sends the same no-op write as `probeWriteAvailability`.
 */
export class MasterWriteProbe {
  private readonly key = `vedette:writes:${randomUUID()}`;
  private readonly sentinelPool = new ConnectionPool();
  private master: { id: string; connection: RedisConnection } | null = null;
  private wasAccepted = false;
  private isClosed = false;

  /** @param onConnectionLost called when the master closes the connection, which suggests that it has exited */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly onConnectionLost: () => void,
  ) {}

  /**
   * Tests whether the master accepts writes now. Calls must not overlap. `since` is always null.
   * @param snapshot the latest observation, which may be several seconds old
   */
  async probe(snapshot: Snapshot): Promise<WriteAvailability> {
    if (snapshot.addressMismatch != null) return createUnknownResult(snapshot.addressMismatch);
    const result =
      (await this.probeKnownMaster(snapshot)) ??
      (await this.probeReportedMaster(await this.refreshMaster(snapshot)));
    this.wasAccepted = result.ok === true;
    return result;
  }

  close(): void {
    this.isClosed = true;
    this.sentinelPool.close();
    this.disconnect();
  }

  /** Writes on the kept connection. Returns null if another node may have become master. */
  private async probeKnownMaster(snapshot: Snapshot): Promise<WriteAvailability | null> {
    const { master } = this;
    if (!this.wasAccepted || master === null || master.id !== this.findTarget(snapshot)?.id) return null;
    const result = await this.attempt(master.id, snapshot, () => this.write(master.connection));
    const hasTimedOut = result.cause === "unresponsive";
    return result.ok === true || hasTimedOut ? result : null;
  }

  private async probeReportedMaster(snapshot: Snapshot): Promise<WriteAvailability> {
    const target = this.findTarget(snapshot);
    if (target?.id !== this.master?.id) this.disconnect();
    if (target === null) {
      const reason = describeMissingMaster(snapshot);
      return snapshot.master === null
        ? createFailedResult(null, "no-master", reason)
        : createUnknownResult(reason);
    }
    const { id } = target;
    if (snapshot.nodes.some(({ node, foreignListener }) => node === id && foreignListener !== null))
      return createUnknownResult(`another process listens at the address of the master ${id}`);
    return this.attempt(id, snapshot, async () => {
      const connection = this.master?.connection ?? (await this.connect(target, snapshot));
      await assertNotFenced(connection);
      await this.write(connection, SEARCH_TIMEOUT_MS);
    });
  }

  /** Returns the snapshot with the master that a majority of the Sentinels reports now, if there is one. */
  private async refreshMaster(snapshot: Snapshot): Promise<Snapshot> {
    const { topology, access, clock } = this.ctx;
    const command: BatchCommand = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name];
    const options = { access, clock, timeoutMs: SEARCH_TIMEOUT_MS, pool: this.sentinelPool };
    const answers = await Promise.all(
      topology.sentinel.nodes.map(async (sentinel) => {
        const result = await queryNodeBatch(sentinel, [command], options);
        return { master: "replies" in result ? parseMasterAddress(result.replies[0]) : null };
      }),
    );
    return { ...snapshot, master: findMajorityMaster(topology, answers) ?? snapshot.master };
  }

  /** Returns the server to which clients write. Returns null for one that must not receive the password. */
  private findTarget(snapshot: Snapshot): ProbeTarget | null {
    const { master } = snapshot;
    if (master !== null && isExternalMaster(snapshot, master))
      return { ...master, connectAddress: master, id: `${master.host}:${master.port}` };
    const id = findServingMaster(snapshot);
    if (id !== null) return findNode(this.ctx.topology, id);
    // Without any answer, a connected client keeps writing to the master that it knows.
    return master === null && this.master !== null ? findNode(this.ctx.topology, this.master.id) : null;
  }

  private async connect(target: ProbeTarget, { externalMaster }: Snapshot): Promise<RedisConnection> {
    const ctx = externalMaster == null ? this.ctx : await trustExternalMasterOsUser(this.ctx);
    const connection = await connectNode(ctx, target, SEARCH_TIMEOUT_MS);
    // A full master may evict clients (`maxmemory-clients`), which would look like an exit. Redis 6 has neither.
    connection.call("CLIENT", "NO-EVICT", "ON").catch(() => {});
    this.master = { id: target.id, connection };
    connection.onClose(() => {
      if (this.master?.connection !== connection) return;
      this.master = null;
      this.onConnectionLost();
    });
    if (this.isClosed) this.disconnect();
    return connection;
  }

  private disconnect(): void {
    const { master } = this;
    this.master = null;
    master?.connection.abort();
  }

  private async write(connection: RedisConnection, timeoutMs = WRITE_TIMEOUT_MS): Promise<void> {
    const reply = connection.callWithTimeout(MAX_TIMER_MS, "SETRANGE", this.key, 0, "");
    let timer: NodeJS.Timeout | undefined;
    // After this process has stalled, timers run before sockets are read. `setImmediate` lets a reply that has
    // already arrived win, so that the stall is not recorded as an outage.
    const timeout = new Promise<never>((_, reject) => {
      const fail = () => reject(new RedisError("timeout", "SETRANGE", `timed out after ${timeoutMs} ms`));
      timer = setTimeout(() => setImmediate(fail), timeoutMs);
    });
    await Promise.race([reply, timeout]).finally(() => clearTimeout(timer));
  }

  private async attempt(
    id: string,
    snapshot: Snapshot,
    write: () => Promise<void>,
  ): Promise<WriteAvailability> {
    const { clock } = this.ctx;
    const startedAt = clock.monotonic();
    try {
      await write();
      const latencyMs = clock.monotonic() - startedAt;
      return { ok: true, reason: null, node: id, cause: null, since: null, latencyMs };
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (error.reply === null || error.kind === "auth") this.disconnect();
      return explainWriteError(id, error, snapshot);
    }
  }
}

/**
 * Throws the error that a write would get while safe start fences the node. Every start passes through that
 * state, and a real write would appear in the node's statistics as a rejected command.
 */
async function assertNotFenced(connection: RedisConnection): Promise<void> {
  const [reply] = await connection.callPipelined([["CONFIG", "GET", "min-replicas-to-write"]]);
  if (Array.isArray(reply) && Number(reply[1]) >= START_FENCE_MIN_REPLICAS)
    throw new RedisError("reply", "SETRANGE", "NOREPLICAS the node is fenced");
}

/** The error codes with which Redis rejects every write (server.c, processCommand). */
const REJECTIONS: Record<string, [WriteFailureCause, string]> = {
  NOREPLICAS: ["min-replicas", "fewer replicas are in sync than min-replicas-to-write requires"],
  MISCONF: ["persistence", "it cannot persist data to disk"],
  OOM: ["maxmemory", "it has reached maxmemory"],
  READONLY: ["read-only", "it has become a replica"],
  LOADING: ["loading", "it is still loading its data set"],
  BUSY: ["busy", "it is busy running a script"],
};

/** The system errors that concern the path to the server. Others, such as `EMFILE`, concern this process. */
const NETWORK_ERROR_CODE = /^E(?:HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN)$/;

/** Converts a failed probe to an answer. It is unknown unless the application's writes must fail too. */
function explainWriteError(id: string, error: RedisError, { nodes, sentinels }: Snapshot): WriteAvailability {
  const { kind, reply, cause, message } = error;
  const rejection = reply === null ? undefined : REJECTIONS[reply];
  if (rejection !== undefined)
    return createFailedResult(id, rejection[0], `the master ${id} does not accept writes: ${rejection[1]}`);
  if (kind === "refused" || (kind === "closed" && !isAtMaxClients({ reason: message })))
    return createDownResult(id);
  if (kind !== "timeout" && !NETWORK_ERROR_CODE.test(getErrorCode(cause) ?? ""))
    return createUnknownResult(`the write probe could not run on ${id} (${message})`);
  if (!sentinels.some(({ up }) => up) && nodes.every(({ state }) => state === "unreachable"))
    return createUnknownResult("the supervisor cannot reach any node or Sentinel");
  const state = nodes.find(({ node }) => node === id)?.state;
  return state === "down" || state === "waiting"
    ? createDownResult(id)
    : createFailedResult(id, "unresponsive", `the master ${id} is not responding`);
}

/** Creates the result of a write probe that could not tell whether writes succeed. */
export function createUnknownResult(reason: string): WriteAvailability {
  return { ok: null, reason, node: null, cause: null, since: null, latencyMs: null };
}

function createFailedResult(
  node: string | null,
  cause: WriteFailureCause,
  reason: string,
): WriteAvailability {
  return { ok: false, reason, node, cause, since: null, latencyMs: null };
}

const createDownResult = (id: string) => createFailedResult(id, "down", `the master ${id} is down`);
