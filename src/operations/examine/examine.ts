import { realpath } from "node:fs/promises";
import { createConnection } from "node:net";
import { until } from "../../clock.ts";
import type { Examination, SentinelExamined } from "../../cluster/doctor/examination.ts";
import type { Snapshot, Address } from "../../cluster/snapshot.ts";
import { nodeAt, type NodeId, type SentinelNode } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { installedServer } from "../inspect/installed.ts";
import { leadsToMaster } from "../inspect/proxied.ts";
import { examineAccess } from "./access.ts";
import { examineBackups } from "./backups.ts";
import { examineHost } from "./host.ts";
import { beginNode, tailOf, type Begun } from "./node.ts";
import { examineService } from "./service.ts";
import { parseMaster } from "../../redis/sentinel-replies.ts";
import { pairs } from "./replies.ts";
import { explain } from "../../errors.ts";
import { sameAddress } from "../../topology/names.ts";

export interface ExamineOptions {
  /** Between the two looks from which rates are made: ms. */
  apartMs: number;
  /** Where the host's /proc and /sys are found. */
  root: string;
}

/** How long a proxy may lead nowhere: ms. */
const PROXY_MS = 2_000;

/**
 * Looks closely: settings, logs, load, the host, backups. It takes a little more than a second, for rates, and changes
 * nothing. What is dead or refuses is left out; the snapshot says so.
 */
export async function examine(
  ctx: Context,
  { apartMs = 1_000, root = "/" }: Partial<ExamineOptions> = {},
): Promise<{ snapshot: Snapshot; examination: Examination }> {
  const begun = await Promise.all(ctx.topology.redis.nodes.map((node) => beginNode(ctx, node)));
  const looking = begun.filter((each) => each !== null);
  try {
    const from = ctx.clock.monotonic();
    const [backups, installed, sentinels] = await Promise.all([
      examineBackups(ctx),
      installedServer(ctx).catch(() => null),
      Promise.all(ctx.topology.sentinel.nodes.map((node) => examineSentinel(ctx, node))),
    ]);
    await ctx.clock.sleep(apartMs - (ctx.clock.monotonic() - from)); // allow-sleep: the second is what is measured over
    const snapshot = await look(ctx);
    const checks = await ctx.runtime.healthCommands();
    const files = await filesOf(ctx);
    const finish = (each: Begun) => {
      const seen = snapshot.nodes.find(({ node }) => node === each.id);
      return each.finish({
        pid: seen?.pid ?? null,
        followed: seen?.follows?.host ?? null,
        sampled: sampledNode(snapshot) === each.id,
        healthCheck: checks.get(each.id) ?? null,
        files: files.get(each.id) ?? null,
        root,
      });
    };
    const nodes = await Promise.all(looking.filter(({ id }) => isOursAndUp(snapshot, id)).map(finish));
    const examination: Examination = {
      examinedAt: ctx.clock.now(),
      host: examineHost(root),
      nodes: nodes.filter((each) => each !== null),
      sentinels: sentinels.filter((each) => each !== null).filter(({ node }) => isOursAndUp(snapshot, node)),
      access: await examineAccess(ctx, snapshot),
      deadAddresses: await deadAddresses(ctx, snapshot),
      proxyLeads: await proxyLeads(ctx, snapshot),
      backups,
      installed,
      service: examineService(ctx.topology, snapshot, root),
      serverPath: await findServerPath(ctx),
    };
    return { snapshot, examination };
  } finally {
    for (const each of looking) each.close();
  }
}

async function findServerPath({ runtime }: Context): Promise<string | null> {
  if (!runtime.runsHere) return null;
  try {
    return await realpath((await runtime.program("redis-server")).path);
  } catch {
    return null;
  }
}

/** It is asked again for a while: it may have just been started, or have a new master to find. */
async function proxyLeads(ctx: Context, { companions }: Snapshot): Promise<boolean | null> {
  const runs = companions.some(({ kind, state }) => kind === "proxy" && state === "running");
  if (!runs) return null;
  const asked = { deadlineMs: PROXY_MS, everyMs: 200, clock: ctx.clock };
  return (await until(() => leadsToMaster(ctx), asked)) === true;
}

/** Somebody else may answer at its address. */
function isOursAndUp(snapshot: Snapshot, id: NodeId): boolean {
  return answers(snapshot, id) || snapshot.sentinels.some(({ node, up }) => node === id && up);
}

/** Volumes are read at the start of a container alone. */
async function filesOf({ runtime }: Context): Promise<ReadonlyMap<NodeId, boolean>> {
  if (!runtime.runsHere) return new Map();
  const { redis } = await runtime.records();
  return new Map(redis.map(({ node, hasData }) => [node, hasData]));
}

/** Keys are looked at on one replica, so that the master's clients do not wait for it. */
function sampledNode({ nodes, master }: Snapshot): string | null {
  const replica = nodes.find(
    ({ role, link, state }) => state === "up" && role === "replica" && link === "up",
  );
  return replica?.node ?? master?.node ?? null;
}

/** A closer look at a Sentinel; null when it does not answer. */
async function examineSentinel(ctx: Context, node: SentinelNode): Promise<SentinelExamined | null> {
  try {
    const [reply, settings] = await withNode(ctx, node, (redis) =>
      redis.callAll([
        ["SENTINEL", "MASTER", ctx.topology.name],
        ["SENTINEL", "CONFIG", "GET", "announce-*"],
      ]),
    );
    const master = parseMaster(reply);
    return {
      node: node.id,
      quorum: master?.quorum ?? null,
      failoverTimeoutMs: master?.failoverTimeoutMs ?? null,
      parallelSyncs: master?.parallelSyncs ?? null,
      announced: announcedIn(pairs(settings)),
      log: await tailOf(ctx, node.id),
    };
  } catch {
    return null; // the snapshot says why
  }
}

function announcedIn(settings: ReadonlyMap<string, string>): SentinelExamined["announced"] {
  const host = settings.get("announce-ip");
  return host === undefined ? null : { host, port: Number(settings.get("announce-port") ?? 0) };
}

/**
 * The addresses that Sentinels tell of nodes that answer us, but not there: a client that asks the Sentinels cannot connect.
 * Where a node is reached at the address that is told, its answers have shown that it can be.
 */
async function deadAddresses(ctx: Context, snapshot: Snapshot): Promise<Examination["deadAddresses"]> {
  const told = snapshot.sentinels.flatMap(({ master, replicas }) => [
    ...(master === null ? [] : [master]),
    ...replicas,
  ]);
  const byKey = new Map(told.map(({ host, port }) => [`${host} ${port}`, { host, port }]));
  const asked = [...byKey.values()].map(async (address) => {
    const node = nodeAt(ctx.topology, address.host, address.port);
    if (node === null || !answers(snapshot, node.id) || sameAddress(node.reach, address)) return null;
    const reason = await whyUnreachable(address);
    return reason === null ? null : { ...address, node: node.id, reason };
  });
  return (await Promise.all(asked)).filter((each) => each !== null);
}

function answers({ nodes }: Snapshot, id: NodeId): boolean {
  return nodes.some(({ node, state }) => node === id && state === "up");
}

/** Null when somebody accepts a connection there. */
function whyUnreachable({ host, port }: Address): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = createConnection({ host, port, timeout: ASK_DEADLINE_MS });
    const end = (reason: string | null) => {
      socket.destroy();
      resolve(reason);
    };
    socket.once("connect", () => end(null));
    socket.once("timeout", () => end("no answer"));
    socket.once("error", (error) => end(explain(error)));
  });
}
