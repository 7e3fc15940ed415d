import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { cutPower, fillDisk, killDataNode, partition } from "../support/host-faults.ts";
import { HostWriters } from "../support/host-writers.ts";
import { HostsCluster } from "../support/hosts-cluster.ts";
import { createSeededRandom } from "../support/seeded-random.ts";
import { CAN_INJECT_FAULTS, controlHost } from "../support/test-hosts.ts";

const ROUNDS = Number(process.env["SOAK_ROUNDS"] ?? 10);
const SEED = Number(process.env["SOAK_SEED"] ?? randomInt(2 ** 31));

/** The longest fault, in ms. Some faults end before the default `downAfter` of 5 s, and some during the failover. */
const MAX_FAULT_MS = 8_000;

interface Round {
  cluster: HostsCluster;
  /** All hosts in random order. A fault of one host uses the first, which is the master's in two of three rounds. */
  hosts: [string, string, string];
  /** Waits for the fault's random duration. */
  wait: () => Promise<void>;
}

/** Each fault, and how often it is selected relative to the others. */
const FAULTS: [name: string, weight: number, inject: (round: Round) => Promise<unknown>][] = [
  ["reboot", 4, ({ hosts }) => controlHost("reboot", hosts[0])],
  ["short power cut", 3, ({ hosts }) => cutPower([hosts[0]])],
  ["power cut", 3, ({ hosts, wait }) => cutPower([hosts[0]], wait)],
  ["partition", 4, ({ hosts, wait }) => partition([hosts[0]], wait)],
  ["one-sided partition", 3, ({ hosts, wait }) => partition(hosts.slice(0, 2), wait)],
  ["power cut of all hosts", 2, ({ hosts }) => cutPower(hosts)],
  ["reboot of all hosts", 1, ({ hosts }) => Promise.all(hosts.map((host) => controlHost("reboot", host)))],
  ["full disk", 1, ({ hosts, wait }) => fillDisk(hosts[0], wait)],
  ["crash of the data node", 2, ({ cluster, hosts }) => killDataNode(cluster, hosts[0])],
];

/** Returns a round's fault, hosts and duration. Uses the same number of random values in every round. */
function selectRound(random: () => number, hosts: readonly string[], masterHost: string) {
  const weighted = FAULTS.flatMap((fault) => Array.from({ length: fault[1] }, () => fault));
  const [name, , inject] = weighted[Math.floor(random() * weighted.length)]!;
  const [first, second] = hosts.filter((host) => host !== masterHost) as [string, string];
  const order = random() < 0.5 ? [first, second] : [second, first];
  const masterIndex = [0, 0, 0, 0, 1, 2][Math.floor(random() * 6)]!;
  const shuffled = order.toSpliced(masterIndex, 0, masterHost) as Round["hosts"];
  return { name, inject, hosts: shuffled, durationMs: Math.round(random() * MAX_FAULT_MS) };
}

/** Prints at once. Vitest would group `console.log` calls under a header each. */
function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

describe.runIf(CAN_INJECT_FAULTS)("random host faults", () => {
  const cluster = new HostsCluster();

  beforeAll(() => cluster.create("durability: confirmed"));
  afterAll(() => cluster.destroy());

  it(
    `loses no confirmed write and needs no repair in ${ROUNDS} faults (SOAK_SEED=${SEED})`,
    { timeout: 0 },
    async () => {
      const random = createSeededRandom(SEED);
      const writers = await HostWriters.start(cluster);
      onTestFinished(() => writers.stop());
      const startedAt = performance.now();
      const formatSecondsSince = (time: number) => `${((performance.now() - time) / 1000).toFixed(1)} s`;
      let lostCount = 0;
      printLine(`SOAK_SEED=${SEED}`);
      for (let round = 1; round <= ROUNDS; round++) {
        const [roundStartedAt, earlierReports] = [performance.now(), cluster.lostWrites.length];
        const masterHost = await cluster.getMasterHost();
        const { name, inject, hosts, durationMs } = selectRound(random, cluster.hosts, masterHost);
        const order = hosts.map((host) => (host === masterHost ? `${host} (master)` : host)).join(", ");
        process.stdout.write(`${round}/${ROUNDS} ${name} [${order}]: `);

        await inject({ cluster, hosts, wait: () => delay(durationMs) });
        await writers.waitForWrites();
        await cluster.waitUntilHealthy();

        const { lost, confirmedLost } = await writers.verify(cluster);
        const newlyLost = lost.length - lostCount;
        lostCount = lost.length;
        printLine(
          `${formatSecondsSince(roundStartedAt)}, ${newlyLost} writes lost, ${confirmedLost.length} of them confirmed`,
        );
        expect(confirmedLost).toEqual([]);
        const isReported = await cluster.hasReportedLostWrites(newlyLost, earlierReports);
        expect(isReported, `${newlyLost} lost writes are reported`).toBe(true);
      }
      const confirmedCount = writers.writes.filter(({ confirmed }) => confirmed).length;
      printLine(
        `${ROUNDS} faults in ${formatSecondsSince(startedAt)}: ${confirmedCount} confirmed writes, none lost; ${lostCount} unconfirmed writes lost and reported`,
      );
    },
  );
});
