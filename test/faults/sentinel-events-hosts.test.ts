import { once } from "node:events";
import { expect, it } from "vitest";
import { createSeededRandom } from "../support/seeded-random.ts";
import { CAN_INJECT_FAULTS, controlHost, spawnOnHost } from "../support/hosts/test-hosts.ts";
import { Checker } from "./checker/checker.ts";
import { HostsUnderTest } from "./overlap/hosts-under-test.ts";
import { formatKill } from "./overlap/inject-events.ts";
import { runEventRounds, type Interruption } from "./sentinel-events/event-rounds.ts";
import { readRunOptions, runTrials, type RunOptions, type Trial } from "./trial-results.ts";

/** Each fault receives the master's host and the other hosts. */
const FAULTS: Record<string, (host: string, others: string[]) => ReturnType<Interruption>> = {
  /** A shell waits on the host, because starting one would take longer than the step between two events. */
  async "stall-server"(host) {
    const id = `redis-${host}`;
    const script = `${formatKill("STOP", id)} && echo stopped && read -r _; ${formatKill("CONT", id)}`;
    const shell = spawnOnHost(host, ["sh", "-c", script]);
    const exited = once(shell, "exit");
    await Promise.race([once(shell.stdout, "data"), exited]);
    return async () => (shell.stdin.end("\n"), exited);
  },

  async "freeze-host"(host) {
    await controlHost("freeze", host);
    return () => controlHost("thaw", host);
  },

  /** The clients still reach the master. */
  async partition(host, others) {
    await Promise.all(others.map((other) => controlHost("cut", host, other)));
    return () => Promise.all(others.map((other) => controlHost("heal", host, other)));
  },
};

function createTrial([name, fault]: [string, (typeof FAULTS)[string]], { seed, server }: RunOptions): Trial {
  return {
    id: `${name} on hosts: WAIT for a majority [${server?.name ?? "packaged Redis"}, seed ${seed}]`,
    async run(context) {
      const { log, artifactDir } = context;
      const variant = { hostCount: 3, durability: "confirmed", persistence: "aof-always" } as const;
      const cluster = new HostsUnderTest(variant, server);
      const interrupt: Interruption = (master) => {
        const host = cluster.hosts[cluster.dataNodes.indexOf(master)]!;
        return fault(
          host,
          cluster.hosts.filter((other) => other !== host),
        );
      };
      try {
        await cluster.create();
        const checker = await Checker.create(cluster, context, createSeededRandom(seed));
        const replicas = cluster.confirmingReplicas;
        return await runEventRounds({ cluster, checker, interrupt, replicas, log });
      } finally {
        await cluster.saveFiles(artifactDir);
        await cluster.destroy();
      }
    },
  };
}

it.runIf(CAN_INJECT_FAULTS)(
  "keeps confirmed writes when a stall or a partition on hosts ends at any Sentinel event",
  async () => {
    const options = readRunOptions();
    const trials = Object.entries(FAULTS).map((fault) => createTrial(fault, options));
    // All trials share the hosts.
    expect(await runTrials(trials, { ...options, concurrency: 1 })).toEqual([]);
  },
);
