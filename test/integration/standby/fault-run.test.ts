import { execFileSync } from "node:child_process";
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { expect, it, onTestFailed, onTestFinished } from "vitest";
import type { PromotionResult } from "../../../src/features/standby/promote.ts";
import { STANDBY_PROGRESS_RECORD } from "../../../src/state/standby-records.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import { createSeededRandom, shuffle } from "../../support/seeded-random.ts";
import {
  callMaster,
  runAt,
  SourceSite,
  toAccess,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { getReceipt } from "../../workload/actions.ts";
import { requireMaster, withServer } from "../../workload/cluster-access.ts";
import { isAcknowledged, listWrongKeys, type Write } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";

const DURATION_MS = 1_000 * Number(process.env["TEST_STANDBY_SECONDS"] ?? 60);
const SEED = Number(process.env["TEST_STANDBY_SEED"] ?? 1);
const FAULTS_PER_COMPARISON = 7;
const WAIT_OPTIONS = { timeoutMs: 120_000, intervalMs: 250 };

/** The reported time is exact to the second, and comes from a replica of the source. */
const TIME_ERROR_MS = 1_000;

/** Adds what the workload lacks: a script, a stream with a consumer group, and a key that outlives its TTL. */
const SCRIPT = `
local n = redis.call('INCR', 'script:count')
if n == 1 then redis.call('XGROUP', 'CREATE', 'script:stream', 'group', '0', 'MKSTREAM') end
redis.call('XADD', 'script:stream', '*', 'n', n)
redis.call('XREADGROUP', 'GROUP', 'group', 'reader', 'STREAMS', 'script:stream', '>')
redis.call('SET', 'script:short', n, 'PX', 50)
redis.call('APPEND', 'script:short', '!')
redis.call('PERSIST', 'script:short')
return n`;

/** Repeats `step` in the background. Returns a function that stops it. */
function repeatUntilStopped(intervalMs: number, step: () => Promise<void>): () => Promise<void> {
  const state = { isStopped: false };
  const done = (async () => {
    // allow-sleep: paces a client
    for (; !state.isStopped; await delay(intervalMs)) await step();
  })();
  const stop = () => ((state.isStopped = true), done);
  onTestFinished(stop);
  return stop;
}

/** The two sites, the clients of the source, and the faults. */
class FaultRun {
  readonly clients: RecordingClients;
  readonly scriptCalls: { count: number; endedAt: number }[] = [];
  readonly timeline: string[] = [];
  readonly violations: string[] = [];
  readonly random = createSeededRandom(SEED);
  private readonly source: LiveCluster;
  private stopScript = async () => {};
  /** Changes when a fault of the standby's nodes begins or ends. It is odd during one. */
  private nodeFaultEdges = 0;

  constructor(
    private readonly site: SourceSite,
    private readonly standby: LiveCluster,
  ) {
    this.source = site.cluster;
    this.clients = new RecordingClients(toAccess(this.source));
    onTestFinished(() => this.clients.stop());
  }

  note(text: string): void {
    this.timeline.push(`${new Date().toISOString()} ${text}`);
    if (process.env["TEST_STANDBY_SECONDS"]) process.stderr.write(`${this.timeline.at(-1)}\n`);
  }

  startWrites(): void {
    const access = toAccess(this.source);
    const callScript = async () => {
      const count = await withServer(access, await requireMaster(access), (redis) => redis.eval(SCRIPT, 0));
      this.scriptCalls.push({ count: Number(count), endedAt: Date.now() });
    };
    this.clients.start();
    this.stopScript = repeatUntilStopped(250, () => callScript().catch(() => {}));
  }

  async stopWrites(): Promise<void> {
    await Promise.all([this.clients.stop(), this.stopScript()]);
  }

  /** Checks that no node is a master, and that one has the last fully replicated write before the reported time. */
  async checkStandby(): Promise<void> {
    const { standby, nodeFaultEdges } = this;
    const until = (await standby.runtime.store.read(STANDBY_PROGRESS_RECORD))?.completeUntil ?? 0;
    const write = this.clients.writes.findLast(
      ({ replicas, endedAt }) => replicas === 2 && endedAt < until - TIME_ERROR_MS,
    );
    if (write === undefined) return;
    const query = async (id: string) => {
      const role = await standby.call(id, "ROLE").catch(() => null);
      if (Array.isArray(role) && role[0] === "master") this.violations.push(`${id} is a master`);
      const isLoading = (error: unknown) => (String(error).includes("LOADING") ? 0 : null);
      return standby.call(id, "EXISTS", getReceipt(write)).catch(isLoading);
    };
    const replies = await Promise.all(standby.listDataNodeIds().map(query));
    const isUndisturbed = nodeFaultEdges === this.nodeFaultEdges && nodeFaultEdges % 2 === 0;
    if (!isUndisturbed || !replies.every((reply) => reply === 0)) return;
    const text = `complete up to ${new Date(until).toISOString()}, but no node has the write of ${new Date(write.endedAt).toISOString()}`;
    this.violations.push(text);
    this.note(text);
  }

  /** Waits, under writes and without any command, until the standby has reached the present. */
  async waitForPresent(): Promise<void> {
    await this.clients.waitForWrite(WAIT_OPTIONS.timeoutMs);
    const now = Date.now();
    const read = () => this.standby.runtime.store.read(STANDBY_PROGRESS_RECORD);
    await waitFor(
      "the standby to reach the present",
      async () => ((await read())?.completeUntil ?? 0) > now,
      {
        ...WAIT_OPTIONS,
        describeState: read,
      },
    );
  }

  listFaults(): [name: string, inject: () => Promise<unknown>][] {
    const { source, standby, site } = this;
    const pick = (cluster: LiveCluster) => shuffle(cluster.listDataNodeIds(), this.random)[0]!;
    const getFedNode = async () => (await waitForProgress(standby, "a report", () => true)).fedNode ?? "";
    const getArchivedNode = async () => (await site.listChains()).at(-1)!.node;
    return Object.entries({
      "source: kill the master": async () => source.kill(await source.getMaster()),
      "source: kill the archived node": async () => source.kill(await getArchivedNode()),
      "source: kill all data nodes": () => source.kill(...source.listDataNodeIds()),
      "source: kill the supervisor": () => this.interrupt(source, () => source.runtime.supervisor.kill()),
      "source: switchover": () => this.tryCommand(source, "switchover", "--yes"),
      "source: rolling restart": () => this.tryCommand(source, "restart", "--yes"),
      "source: down and up": () => this.interrupt(source, () => this.tryCommand(source, "down")),
      "source: rewrite the AOFs": () =>
        Promise.allSettled(source.listDataNodeIds().map((id) => source.call(id, "BGREWRITEAOF"))),
      "store: unavailable": async () => {
        renameSync(site.store, `${site.store}.away`);
        writeFileSync(site.store, "");
        await this.pause(15_000);
        rmSync(site.store);
        renameSync(`${site.store}.away`, site.store);
      },
      "standby: kill the fed node": () => this.disturbNodes(async () => standby.kill(await getFedNode())),
      "standby: kill any node": () => this.disturbNodes(() => standby.kill(pick(standby))),
      "standby: kill all nodes": () => this.disturbNodes(() => standby.kill(...standby.listDataNodeIds())),
      "standby: suspend a node": async () => {
        const id = pick(standby);
        await this.suspend((await standby.observe()).nodes.find(({ node }) => node === id)?.pid ?? null);
      },
      "standby: kill the feeder": async () => sendSignal(this.findFeeder(), "SIGKILL"),
      "standby: suspend the feeder": () => this.suspend(this.findFeeder()),
      "standby: kill the supervisor": () => this.interrupt(standby, () => standby.runtime.supervisor.kill()),
      "standby: down and up": () =>
        this.disturbNodes(() => this.interrupt(standby, () => runAt(standby, "down"))),
    });
  }

  pause(maxMs: number): Promise<void> {
    return delay(this.random() * maxMs); // allow-sleep: the random duration of a fault, or the time between two
  }

  /** Runs a command that an earlier fault may cause to fail. */
  private async tryCommand({ dir }: LiveCluster, ...args: string[]): Promise<void> {
    const { code, err } = await runVedetteAsync(dir, ...args);
    if (code !== 0) this.note(`  ${args[0]} failed: ${err.trim().split("\n").slice(-2).join(" ")}`);
  }

  private async interrupt(cluster: LiveCluster, stop: () => Promise<unknown>): Promise<void> {
    await stop();
    await this.pause(5_000);
    await this.tryCommand(cluster, "up");
  }

  private async disturbNodes(inject: () => Promise<unknown>): Promise<void> {
    const { standby } = this;
    const ping = () => Promise.all(standby.listDataNodeIds().map((id) => standby.call(id, "DBSIZE")));
    this.nodeFaultEdges += 1;
    await inject();
    await waitFor("the standby's nodes to restart", () => ping().catch(() => null), WAIT_OPTIONS);
    this.nodeFaultEdges += 1;
  }

  private async suspend(pid: number | null): Promise<void> {
    sendSignal(pid, "SIGSTOP");
    await this.pause(12_000);
    sendSignal(pid, "SIGCONT");
  }

  private findFeeder(): number | null {
    const processes = execFileSync("ps", ["-eww", "-o", "pid=,args="], { encoding: "utf8" }).split("\n");
    const line = processes.find((each) => each.includes(this.standby.dir) && each.includes("feed-standby"));
    return line === undefined ? null : Number.parseInt(line);
  }
}

function sendSignal(pid: number | null, signal: NodeJS.Signals): void {
  try {
    if (pid !== null) process.kill(pid, signal);
  } catch {
    // The process has exited.
  }
}

it(
  "promotes the data of the workload's model at the reported time, after random faults at both sites",
  async () => {
    const site = await SourceSite.start({ config: ", auto-aof-rewrite-min-size: 1mb" });
    const [source, standby] = [site.cluster, await site.startStandby()];
    const [from, to] = [toAccess(source), toAccess(standby)];
    const run = new FaultRun(site, standby);
    onTestFailed(() => console.error(`seed ${SEED}\n${run.timeline.join("\n")}`));
    await run.clients.fillServer(await requireMaster(from));
    run.startWrites();
    const stopChecks = repeatUntilStopped(200, () => run.checkStandby());

    const endsAt = Date.now() + DURATION_MS;
    let faultCount = 0;
    for (let faults = run.listFaults().slice(0, 0); Date.now() < endsAt; await run.pause(4_000)) {
      if (faults.length === 0) faults = shuffle(run.listFaults(), run.random);
      const [name, inject] = faults.pop()!;
      run.note(name);
      await inject();
      if (++faultCount % FAULTS_PER_COMPARISON !== 0) continue;
      // A reload would hide wrong data from the final comparison.
      run.note("compare the sites");
      await run.waitForPresent();
      await run.stopWrites();
      await waitForSameData(source, standby);
      run.startWrites();
    }

    // The model cannot know which writes the source has lost in its own failovers, so its last master says that.
    await source.waitForConvergence(WAIT_OPTIONS.timeoutMs);
    const kept = await readData(from, await requireMaster(from));
    await run.waitForPresent();
    await run.pause(3_000);
    const lostAt = Date.now();
    await source.runtime.supervisor.kill();
    await source.killAll();
    await Promise.all([run.stopWrites(), stopChecks()]);
    const origin = await standby.runtime.stateDirectory.getOrigin();
    expect(readdirSync(site.store).join()).not.toContain(origin?.id.slice(0, 8));

    const promote = async () => {
      const result = await runVedetteAsync(standby.dir, "promote", "--yes", "--json");
      return !(result.out + result.err).includes("is still archiving") && result;
    };
    const { code, out, err } = await waitFor("the archive to fall silent", promote, WAIT_OPTIONS);
    expect(code, out + err).toBe(0);
    const result: PromotionResult = JSON.parse(out);
    const [until, lastWriteAt] = [Date.parse(result.completeUntil!), Date.parse(result.lastWriteAt!)];
    const { writes } = run.clients;
    run.note(
      `${faultCount} faults, ${writes.length} writes; complete up to ${lostAt - until} ms before the loss`,
    );
    expect(until).toBeGreaterThan(kept.readUntil);
    expect(run.violations).toEqual([]);

    const data = await readData(to, await requireMaster(to));
    const listAllowedReceipts = (write: Write): (string | undefined)[] => {
      if (write.outcome === "rejected" || write.sentAt >= lastWriteAt + 2 * TIME_ERROR_MS) return [undefined];
      if (kept.values.has(getReceipt(write))) return ["1"];
      if (!isAcknowledged(write) || write.endedAt >= until - TIME_ERROR_MS) return [undefined, "1"];
      return write.endedAt < kept.readFrom ? [undefined] : ["1"];
    };
    const isWrong = (write: Write) =>
      !listAllowedReceipts(write).includes(data.values.get(getReceipt(write)));
    expect(writes.filter(isWrong)).toEqual([]);
    expect(listWrongKeys(writes, data)).toEqual([]);

    const count = Number(await callMaster(standby, "GET", "script:count"));
    const required = run.scriptCalls.findLast(({ endedAt }) => endedAt < until - TIME_ERROR_MS);
    expect(count).toBeGreaterThanOrEqual(required!.count);
    expect(await callMaster(standby, "GET", "script:short")).toBe(`${count}!`);
    expect(await callMaster(standby, "XLEN", "script:stream")).toBe(count);
    expect(await callMaster(standby, "XPENDING", "script:stream", "group")).toHaveProperty("0", count);
    await waitForSameData(standby, standby);
  },
  DURATION_MS + 600_000,
);
