import { join } from "node:path";
import { systemClock } from "../clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { context, type Context } from "../operations/context.ts";
import { glance } from "../operations/look.ts";
import { SentinelSubscription } from "../operations/events/sentinel-events.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { POD_STATE, TOPOLOGY_FILE } from "../render/kubernetes/places.ts";
import { Pods, rolesOf } from "../runtimes/kubernetes/pods.ts";
import { installPasswords } from "../runtimes/kubernetes/prepare-pod.ts";
import { readSecrets } from "../runtimes/state/secrets.ts";
import { WatchingRuntime } from "../runtimes/watch/watching-runtime.ts";
import { Spreader } from "../steward/spreader.ts";
import { loadTopology } from "../topology/load.ts";
import { nodeAt, type NodeId } from "../topology/model.ts";
import { harmless } from "./print/text.ts";

/** The steward is faster: what it has not done between two looks it does not do. */
const EVERY_MS = 2_000;

const say = (line: string) => void process.stdout.write(`${harmless(line)}\n`);

/** On Kubernetes: leads clients to the master while the steward does not, whose machine may be lost. render/kubernetes/steward.ts has why. */
async function main(namespace: string): Promise<void> {
  const { topology } = loadTopology(join(POD_STATE, TOPOLOGY_FILE), POD_STATE, "kubernetes");
  const pods = new Pods(topology, namespace);
  const pool = new ConnectionPool(() => {});
  let standIn: StandIn | undefined;
  let [before, told] = ["", ""];
  for (;;) {
    try {
      installPasswords(topology); // there may be new ones
      const secrets = readSecrets(topology);
      const ctx = { ...context(topology, new WatchingRuntime(topology, secrets), secrets, say), pool };
      const seen = await glance(ctx);
      const roles = JSON.stringify(rolesOf(seen));
      // A guide that sees no master may be cut off itself.
      if (seen.master !== null && roles === before) await pods.lead(seen);
      (standIn ??= new StandIn(ctx)).note(ctx, seen, await pods.besideSteward());
      [before, told] = [roles, ""];
    } catch (error) {
      const why = explain(error);
      if (why !== told) say(why);
      told = why;
    }
    await systemClock.sleep(EVERY_MS);
  }
}

/**
 * Spreads what the Sentinels decide about a master that has fallen silent on the steward's machine. All other failovers are the steward's.
 * It knows of no pause or operation, and a steward that lives after all spreads, too: it says nothing that the leader would not a second later.
 */
class StandIn {
  private readonly subscriptions: SentinelSubscription[];
  private seen: Snapshot | null = null;
  private besideSteward: NodeId[] = [];

  constructor(private readonly ctx: Context) {
    const { topology } = ctx;
    const spreader = new Spreader(ctx, {
      lastLook: () => this.seen,
      isAsking: () => false,
      concerns: ({ asked, from }) =>
        !asked && this.besideSteward.includes(nodeAt(topology, from.host, from.port)?.id ?? ""),
      spreading: () => {},
      spread: ({ leader, to }) => say(`has told the others that ${leader} made ${to} master`),
    });
    this.subscriptions = topology.sentinel.nodes.map(
      (node) =>
        new SentinelSubscription(ctx, node, {
          event: (heard) => spreader.hear(heard),
          lost: () => spreader.forget(node.id),
        }),
    );
  }

  note({ access }: Context, seen: Snapshot, besideSteward: NodeId[]): void {
    this.ctx.access = access;
    this.seen = seen;
    this.besideSteward = besideSteward;
    for (const each of this.subscriptions) each.follow(seen);
  }
}

export const ended = main(process.env["VEDETTE_NAMESPACE"] ?? "default");
