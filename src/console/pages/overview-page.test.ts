import { expect, it } from "vitest";
import { advise, toSuggestedAction, vedette } from "../../base/remedy.ts";
import {
  createClusterBuilder,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import {
  fetchPage,
  FAILOVER,
  LOADED_DATA,
  WRITES_FAILING,
} from "../../../test/support/fixtures/console-fixtures.ts";
import { describeFailoverForecast } from "../../cluster/failover/failover-candidates.ts";
import { FINDING_CODES } from "../../cluster/finding-codes/finding-table.ts";
import { renderMonthlyAvailabilityReport } from "../../features/history/monthly-report-page.ts";
import { createPeriodEvent } from "../../../test/support/fixtures/availability-history.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
} from "../../features/history/monthly-report.ts";
import { createFinding } from "../../cluster/finding.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { renderFindingHelpPage } from "../static-pages.ts";

/** The record of 50 minutes in which writes failed only during `FAILOVER`. */
const RECORDED_OUTAGE = [
  createPeriodEvent("writes", FIXTURE_NOW - 50 * 60_000, FAILOVER.time),
  createPeriodEvent("writes", FAILOVER.time, FAILOVER.time + 250, "the master redis-slave-1 is down"),
  createPeriodEvent("writes", FAILOVER.time + 250, FIXTURE_NOW),
];

const renderOverview = async (fixture = buildDefaultCluster(), overrides: Partial<ConsolePageModel> = {}) =>
  (await fetchPage("/", overrides, fixture)).html;

it("shows write outages, the reason for the replica choice, and user actions in the timeline", async () => {
  const createEvent = (minutesAgo: number, fields: Partial<HistoryEvent>): HistoryEvent => ({
    time: FIXTURE_NOW - minutesAgo * 60_000,
    kind: "node-down",
    by: "supervisor",
    ...fields,
  });
  const history = [
    createEvent(50, { kind: "supervisor" }),
    ...RECORDED_OUTAGE,
    createEvent(30, { node: "redis-slave-1" }),
    createEvent(29.9, { kind: "failover", from: "redis-slave-1", to: "redis-master" }),
    createEvent(20, { kind: "node-up", node: "redis-slave-1" }),
    createEvent(10, { kind: "config", cause: "maxmemory 1gb", by: "vedette up" }),
  ];
  const text = await renderOverview(buildDefaultCluster(), { history, failovers: { value: [FAILOVER] } });
  expect(text).toContain("The history starts at");
  expect(text).toMatch(/could not write for 250ms: the master redis-slave-1 is down/);
  expect(text).toMatch(/<title>redis-slave-1: down, \S+ [\d:]+[+-]\d\d:\d\d to \S+ [\d:]+[+-]\d\d:\d\d/);
  expect(text).toMatch(/>selection<.*>the only eligible replica/s);
  expect(text).toMatch(/\+250ms<.*>redis-master<\/a> was promoted to master/);
  expect(text).toContain("maxmemory 1gb; by vedette up");
});

it("links to the events that the timeline omits", async () => {
  const history = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10].map(
    (minutes) => ({ time: FIXTURE_NOW - minutes * 60_000, kind: "config", by: "x" }) as const,
  );
  expect(await renderOverview(buildDefaultCluster(), { history })).toContain(
    '<a href="/events?range=1h">2 more events</a>',
  );
});

it("does not draw a running master as healthy while its writes fail", async () => {
  const writes = { ...WRITES_FAILING, node: "redis-master" };
  expect(await renderOverview(buildDefaultCluster(), { writes })).toMatch(
    /class="box bad" href="\/nodes\/redis-master".*master, writes fail/s,
  );
});

