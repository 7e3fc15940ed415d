// Compares everything that Vedette says about writes with the experience of an independent client.
import { execFileSync } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import type { Page } from "playwright-core";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { findScenarioSkipReason } from "../../../src/features/drills/drill-scenario.ts";
import { DRILL_SCENARIOS } from "../../../src/features/drills/drill-scenarios.ts";
import type { TimeSpan } from "../../../src/features/history/time-periods.ts";
import { mountSmallTmpfs } from "../../../src/runtimes/local/temporary-cluster.ts";
import { openBrowser } from "../../support/pages/browser.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { runDrillScenario } from "../../support/fixtures/drill-helpers.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import {
  findDisagreements,
  listInterruptions,
  TOLERANCE_MS,
  type WriteClaim,
} from "../../support/load/write-claims.ts";
import {
  readBanner,
  readCliJson,
  readHttpProbes,
  readStatus,
  sampleUntil,
  startIndependentClient,
  toRecordedClaims,
  type RecordedAvailability,
  type WriteAnswer,
} from "../../support/load/write-sources.ts";

/** Long enough that a source which misses the fault, or reacts to it wrongly, exceeds the tolerance. */
const FAULT_DURATION_MS = 3 * TOLERANCE_MS;
const WAIT_OPTIONS = { timeoutMs: 60_000, intervalMs: 500 };

const getFixture = useSharedFixture(
  async () => {
    const yaml = `security: { auth: off }\nconsole: { port: ${await reserveTestPorts(1)} }\n`;
    const cluster = await LiveCluster.create(MEDIUM_DOWN_AFTER_YAML + yaml);
    const mounts = cluster.topology.redis.nodes
      .map(({ dataDir }) => dataDir)
      .filter((dir) => mountSmallTmpfs(dir, 64));
    return { cluster, mounts };
  },
  async ({ cluster, mounts }) => {
    for (const dir of mounts) execFileSync("umount", ["--lazy", dir]);
    await cluster.destroy();
  },
);
const getBrowser = useSharedFixture(openBrowser, (browser) => browser.close());
let cluster: LiveCluster;
let page: Page | undefined;

beforeEach(async () => {
  ({ cluster } = getFixture());
  await cluster.up({ supervisor: true });
  await cluster.speedUpSentinels();
  await cluster.waitForConvergence();
  if (page === undefined || page.isClosed()) {
    page = await getBrowser().newPage();
    await page.goto(getConsoleUrl());
  }
  await waitFor("every source to report working writes", isEverySourceOk, WAIT_OPTIONS);
});

const getConsoleUrl = () => `http://127.0.0.1:${cluster.topology.console?.port}`;

function listLiveSources(): Record<string, () => Promise<WriteAnswer>> {
  const primaryUrls = cluster.listDataNodeIds().map((id) => `${getConsoleUrl()}/primary/${id}`);
  return {
    status: () => readStatus(cluster),
    "/readiness": () => readHttpProbes([`${getConsoleUrl()}/readiness`]),
    "/primary": () => readHttpProbes(primaryUrls),
    console: () => readBanner(page!),
  };
}

async function isEverySourceOk(): Promise<boolean> {
  const answers = await Promise.all(Object.values(listLiveSources()).map((read) => read()));
  return answers.every(({ state }) => state === "ok");
}

/** Waits until the history reaches `toMs`, and returns its availability since `fromMs`. */
function waitForHistory({ fromMs, toMs }: TimeSpan): Promise<RecordedAvailability> {
  const args = ["history", "--since", new Date(fromMs).toISOString()];
  const read = async () => {
    const { availability } = await readCliJson<{ availability: RecordedAvailability }>(cluster, ...args);
    return Date.parse(availability.until) >= toMs && availability;
  };
  return waitFor("the history to reach the end of the scenario", read, WAIT_OPTIONS);
}

/**
 * Runs a scenario while the client writes and every live source is sampled, and asserts that all sources agree
 * with the client.
 * @param runScenario returns the times in which the master rejects Vedette's password, if there are any
 * @returns the availability that the history has for the scenario
 */
