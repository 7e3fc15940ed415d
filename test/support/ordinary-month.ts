import { expect } from "vitest";
import { systemClock } from "../../src/base/clock.ts";
import type { IncidentJson } from "../../src/cluster/incident.ts";
import type { CliResult } from "./cli.ts";
import { waitFor } from "./wait-timeout.ts";

/** The settings of the month's cluster, apart from `monitoring`. Database 1 is a cache. */
export const MONTH_YAML = `security: on
profile: store
backup: { pointInTime: true, cacheDatabases: [1] }
`;

/** Longer than the `for` of the alerts about findings, so that a page that is still pending would arrive. */
const FINAL_WATCH_MS = 150_000;
const SCREEN_LINES = 24;

/** What differs between the runtimes. Each event returns when it is over, but the cluster may still be recovering. */
export interface MonthCluster {
  run(...args: string[]): Promise<CliResult>;
  /** The bodies of the webhook's notifications. */
  notifications: readonly string[];
  /** Runs planned work while clients write, and fails if a write is lost. */
  withWrites(work: () => Promise<unknown>): Promise<void>;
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

/** Runs the events of an ordinary month, and checks everything that the operator is told. */
export async function liveOrdinaryMonth(cluster: MonthCluster): Promise<void> {
  const vedette = async (...args: string[]) => {
    const { code, out, err } = await cluster.run(...args);
    expect(code, `vedette ${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  const readJson = async <T>(...args: string[]) => JSON.parse(await vedette(...args, "--json")) as T;
  const query = (...args: string[]) => vedette("connect-master", "--", ...args);
  const listPages = () => [...new Set(cluster.notifications.flatMap(listFiringNames))];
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
  const doWithWrites = (...args: string[]) =>
    doPlannedWork(args.join(" "), () => cluster.withWrites(() => vedette(...args)));

  const fill = (prefix: string) => `for i = 1, 2000 do redis.call('SET', '${prefix}' .. i, i) end`;
  await query("EVAL", `${fill("order:")} redis.call('SELECT', 1) ${fill("page:")}`, "0");
  await doPlannedWork("the first backup", () => vedette("backup"));
  const standingFindings = (await readJson<Status>("status")).findings.map(({ code }) => code);
  await doWithWrites("switchover", "--yes");
  await doWithWrites("restart", "--yes");
  await doPlannedWork("a cache flush", () =>
    query("EVAL", "redis.call('SELECT', 1) redis.call('FLUSHDB')", "0"),
  );
  await doWithWrites("certs", "renew");
  await doPlannedWork("patching", () => cluster.patch());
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

function listFiringNames(notification: string): string[] {
  const { alerts } = JSON.parse(notification) as {
    alerts: { status: string; labels: { alertname: string } }[];
  };
  return alerts.filter(({ status }) => status === "firing").map(({ labels }) => labels.alertname);
}
