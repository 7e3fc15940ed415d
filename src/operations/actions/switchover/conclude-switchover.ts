import { until } from "../../../clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { explain, VedetteError } from "../../../errors.ts";
import { findNode, type NodeId } from "../../../topology/model.ts";
import { requireNode, underLease, withNode, askNode, type Context } from "../../context.ts";
import { look } from "../../look.ts";
import { rewriteConfigFile } from "../config-file.ts";
import { setPeriods } from "../sentinel-timing/sentinel-periods.ts";
import { partyNamed, SWITCHOVER, type Changed, type SwitchoverRecord } from "./switchover-record.ts";
import { masterName } from "../../../cluster/view.ts";

/** How a switchover ended. */
export type Conclusion = "undone" | "finished";

/** Waits until the Sentinels have come to an end with it, then puts everything back. Throws at the deadline. */
export async function concludeSwitchover(ctx: Context): Promise<Conclusion | null> {
  const { failoverTimeoutMs, downAfterMs, periods } = ctx.topology.sentinel;
  const deadlineMs = 2 * failoverTimeoutMs + downAfterMs + 8 * periods.publish;
  let why = "nothing";
  const concluded = await until(
    async () => {
      const record = await ctx.runtime.store.read(SWITCHOVER);
      if (record?.state !== "running") return { as: null };
      const snapshot = await look(ctx);
      const verdict = judgeSwitchover(record, snapshot);
      why = verdict.do === "wait" ? verdict.why : `${record.from} does not answer`;
      try {
        const as = await concludeNow(ctx, record, snapshot);
        return as === null ? null : { as };
      } catch (error) {
        why = explain(error);
        return null;
      }
    },
    { deadlineMs, everyMs: 50, clock: ctx.clock },
  );
  if (concluded !== null) return concluded.as;
  throw new VedetteError(
    `ending the switchover of ${ctx.topology.name}: after ${deadlineMs / 1000} s ${why}`,
    {
      next: "vedette status; the steward, `vedette up` and the next switchover try again",
    },
  );
}

/**
 * Ends a switchover whose process has died, if the time has come. Returns what was done, as a sentence, or null. Takes
 * the lease for it, and looks again under it: the command may be there after all.
 */
export async function concludeAbandoned(ctx: Context, snapshot: Snapshot): Promise<string | null> {
  const abandoned = await ctx.runtime.store.read(SWITCHOVER);
  if (abandoned?.state !== "running" || judgeSwitchover(abandoned, snapshot).do === "wait") return null;
  return underLease(ctx, "end a switchover", "change", async () => {
    const record = await ctx.runtime.store.read(SWITCHOVER);
    if (record?.state !== "running" || record.startedAt !== abandoned.startedAt) return null;
    const as = await concludeNow(ctx, record, await look(ctx));
    return as && `the switchover from ${record.from} to ${record.to} had been cut short; it is ${as} now`;
  });
}

/** Puts everything back if the time has come: null when it has not. */
async function concludeNow(
  ctx: Context,
  record: SwitchoverRecord,
  snapshot: Snapshot,
): Promise<Conclusion | null> {
  const verdict = judgeSwitchover(record, snapshot);
  if (verdict.do === "wait") return null;
  if (verdict.do === "finish" && !(await follow(ctx, record.from, verdict.master, snapshot))) return null;
  await unpause(ctx, record.from, snapshot);
  await restoreSettings(ctx);
  await setPeriods(ctx);
  await ctx.runtime.releaseHold(record.from);
  const state = verdict.do === "undo" ? "undone" : "done";
  await ctx.runtime.store.write(SWITCHOVER, { ...record, changed: [], state });
  return verdict.do === "undo" ? "undone" : "finished";
}

/**
 * The old master learns of the move that the Sentinels have decided; by themselves they would tell it 10 s later. False
 * while that is not certain: one that hangs could wake up as a master, and must not find its fence gone then.
 */
async function follow(ctx: Context, from: NodeId, master: NodeId, snapshot: Snapshot): Promise<boolean> {
  if (findNode(ctx.topology, from) === null) return !(await isMaster(ctx, from)); // until then its fence must stay
  const seen = snapshot.nodes.find((each) => each.node === from);
  if (seen?.state === "down" || seen?.state === "waiting") return true; // its start asks the Sentinels
  if (seen?.state !== "up") return false;
  if (seen.role !== "master") return true;
  const { host, port } = requireNode(ctx.topology, master);
  const [followed] = await withNode(ctx, from, (redis) =>
    redis.callAll([
      ["REPLICAOF", host, String(port)],
      ["CLIENT", "KILL", "TYPE", "normal"],
    ]),
  );
  if (followed instanceof Error) throw followed;
  return true;
}

