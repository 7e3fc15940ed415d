import { expect, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import type { IncidentJson } from "../../../src/cluster/incident.ts";
import { getReceipt } from "../../workload/actions.ts";
import type { WorkloadShape } from "../../workload/application.ts";
import { findMaster, withServer, type ClusterAccess } from "../../workload/cluster-access.ts";
import { isAcknowledged, listWrongKeys } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import type { CliResult } from "../cli.ts";
import { waitFor } from "../wait-timeout.ts";

/** The settings of the month's cluster, apart from `redis` and `monitoring`. Database 1 is a cache. */
export const MONTH_YAML = `security: on
profile: store
backup: { pointInTime: true, cacheDatabases: [1] }
`;

/**
 * The value of `redis.config`. The workload fills about two thirds of this memory. Each write also leaves a receipt, which is a
 * real leak, so the rest must last for longer than the memory forecast reaches.
 */
export const MONTH_REDIS_CONFIG = "{ maxmemory: 96mb, repl-backlog-size: 1mb }";
const WORKLOAD: WorkloadShape = {
  fillBytes: 42 * 1024 * 1024,
  bytesPerSecond: 32 * 1024,
  clients: 4,
  cacheFlushMs: null,
};

/** Longer than the `for` of the alerts about findings, so that a page that is still pending would arrive. */
const FINAL_WATCH_MS = 150_000;
const SCREEN_LINES = 24;

/** What differs between the runtimes. Each event returns when it is over, but the cluster may still be recovering. */
export interface MonthCluster {
  access: ClusterAccess;
  run(...args: string[]): Promise<CliResult>;
  /** The bodies of the webhook's notifications. */
  notifications: readonly string[];
  /** Runs planned work with further checks. */
  watchWork?(work: () => Promise<unknown>): Promise<void>;
  /** Restarts the machines, as after an update of the operating system. */
  patch(): Promise<void>;
  /** Sends SIGKILL to the server of a data node. */
  kill(node: string): Promise<void>;
  /** Makes a failover lose writes, and returns when the old master can rejoin. */
  loseWrites(): Promise<void>;
}

interface Status {
  master: { node: string } | null;
  findings: { code: string; severity: string; message: string }[];
  incidents: IncidentJson[];
}

/**
 * Runs the events of an ordinary month, and checks everything that the operator is told. The workload runs through all
 * planned work. It pauses for the crashes, which could otherwise lose a write.
 */
export async function liveOrdinaryMonth(cluster: MonthCluster): Promise<void> {
  const vedette = async (...args: string[]) => {
    const { code, out, err } = await cluster.run(...args);
    expect(code, `vedette ${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  const readJson = async <T>(...args: string[]) => JSON.parse(await vedette(...args, "--json")) as T;
  const clients = new RecordingClients(cluster.access, WORKLOAD);
  onTestFinished(() => clients.stop());
  const waitForMaster = () =>
    waitFor("a master", () => findMaster(cluster.access), { timeoutMs: 60_000, intervalMs: 500 });
  const listPages = () => [
    ...new Set(cluster.notifications.flatMap(listFiringAlerts).map(({ alertname }) => alertname)),
  ];
  const waitForAnswers = async () => {
    await vedette("health", "--wait", "2m");
    const isAnswered = async () => !(await cluster.run("lost-writes")).out.includes("not been checked");
    await waitFor("every failover is checked", isAnswered, { timeoutMs: 120_000, intervalMs: 1_000 });
  };
  const listArchiveSpans = async () => {
    const now = Date.now();
    const readSpans = async () => {
      await cluster.run("backup", "archive");
      const { spans } = (await readJson<{ archive: { spans: { until: string }[] } }>("backup", "list"))
        .archive;
      return Date.parse(spans.at(-1)?.until ?? "") >= now ? spans : null;
    };
    return waitFor("the archive reaches the present", readSpans, { timeoutMs: 120_000, intervalMs: 2_000 });
  };
  const expectNothingLeft = async (event: string) => {
    await waitForAnswers();
    const { findings, incidents } = await readJson<Status>("status");
    const problems = findings.filter(({ severity }) => severity !== "info");
    const left = { problems, incidents, pages: listPages() };
    expect(left, `after ${event}`).toEqual({ problems: [], incidents: [], pages: [] });
  };
  const doPlannedWork = async (event: string, work: () => Promise<unknown>) => {
    await work();
    await expectNothingLeft(event);
    const spans = await listArchiveSpans();
    expect(spans, `the archive after ${event}: ${JSON.stringify(spans)}`).toHaveLength(1);
  };
  const doWatchedWork = (...args: string[]) => {
    const work = () => vedette(...args);
    return doPlannedWork(args.join(" "), () => cluster.watchWork?.(work) ?? work());
  };
  const expectModelData = async () => {
    const data = await readData(cluster.access, await waitForMaster());
    const { writes } = clients;
    const receipts = writes.filter(isAcknowledged).map(getReceipt);
    expect(
      receipts.filter((key) => data.values.get(key) !== "1"),
      "lost or repeated writes",
    ).toEqual([]);
    expect(listWrongKeys(writes, data)).toEqual([]);
  };

  await clients.fillServer(await waitForMaster());
  const memory = await withServer(cluster.access, await waitForMaster(), (redis) => redis.info("memory"));
  const readBytes = (field: string) => Number(new RegExp(`^${field}:(\\d+)`, "m").exec(memory)?.[1]);
  expect(readBytes("used_memory") / readBytes("maxmemory"), "the fill level").toBeGreaterThan(0.6);
  clients.start();
  await doPlannedWork("the first backup", () => vedette("backup"));
  const standingFindings = (await readJson<Status>("status")).findings.map(({ code }) => code);
  await doWatchedWork("switchover", "--yes");
  await doWatchedWork("restart", "--yes");
  await doPlannedWork("a cache flush", async () =>
    clients.send(await waitForMaster(), [{ kind: "flush-cache", isMistake: false }]),
  );
  await doWatchedWork("certs", "renew");
  await doPlannedWork("patching", () => cluster.patch());
  await clients.waitForWrite();
  await clients.stop();
  await expectModelData();

  const crashed = (await readJson<Status>("status")).master?.node ?? "";
  await cluster.kill(crashed);
  const isReplaced = async () => {
    const { master } = JSON.parse((await cluster.run("status", "--json")).out || "{}") as Partial<Status>;
    return ![undefined, crashed].includes(master?.node);
  };
  await waitFor("a new master", isReplaced, { timeoutMs: 60_000, intervalMs: 500 });
  await expectNothingLeft("a crash of the master");
  await cluster.kill(crashed);
  await expectNothingLeft("a crash of a replica");
  await vedette("backup");
  await expectModelData();

  await cluster.loseWrites();
  await waitFor("the loss pages", async () => listPages().length > 0, {
    timeoutMs: 180_000,
    intervalMs: 500,
  });
  await waitForAnswers();
  await systemClock.sleep(FINAL_WATCH_MS); // allow-sleep: the test expects that no further page arrives

  const { findings, incidents } = await readJson<Status>("status");
  expect(listPages()).toEqual(["VedetteWritesDropped"]);
  expect(findings.map(({ code }) => code)).toEqual(standingFindings);
  expect(incidents).toMatchObject([{ kind: "lost-writes", amount: expect.stringMatching(/\d/) }]);
  await vedette("health");
  const screen = await vedette("status");
  expect(screen).toContain("1 incident awaits review");
  expect(screen.trimEnd().split("\n").length, screen).toBeLessThanOrEqual(SCREEN_LINES);
}

/** Returns the labels of the firing alerts. `id` names the incident of an alert that has one. */
function listFiringAlerts(notification: string): { alertname: string; id?: string }[] {
  const { alerts } = JSON.parse(notification) as {
    alerts: { status: string; labels: { alertname: string; id?: string } }[];
  };
  return alerts.filter(({ status }) => status === "firing").map(({ labels }) => labels);
}
