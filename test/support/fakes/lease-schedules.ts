import { join } from "node:path";
import { expect } from "vitest";
import { createSeededRandom, shuffle } from "../seeded-random.ts";
import { SimulatedHosts, type SimulatedHost, type SimulatedProcess } from "./simulated-hosts.ts";
import { VedetteError } from "../../../src/base/errors.ts";
import { readText } from "../../../src/state/state-files.ts";
import { HostsLease } from "../../../src/runtimes/hosts/hosts-lease.ts";

// Random schedules of operations, repairs and faults against the real lease, agent locks and cluster state. Each write
// appends an entry to one record, so the record shows whether a write was lost or replaced.

const RECORD = "log.json";
const FAULT_PERIOD_MS = 60_000;

/** A process that has acquired the lease. */
interface Holder {
  name: string;
  process: SimulatedProcess;
  lease: HostsLease;
  hostNames: string[];
  isWaiting: boolean;
}

class Schedule {
  readonly violations: string[] = [];
  readonly counts = { operations: 0, repairs: 0, writes: 0, calls: 0, stops: 0, wipes: 0, exclusions: 0 };
  private readonly random: () => number;
  private readonly network: SimulatedHosts;
  private readonly holders: Holder[] = [];
  /** The record as of the acknowledged write with the highest revision. */
  private acknowledged = "";
  private lastToken = 0;
  private readonly wipedAt = new Map<string, number>();
  private processCount = 0;

  constructor(private readonly seed: number) {
    this.random = createSeededRandom(seed);
    this.network = new SimulatedHosts(seed % 4 === 0 ? 5 : 3, this.random, (agent) =>
      this.createControl(agent),
    );
  }

  async run(): Promise<void> {
    const { network } = this;
    try {
      await this.completeOperation();
      for (let count = 0; count < 14; count += 1)
        network.schedule(this.random() * FAULT_PERIOD_MS, null, () => this.startHolder());
      for (let count = this.random() * 10; count > 0; count -= 1)
        network.schedule(this.random() * FAULT_PERIOD_MS, null, () => this.injectFault());
      await network.advance(FAULT_PERIOD_MS + 20_000);
      await this.completeOperation();
    } finally {
      network.close();
    }
  }

  /** Runs operations on all hosts until one has written. Once the faults have ended, the hosts must allow that. */
  private async completeOperation(): Promise<void> {
    const { writes } = this.counts;
    for (let attempt = 0; attempt < 30 && this.counts.writes === writes; attempt += 1) {
      this.startHolder({ isRepair: false, excluded: [] });
      await this.network.advance(5_000);
    }
    this.check(this.counts.writes > writes, "no operation succeeds without faults");
  }