it("warns when the clock was set back and hides history entries from the future", async () => {
  const createEventAt = (minutes: number) =>
    ({ time: FIXTURE_NOW + minutes * 60_000, kind: "config", cause: `change ${minutes}`, by: "x" }) as const;
  const text = await renderOverview(buildDefaultCluster(), {
    history: [createEventAt(-5), createEventAt(50)],
  });
  expect(text).toMatch(/clock was set back: one history entry.*change -5/s);
  expect(text).not.toContain("change 50");
  expect(
    await renderOverview(buildDefaultCluster(), { history: [createEventAt(50), createEventAt(51)] }),
  ).toMatch(/clock was set back: 2 history entries/);
  expect(await renderOverview(buildDefaultCluster(), { history: [createEventAt(-5)] })).not.toContain(
    "set back",
  );
});

it("suggests vedette up when the entire cluster is down", async () => {
  const stopped = createClusterBuilder()
    .down("redis-master")
    .down("redis-slave-1")
    .sentinelDown("redis-sentinel-1");
  const writes = {
    ok: false,
    reason: "no Sentinel reports a master",
    since: null,
    latencyMs: null,
    node: null,
    cause: null,
  };
  expect(await renderOverview(stopped, { writes })).toMatch(
    /NO WRITES<.*class="reason">the cluster should be running, but all processes are down.*<code>vedette up<\/code>/s,
  );
});

it("shows rejected commands and clients that write to a replica", async () => {
  const text = await renderOverview(buildDefaultCluster(), {
    clients: {
      value: {
        since: FIXTURE_NOW,
        rejections: [{ node: "redis-slave-1", reason: "READONLY", count: 42 }],
        misdirected: [{ node: "redis-slave-1", client: "10.0.0.5:4000 (worker)", command: "SET" }],
      },
    },
  });
  expect(text).toMatch(/>under 5 ms</);
  expect(text).toMatch(
    /tile bad">\s*<b[^>]*>42<.*rejected since \S+ [\d:]+[+-]\d\d:\d\d, mostly READONLY on redis-slave-1/s,
  );
  expect(text).toMatch(/10\.0\.0\.5:4000 \(worker\) sends writes \(SET\) to the replica redis-slave-1/);
});

it.each([
  { clients: { value: { rejections: [], misdirected: [], since: FIXTURE_NOW } }, shown: "0" },
  { clients: { error: "timeout" }, shown: "unknown" },
  { clients: null, shown: "unknown" },
])("shows $shown rejected commands if their load result is $clients", async ({ clients, shown }) => {
  expect((await fetchPage("/", { clients })).text).toContain(` ${shown} commands rejected`);
});

it("shows the backup status, or the error if backups cannot be listed", async () => {
  const backupSummary = LOADED_DATA.getBackups().value;
  const text = await renderOverview(buildDefaultCluster(), { getBackups: () => ({ value: backupSummary }) });
  expect(text).toMatch(/>2 hours ago<.*last verified backup/s);
  expect(text).toMatch(/>never<.*last restore test/s);
  const none = await renderOverview(buildDefaultCluster(), {
    getBackups: () => ({ value: { ...backupSummary, newestVerified: null, oldestVerified: null } }),
  });
  expect(none).toMatch(/tile bad.*<code>vedette backup<\/code> to create and verify a backup/s);
  const failed = await renderOverview(buildDefaultCluster(), {
    getBackups: () => ({ error: "listing objects: no such host" }),
  });
  expect(failed).toContain("Could not load the list of backups: listing objects: no such host.");
  expect(await renderOverview()).toContain("Loading the list of backups");
});

it("counts the open incidents in one line", async () => {
  const { snapshot } = buildDefaultCluster();
  const lost = { id: "a", kind: "lost-writes", time: 0, node: null, message: "" } as const;
  const incidents = [lost, { ...lost, id: "b", acknowledgment: { by: "", at: 0, reason: "" } }];
  expect(await renderOverview(buildDefaultCluster(), { snapshot: { ...snapshot, incidents } })).toContain(
    `1 incident awaits review, with data loss. <a href="/incidents">`,
  );
  expect(await renderOverview()).not.toContain("review");
});

