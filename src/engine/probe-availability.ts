import { randomUUID } from "node:crypto";
import { isStarved } from "../base/cpu-starvation.ts";
import {
  createAcceptedWrites,
  createFailedWrites,
  evaluateAvailability,
  explainWriteError,
  planWriteProbe,
  type Availability,
  type WriteAvailability,
  type WriteProbePlan,
} from "../cluster/availability/availability.ts";
import { queryNodeBatch, type BatchCommand } from "../cluster/status/batch-query.ts";
import {
  evaluateEndpoint,
  listClientEndpoints,
  type ClientEndpoint,
  type EndpointAvailability,
} from "../cluster/availability/endpoint-availability.ts";
import { isAtMaxClients } from "../cluster/advice/failure-cause.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ServerEndpoint, Topology } from "../config/topology.ts";
import { WRITE_OUTAGE_RECORD } from "../state/state-records.ts";
import {
  createObserveOptions,
  requireNode,
  trustExternalMasterOsUser,
  type ObservingContext,
} from "./context.ts";
import { trustProxyUser } from "./proxy-probe.ts";

/** Answers the three availability questions from a snapshot and the write probes. */
export async function probeAvailability(ctx: ObservingContext, snapshot: Snapshot): Promise<Availability> {
  const writes = await probeWriteAvailability(ctx, snapshot);
  const endpoints = await probeEndpoints(ctx, snapshot, writes);
  return evaluateAvailability(ctx.topology, snapshot, { ...writes, endpoints });
}

/**
 * Probes each address that clients use on a new connection. With `ctx.pool`, proxies and Services are also probed on an open one.
 * Returns nothing while the master itself fails, and only the master while it rejects connections.
 */
export async function probeEndpoints(
  ctx: ObservingContext,
  snapshot: Snapshot,
  { ok, node }: WriteAvailability,
): Promise<EndpointAvailability[]> {
  const isFull = snapshot.nodes.some((each) => each.node === node && isAtMaxClients(each));
  if (node === null || !(ok ?? isFull)) return [];
  const { pool, ...unpooled } = ctx;
  const endpoints = listClientEndpoints(ctx.topology, snapshot, node);
  const probeSentinels = async () => {
    const answers: EndpointAvailability[] = [];
    for (const sentinel of endpoints.filter(({ kind }) => kind === "sentinel")) {
      const answer = await probeEndpoint(unpooled, sentinel);
      if (answer.ok === true) return [answer];
      answers.push(answer);
    }
    return answers.some((each) => each.ok === null) ? answers.filter((each) => each.ok === null) : answers;
  };
  const probeWrites = async (endpoint: ClientEndpoint) => {
    const answer = await probeEndpoint(unpooled, endpoint);
    const isDone = answer.ok !== true || pool === undefined || endpoint.kind === "master";
    return isDone ? answer : probeEndpoint(ctx, endpoint);
  };
  const [sentinels, ...others] = await Promise.all([
    probeSentinels(),
    ...endpoints.filter(({ kind }) => kind !== "sentinel").map(probeWrites),
  ]);
  const failingMaster = others.find((each) => each.kind === "master" && each.ok === false);
  return failingMaster === undefined ? [...others, ...sentinels] : [failingMaster];
}

async function probeEndpoint(ctx: ObservingContext, endpoint: ClientEndpoint): Promise<EndpointAvailability> {
  if (endpoint.skip !== undefined) return evaluateEndpoint(endpoint, null, false);
  const command: BatchCommand =
    endpoint.kind === "sentinel"
      ? ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", ctx.topology.name]
      : createWriteProbeCommand();
  const response = await queryNodeBatch(
    {
      ...endpoint,
      id: endpoint.kind,
      isForwarded: endpoint.kind !== "master" && endpoint.kind !== "sentinel",
    },
    [command],
    createObserveOptions(endpoint.kind === "proxy" ? trustProxyUser(ctx) : ctx),
  );
  return evaluateEndpoint(endpoint, "error" in response ? response.error : null, isStarved());
}

/** Tests whether the master accepts writes. Only the master knows every reason for rejecting one. */
export async function probeWriteAvailability(
  ctx: ObservingContext,
  snapshot: Snapshot,
): Promise<WriteAvailability> {
  return addOutageStart(ctx, snapshot, await runProbe(ctx, snapshot));
}

/**
 * Returns the command of the write probe: a `SETRANGE` with an empty value on a key that does not exist.
 *
 * Redis rejects it exactly when it would reject a write. Otherwise it changes nothing, is not replicated, and
 * counts as neither a keyspace hit nor a miss (setrangeCommand).
 */
export function createWriteProbeCommand(): BatchCommand {
  return ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
}

/** The server that receives the write probe. `id` is the node, or `HOST:PORT` for an external master. */
export type WriteProbeServer = ServerEndpoint & { id: string };

/** Returns the endpoint of a write probe's target. */
export function getWriteProbeServer(
  topology: Topology,
  target: Exclude<WriteProbePlan, { answer: unknown }>,
): WriteProbeServer {
  if ("master" in target) return requireNode(topology, target.master.node);
  const { host, port } = target.externalMaster;
  return { id: `${host}:${port}`, host, port, connectAddress: { host, port } };
}

/** Sends the probe unless the snapshot gives the answer. If it fails, `since` is the time at which it was sent. */
async function runProbe(ctx: ObservingContext, snapshot: Snapshot): Promise<WriteAvailability> {
  const { topology, clock, idleTimeoutMs } = ctx;
  const plan = planWriteProbe(snapshot);
  if ("answer" in plan) return plan.answer;
  const server = getWriteProbeServer(topology, plan);
  // Waiting for the same node a second time would double the duration of the command.
  if ("master" in plan && plan.master.queryFailure === "timeout" && idleTimeoutMs !== undefined)
    return { ...createFailedWrites(server.id, "unresponsive"), since: snapshot.observedAt - idleTimeoutMs };
  const options = createObserveOptions("master" in plan ? ctx : await trustExternalMasterOsUser(ctx));
  const [sentAt, startedAt] = [clock.now(), clock.monotonic()];
  const response = await queryNodeBatch(server, [createWriteProbeCommand()], options);
  if ("replies" in response) return createAcceptedWrites(server.id, clock.monotonic() - startedAt);
  const writes = explainWriteError(snapshot, server.id, response.error);
  return writes.ok === false ? { ...writes, since: sentAt } : writes;
}

/**
 * Sets `since` to the recorded start of the outage, or to null if there is no record. The supervisor records
 * an outage only after its own timeout, so an earlier `since` from this observation takes precedence.
 */
async function addOutageStart(
  { runtime: { store } }: ObservingContext,
  { supervisor }: Snapshot,
  writes: WriteAvailability,
): Promise<WriteAvailability> {
  if (writes.ok !== false) return writes;
  // Without a supervisor, the record may be stale. An unreadable record must not hide the outage itself.
  const record = supervisor.running ? await store.read(WRITE_OUTAGE_RECORD).catch(() => null) : null;
  return { ...writes, since: record === null ? null : Math.min(record.since, writes.since ?? Infinity) };
}