/** Of a server that is none of ours, which the Sentinels demote in their time. One that does not answer is lost to us. */
async function isMaster(ctx: Context, address: string): Promise<boolean> {
  const role = await askNode(ctx, partyNamed(ctx.topology, address), "ROLE").catch(() => null);
  return Array.isArray(role) && String(role[0]) === "master";
}

/** A pause ends by itself; there is no need to let clients wait for it. */
async function unpause(ctx: Context, from: NodeId, snapshot: Snapshot): Promise<void> {
  if (snapshot.nodes.find((each) => each.node === from)?.state !== "up") return;
  await askNode(ctx, from, "CLIENT", "UNPAUSE");
}

/**
 * Gives every node the settings that the switchover has changed back, also on disk. A node without a process needs
 * nothing: its start sets them anew.
 */
export async function restoreSettings(ctx: Context): Promise<void> {
  const record = await ctx.runtime.store.read(SWITCHOVER);
  if (record === null || record.changed.length === 0) return;
  const processes = await ctx.runtime.inspect();
  const failures: { id: NodeId; error: unknown }[] = [];
  for (const id of new Set(record.changed.map(({ node }) => node))) {
    const own = record.changed.filter(({ node }) => node === id);
    const isOurs = findNode(ctx.topology, id) !== null;
    if (isOurs && !processes.some((each) => each.node === id && each.state === "running")) continue;
    await restoreServer(ctx, id, own).catch((error: unknown) => {
      if (isOurs) failures.push({ id, error });
      else ctx.report(explain(error)); // an external server may never come back
    });
  }
  // A node that does not answer must not keep the others from their settings.
  const left = record.changed.filter(({ node }) => failures.some(({ id }) => id === node));
  await ctx.runtime.store.write(SWITCHOVER, { ...record, changed: left });
  if (failures[0] !== undefined) throw failures[0].error;
}

async function restoreServer(ctx: Context, id: string, changed: readonly Changed[]): Promise<void> {
  try {
    await withNode(ctx, partyNamed(ctx.topology, id), async (redis) => {
      for (const { name, previous } of changed) await redis.call("CONFIG", "SET", name, previous);
      if (findNode(ctx.topology, id) !== null) await redis.call("CONFIG", "REWRITE");
      else await rewriteConfigFile(redis);
    });
  } catch (error) {
    const names = changed.map(({ name, previous }) => `${name} ${previous}`).join(", ");
    throw new VedetteError(`restoring ${names} on ${id}: ${explain(error)}`, {
      cause: error,
      next: "the steward, `vedette up` and the next switchover try again",
    });
  }
}

/**
 * The verdict on a switchover that is under way, or was cut short:
 *
 * `undo` the master has not moved and nothing is under way: everything goes back to what it was;
 * `finish` the Sentinels have moved it: the old master follows the new one, settings go back;
 * `wait` the Sentinels have not brought it to an end, or too few of them tell.
 */
export type Verdict = { do: "undo" } | { do: "finish"; master: string } | { do: "wait"; why: string };

/**
 * Judges by what the Sentinels and the nodes say, never by how far we believe to have come: whoever carried it out may
 * have died between a request and its answer.
 */
export function judgeSwitchover(record: SwitchoverRecord, snapshot: Snapshot): Verdict {
  const named = masterName(snapshot);
  if (named === null) return { do: "wait", why: "no majority of the Sentinels names a master" };
  const heard = snapshot.sentinels.filter((each) => each.up);
  const busy = heard.find((each) => each.flags.includes("failover_in_progress"));
  if (named !== record.from) return finish(named, snapshot);
  if (busy !== undefined) return { do: "wait", why: `${busy.node} says that a failover is under way` };
  // A request that waits in the socket of a Sentinel that hangs is carried out when it goes on.
  const asked = snapshot.sentinels.find((each) => each.node === record.asked);
  if (asked !== undefined && !asked.up && asked.pid !== null) {
    return { do: "wait", why: `${asked.node} was asked for the failover and does not answer` };
  }
  const other = snapshot.nodes.find((each) => each.role === "master" && each.node !== record.from);
  if (other !== undefined) {
    return { do: "wait", why: `${other.node} is master, too, and the Sentinels still name ${record.from}` };
  }
  return { do: "undo" };
}

function finish(named: string, snapshot: Snapshot): Verdict {
  const seen = snapshot.nodes.find((each) => each.node === named);
  if (seen?.state === "up" && seen.role === "master") return { do: "finish", master: named };
  return { do: "wait", why: `${named} is named and is not master yet` };
}
