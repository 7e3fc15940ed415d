import { findings } from "../../cluster/findings.ts";
import { mentions, settling, unsettled } from "../../cluster/settled.ts";
import type { RedisSeen, Snapshot } from "../../cluster/snapshot.ts";
import { isUnread, troubleOf } from "../../cluster/trouble.ts";
import { VedetteError } from "../../errors.ts";
import { awaitCluster } from "../actions/await-cluster.ts";
import type { Context } from "../context.ts";
import type { Condition } from "../steps.ts";

const LOOK_YOURSELF = "type `vedette status` for the whole picture, `vedette logs NODE` for one node's story";

/** Waits for a condition; at the end it says what is missing, node by node, and what helps. */
export async function waitFor(ctx: Context, condition: Condition, patienceMs: number): Promise<void> {
  const begun = ctx.clock.monotonic();
  let hopeless = false;
  let cures = (): string[] => [];
  const missing = await awaitCluster(ctx, {
    missing: (snapshot) => {
      const lines = missingFor(ctx, condition, snapshot);
      cures = () => curesFor(ctx, snapshot, lines);
      return lines;
    },
    patienceMs,
    hopeless: (snapshot, lines) => (hopeless = isHopeless(snapshot, lines)),
    tell: true,
    inShort: (snapshot) => (condition === "settled" ? settling(ctx.topology, snapshot) : null),
  });
  if (missing.length === 0) return;
  const seconds = Math.round((ctx.clock.monotonic() - begun) / 1000);
  const still =
    !hopeless && seconds > patienceMs / 1000
      ? `, the last ${patienceMs / 1000} s of them without any progress`
      : "";
  const lines = missing.map((line) => `\n  ${line}`).join("");
  const helps = cures();
  throw new VedetteError(`waiting for cluster ${ctx.topology.name}: after ${seconds} s${still}${lines}`, {
    next: helps.length > 0 ? helps.join("\n  ") : LOOK_YOURSELF,
  });
}

function missingFor(ctx: Context, condition: Condition, snapshot: Snapshot): string[] {
  if (condition === "settled") return unsettled(ctx.topology, snapshot);
  if (condition === "rediscovered") {
    const sentinels = snapshot.sentinels.map((each) => ({ ...each, quorumOk: null }));
    return unsettled(ctx.topology, { ...snapshot, sentinels });
  }
  const silent = snapshot.sentinels.filter((each) => !each.up);
  return silent.map((each) => `${each.node}: ${each.reason ?? "no answer"}`);
}

/** To look is what `LOOK_YOURSELF` says, and `up` helps nobody for whom it has just failed. */
const NO_CURE = /^vedette (?:status --watch|logs \S+|sentinel-status|up)$/;

/** What helps the nodes that are missing, and against errors, from which that may follow. */
function curesFor({ topology }: Context, snapshot: Snapshot, missing: readonly string[]): string[] {
  const actions = findings(topology, snapshot)
    .filter(
      ({ node, severity }) => severity === "error" || missing.some((line) => mentions(line, [node ?? ""])),
    )
    .map(({ action }) => action);
  return [...new Set(actions.filter((action) => !NO_CURE.test(action)))];
}

/** What keeps ending is tried again too late for whoever waits; and without a data node nothing settles. */
function isHopeless({ nodes, sentinels }: Snapshot, missing: readonly string[]): boolean {
  const fails = ({ gaveUp, state, reason }: RedisSeen) =>
    gaveUp || (state === "down" && isUnread(troubleOf(reason)));
  const failing = [...nodes.filter(fails), ...sentinels.filter(({ gaveUp }) => gaveUp)];
  const names = failing.map(({ node }) => node);
  return nodes.every(fails) || missing.every((line) => mentions(line, names));
}