it("renders a self-contained monthly report and states when a month has no data", async () => {
  const { snapshot } = buildDefaultCluster();
  const span = parseMonthSpan(formatMonth(FIXTURE_NOW)) ?? { fromMs: 0, toMs: 0 };
  const failed = { time: FIXTURE_NOW - 60_000, kind: "drill", cause: "<b>kill: FAILED", by: "x" } as const;
  const history = [...RECORDED_OUTAGE, failed];
  const report = await renderMonthlyAvailabilityReport(
    buildMonthlyAvailabilityReport(snapshot, history, [FAILOVER], span),
  );
  expect(report).toMatch(/99\.991 % available/);
  expect(report).toMatch(/badge bad">failed<.*&lt;b&gt;kill: FAILED/s);
  expect(report).toMatch(/no writes for 250ms/);
  expect(report).not.toMatch(/https?:|src=|@import|url\(|<script|<link|<img/i);
  expect(
    await renderMonthlyAvailabilityReport(buildMonthlyAvailabilityReport(snapshot, [], [], span)),
  ).toContain("No data is available for this month");
});

it("names the next failover candidate, or the reason why there is none", () => {
  const { topology, snapshot } = buildDefaultCluster();
  expect(describeFailoverForecast(topology, snapshot)).toMatch(
    /^If redis-master fails now, redis-slave-\d will be promoted immediately \(replication lag: 0 B\)/,
  );
  const dead = createClusterBuilder().down("redis-master").replica("redis-slave-1").sentinels(3);
  expect(describeFailoverForecast(dead.topology, dead.snapshot)).toMatch(
    /^redis-master is down and redis-slave-1 will be promoted/,
  );
  const alone = createClusterBuilder().master("redis-master").sentinels(3);
  expect(describeFailoverForecast(alone.topology, alone.snapshot)).toContain(
    "no replica can be promoted: the cluster has no replicas",
  );
});

it("escapes HTML in finding messages", async () => {
  const finding = {
    code: "NODE_DOWN",
    severity: "error",
    node: null,
    message: "<script>x</script>",
    ...toSuggestedAction("a"),
  } as const;
  const text = await renderOverview(buildDefaultCluster(), { findings: [finding] });
  expect(text).toContain("&lt;script&gt;");
  expect(text).not.toContain("<script>");
});

it("shows no backticks in the banner or a finding", async () => {
  const finding = createFinding("CONFIG_NOT_APPLIED", "warning", null, {
    message: "`bind` has changed",
    action: advise`run ${vedette`restart redis-slave-1`} to apply \`bind\``,
  });
  const text = await renderOverview(buildDefaultCluster(), { findings: [finding] });
  expect(text).toContain('<p class="reason"><code>bind</code> has changed</p>');
  expect(text).toContain("run <code>vedette restart redis-slave-1</code> to apply");
  expect(text).not.toContain("`");
});

it("shows hosts only when the cluster spans several hosts", async () => {
  const fixture = buildDefaultCluster();
  expect(await renderOverview(fixture)).not.toContain("<span>127.0.0.1</span>");
  const [first, ...others] = fixture.snapshot.nodes;
  const nodes = first === undefined ? [] : [{ ...first, host: "10.0.0.5" }, ...others];
  expect(await renderOverview(fixture, { snapshot: { ...fixture.snapshot, nodes } })).toContain(
    "<span>127.0.0.1</span>",
  );
});

it("has a help page with a remediation for every finding code", async () => {
  const pages = await Promise.all(FINDING_CODES.map(async (code) => renderFindingHelpPage(code)));
  for (const page of pages) expect(String(page)).toContain("What to do: ");
  for (const unknownCode of ["NOTHING", "../x", "constructor"])
    expect(renderFindingHelpPage(unknownCode)).toBeNull();
});

it("draws a Sentinel at maxclients as full, not as unreachable", async () => {
  const cluster = buildDefaultCluster();
  const { snapshot } = cluster;
  const full = { ...snapshot.sentinels[0]!, up: false, cause: "max-clients" as const };
  const sentinels = snapshot.sentinels.with(0, full);
  const text = await renderOverview(cluster, { snapshot: { ...snapshot, sentinels } });
  expect(text).toMatch(/>\s*at maxclients\s*</);
  expect(text).not.toMatch(/>\s*unreachable\s*</);
});