async function expectTruthfulReports(runScenario: () => Promise<TimeSpan[] | void>) {
  const attempts = startIndependentClient(cluster);
  const waitForWrite = (after: number) =>
    waitFor(
      "the client to write",
      async () => attempts.find(({ ok, fromMs }) => ok && fromMs >= after),
      WAIT_OPTIONS,
    );
  const { fromMs } = await waitForWrite(0);

  const sampling = new AbortController();
  onTestFinished(() => sampling.abort());
  const liveClaims = Object.entries(listLiveSources()).map(async ([source, read]) => ({
    source,
    claims: await sampleUntil(sampling.signal, read),
  }));
  const supervisorSamples = sampleUntil(sampling.signal, () => cluster.runtime.supervisor.getStatus());
  const lockouts = (await runScenario()) ?? [];
  // Keep sampling for long enough to notice a source that reports the recovery late.
  const recoveredAt = (await waitForWrite(Date.now())).toMs;
  const span = { fromMs, toMs: (await waitForWrite(recoveredAt + 1.5 * TOLERANCE_MS)).toMs };
  sampling.abort();

  const history = await waitForHistory(span);
  const report = await readCliJson<RecordedAvailability>(cluster, "report");
  // The supervisor stopped and started at some time between two samples.
  const withoutSupervisor = (await supervisorSamples).flatMap((sample, index, all) =>
    sample.running
      ? []
      : { fromMs: (all[index - 1] ?? sample).fromMs, toMs: (all[index + 1] ?? sample).toMs },
  );
  const sources: { source: string; claims: WriteClaim[]; blindSpans: TimeSpan[] }[] = [
    ...(await Promise.all(liveClaims)).map((live) => ({ ...live, blindSpans: lockouts })),
    ...Object.entries({ history, report }).map(([source, record]) => ({
      source,
      claims: toRecordedClaims(record, span),
      blindSpans: withoutSupervisor,
    })),
  ];

  const last = await waitForWrite(Date.now());
  const interruptions = listInterruptions(
    attempts.filter((each) => each.fromMs >= fromMs && each.fromMs <= last.fromMs),
  );
  const toSeconds = (key: string, value: unknown) =>
    key.endsWith("Ms") && typeof value === "number" ? (value - fromMs) / 1_000 : value;
  for (const { source, claims, blindSpans } of sources) {
    const changes = claims.filter(({ state }, index) => state !== claims[index - 1]?.state);
    const disagreements = findDisagreements(interruptions, claims, blindSpans);
    const evidence = { first: disagreements[0], client: interruptions, [source]: changes };
    const message = `${source} (times in seconds): ${JSON.stringify(evidence, toSeconds)}`;
    expect.soft([...new Set(disagreements.map(({ kind }) => kind))], message).toEqual([]);
    expect.soft(claims.at(-1)?.state, message).toBe("ok");
  }
  return history;
}

// Local processes cannot be disconnected from the network.
const LOCAL_SCENARIOS = DRILL_SCENARIOS.filter(({ requirements }) => !requirements.includes("network"));

it.for(LOCAL_SCENARIOS)("agrees with the client during the $id drill", async (scenario, { skip }) => {
  const hasSmallDisk = getFixture().mounts.length > 0;
  const environment = { hasSupervisor: true, hasSmallDisk, isDisposable: true };
  const skipReason = findScenarioSkipReason(scenario, cluster.topology, environment);
  skip(skipReason !== null, skipReason ?? "");
  await expectTruthfulReports(async () => {
    const eventTimes: Record<string, number> = {};
    await runDrillScenario(cluster, scenario.id, 0, ({ kind }) => (eventTimes[kind] ??= Date.now()));
    // The simulated partition changes the master's password.
    const { fault = 0, heal = 0 } = eventTimes;
    return scenario.steps.some((step) => step.do === "isolate-master") ? [{ fromMs: fault, toMs: heal }] : [];
  });
});

it("reports no outage, but a loss of failover protection, while two Sentinels are frozen", async () => {
  const { control } = cluster.runtime;
  const frozen = cluster.listSentinelIds().slice(0, 2);
  const history = await expectTruthfulReports(async () => {
    const fromMs = Date.now();
    for (const id of frozen) await control.injectFault(id, "hang");
    const isRecorded = async () => (await waitForHistory({ fromMs, toMs: fromMs })).withoutFailoverMs > 0;
    await waitFor("the loss of protection", isRecorded, WAIT_OPTIONS);
    for (const id of frozen) await control.injectFault(id, "continue");
  });
  expect(history.withoutDiscoveryMs).toBe(0);
});

it("reports an outage with its cause while the master's memory is full", async () => {
  const master = await cluster.getMaster();
  const { gaps } = await expectTruthfulReports(async () => {
    await cluster.call(master, "CONFIG", "SET", "maxmemory-policy", "noeviction");
    await cluster.call(master, "SETRANGE", "filler", "20000000", "x");
    await cluster.call(master, "CONFIG", "SET", "maxmemory", "10mb");
    await delay(FAULT_DURATION_MS); // allow-sleep: the duration of the fault
    await cluster.call(master, "DEL", "filler");
    await cluster.call(master, "CONFIG", "SET", "maxmemory", "0");
  });
  expect(gaps).toContainEqual(expect.objectContaining({ node: master, cause: "maxmemory" }));
});

it("reports the downtime of a restore, and none for the backup", async () => {
  let id = "";
  const { gaps } = await expectTruthfulReports(async () => {
    ({ id } = JSON.parse((await runVedetteAsync(cluster.dir, "backup", "--json")).out) as { id: string });
    const restore = await runVedetteAsync(cluster.dir, "restore", id, "--yes");
    expect(restore.code, restore.err).toBe(0);
  });
  expect(gaps.map(({ reason }) => reason)).toContainEqual(expect.stringContaining(`restore of ${id}`));
});