  private pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)] as T;
  }

  private check(isTrue: boolean, violation: string): void {
    if (!isTrue)
      this.violations.push(`seed ${this.seed} at ${Math.round(this.network.now)} ms: ${violation}`);
  }

  private injectFault(): void {
    const { network } = this;
    const [host, other] = shuffle(network.hosts, this.random) as [SimulatedHost, SimulatedHost];
    const durationMs = this.random() * this.pick([500, 20_000]);
    const pickProcess = () =>
      this.holders.findLast(({ process }) => process.isAlive)?.process ?? host.agent?.process;
    const pause = (process?: SimulatedProcess) =>
      process && (process.pausedUntil = Math.max(process.pausedUntil, network.now + durationMs));
    const cut = (links: string[]) => {
      for (const link of links) network.cutLinks.add(link);
      network.schedule(durationMs, null, () => links.forEach((link) => network.cutLinks.delete(link)));
    };
    const listLinks = (peers: SimulatedHost[]) =>
      peers
        .filter((each) => each !== host)
        .flatMap(({ name }) => [`${host.name} ${name}`, `${name} ${host.name}`]);
    this.pick([
      () => cut(listLinks(network.hosts)),
      () => cut(listLinks([other])),
      () => cut([`${host.name} ${other.name}`]),
      () => pause(pickProcess()),
      () => pause(host.agent?.process),
      () => network.killAgent(host),
      () => network.cutPower(host),
      () => (host.wallClockOffsetMs += Math.round((this.random() - 0.5) * 7_200_000)),
      () => {
        const holder = this.holders.at(-1);
        if (holder !== undefined) holder.process.isAlive = false;
      },
      () => {
        if (!network.tryWipe(host)) return;
        this.wipedAt.set(host.name, network.now);
        this.counts.wipes += 1;
      },
    ])();
    network.schedule(durationMs, null, () => network.startAgent(host));
  }

  private startHolder(given?: { isRepair: boolean; excluded: string[] }): void {
    const { network } = this;
    const [host, ...others] = shuffle(network.hosts, this.random) as [SimulatedHost, ...SimulatedHost[]];
    // A host without an agent may be off, and then runs nothing.
    if (host.agent === null) return;
    const excludedCount = Math.floor(this.random() * (others.length / 2 + 1));
    const { isRepair, excluded } = given ?? {
      isRepair: this.random() < 0.3,
      excluded: others.slice(0, excludedCount).map(({ name }) => name),
    };
    const process = network.startProcess(host);
    const name = `${isRepair ? "repair" : "operation"} ${(this.processCount += 1)} on ${host.name}`;
    const work = () =>
      this.runHolder(process, name, isRepair, isRepair ? [] : excluded)
        .catch((error: unknown) => this.check(error instanceof VedetteError, `${name}: ${String(error)}`))
        .finally(() => (process.isAlive = false));
    network.schedule(0, process, () => void work());
  }

  private async runHolder(process: SimulatedProcess, name: string, isRepair: boolean, excluded: string[]) {
    const [group, clock] = [this.network.openGroup(process, excluded), this.network.getClock(process)];
    const onLost = () => {
      this.counts.stops += 1;
      process.isAlive = false;
    };
    for (let attempt = 0; attempt < 6; attempt += 1) {
      const { acknowledged, lastToken } = this;
      const request = { name, kind: isRepair ? "repair" : "change" } as const;
      const lease = await HostsLease.tryAcquire({ group, clock, onLost }, request);
      if (!(lease instanceof HostsLease)) {
        await clock.sleep(this.random() * 3_000);
        continue;
      }
      if (!process.isAlive) return;
      const hosts = isRepair ? [group.local] : group.members;
      const hostNames = hosts.map((host) => host.name);
      const holder = { name, process, lease, hostNames, isWaiting: false };
      this.holders.push(holder);
      this.counts[isRepair ? "repairs" : "operations"] += 1;
      this.counts.exclusions += Number(excluded.length > 0);
      if (!isRepair) {
        this.check(lease.token > lastToken, `${name} got the token ${lease.token} after ${lastToken}`);
        this.lastToken = Math.max(this.lastToken, lease.token);
        const read = this.readRecord(holder);
        this.check(
          read.startsWith(acknowledged),
          `${name} read "${read}" after "${acknowledged}" was acknowledged`,
        );
      }
      try {
        for (let step = 0, count = 1 + this.random() * 4; step < count && process.isAlive; step += 1) {
          this.checkExclusive(holder);
          const draw = this.random();
          if (!isRepair && (step === 0 || draw < 0.3)) await this.append(holder, step);
          else if (draw < 0.6) await this.pick(hosts).api.control.start(name);
          else if (isRepair || draw < 0.8) await clock.sleep(this.random() * this.pick([1_000, 15_000]));
          else {
            holder.isWaiting = true;
            await lease.whileWaiting(() => clock.sleep(this.random() * 4_000));
            holder.isWaiting = false;
          }
        }
      } finally {
        this.holders.splice(this.holders.indexOf(holder), 1);
        if (process.isAlive) await lease.release();
      }
      return;
    }
  }

  private readRecord({ process }: Holder): string {
    return readText(join(process.host.paths.root, RECORD)) ?? "";
  }

  private async append(holder: Holder, step: number): Promise<void> {
    const content = `${this.readRecord(holder)}${holder.lease.token}.${step} `;
    await holder.lease.writeFiles({ [RECORD]: content });
    this.counts.writes += 1;
    // The reply may have been delayed until after a successor's write.
    const [shorter = "", longer = ""] = [content, this.acknowledged].toSorted((a, b) => a.length - b.length);
    this.check(
      longer.startsWith(shorter),
      `${holder.name} replaced "${this.acknowledged}" with "${content}"`,
    );
    this.acknowledged = longer;
  }

  /** Stands for a command to Redis, which no agent can reject. No other holder may be able to send one now. */
  private checkExclusive(holder: Holder): void {
    const { now } = this.network;
    // A process that was paused cannot know that before its next heartbeat.
    const canAct = ({ process, isWaiting }: Holder) =>
      process.isAlive && !isWaiting && process.pausedUntil + 1_100 < now;
    for (const other of this.holders.filter((each) => each !== holder && canAct(each) && canAct(holder))) {
      const areOperations = holder.lease.kind !== "repair" && other.lease.kind !== "repair";
      // A wiped host has forgotten its lock, so its supervisor acts before the operation has noticed that.
      const isShared = (name: string) =>
        other.hostNames.includes(name) && now - (this.wipedAt.get(name) ?? -Infinity) > 11_000;
      this.check(
        !areOperations && !holder.hostNames.some(isShared),
        `${holder.name} acts next to ${other.name}`,
      );
    }
  }

  /** Creates an agent's `control.start`, which takes a while, and checks that no other holder's call overlaps it. */
  private createControl(agent: SimulatedProcess): object {
    const running: string[] = [];
    const start = async (caller: string) => {
      this.counts.calls += 1;
      const holder = this.holders.find(({ name }) => name === caller);
      const successor = this.holders.find(
        ({ hostNames, lease }) =>
          hostNames.includes(agent.host.name) && lease.token > (holder?.lease.token || Infinity),
      );
      this.check(
        successor === undefined,
        `${caller} changes host ${agent.host.name} after ${successor?.name}`,
      );
      this.check(
        running.every((each) => each === caller),
        `the calls of ${caller} and ${running[0]} overlap`,
      );
      running.push(caller);
      await this.network.getClock(agent).sleep(this.random() * this.pick([100, 8_000]));
      running.splice(running.indexOf(caller), 1);
    };
    return { control: { start } };
  }
}

/** Runs `count` schedules with consecutive seeds, and asserts that none breaks a rule. */
export async function expectSafeSchedules(firstSeed: number, count: number): Promise<void> {
  const totals: Record<string, number> = {};
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const schedule = new Schedule(seed);
    await schedule.run();
    expect(schedule.violations).toEqual([]);
    for (const [name, value] of Object.entries(schedule.counts)) totals[name] = (totals[name] ?? 0) + value;
  }
  // Schedules in which nothing happens would be safe too.
  for (const [name, total] of Object.entries(totals)) expect(total, name).toBeGreaterThan(count / 10);
}
