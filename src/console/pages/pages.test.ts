import { describe, expect, it, onTestFinished, vi } from "vitest";
import { toSuggestedAction } from "../../base/remedy.ts";
import {
  createClusterBuilder,
  buildDefaultCluster,
  FIXTURE_NOW,
} from "../../../test/support/fixtures/cluster-builder.ts";
import {
  buildGraphs,
  CONSOLE_PAGE_PATHS,
  fetchPage,
  FAILOVER,
  LOADED_DATA,
  WRITES_FAILING,
  WRITES_OK,
} from "../../../test/support/fixtures/console-fixtures.ts";
import { createScheduleFixture } from "../../../test/support/fixtures/switchover-schedule.ts";
import { VERSION } from "../../base/version.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";
import { type Finding } from "../../cluster/finding.ts";
import { createMetricGraph } from "../../features/monitoring/metric-graphs.ts";
import { formatMetricValue } from "../browser/chart-data.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { groupFindings } from "./findings.ts";

const buildWithoutQuorum = () =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinel("redis-sentinel-1", { quorumOk: false })
    .sentinelDown("redis-sentinel-2", { pid: 2 })
    .sentinelDown("redis-sentinel-3", { pid: 3 });

describe("banner", () => {
  async function readBanner(overrides: Partial<ConsolePageModel>, fixture = buildDefaultCluster()) {
    const { html } = await fetchPage("/wall", overrides, fixture);
    const states = ["state", "writes", "discovery", "failover"].map(
      (name) => new RegExp(`data-${name}="(\\w+)"`).exec(html)?.[1],
    );
    const [, headline, reason] = /class="headline">(.*?)<.*?class="reason">(.*?)</s.exec(html) ?? [];
    return [states.join(" "), headline, reason];
  }

  it("names the master and its promotion time when the cluster is healthy", async () => {
    const clock = formatDateAndMinute(FAILOVER.time);
    expect(await readBanner(LOADED_DATA)).toEqual([
      "healthy ok ok ok",
      "Writes OK",
      `master redis-master since ${clock}`,
    ]);
  });

  it("is degraded, not down, when two Sentinels are frozen", async () => {
    expect(await readBanner({}, buildWithoutQuorum())).toEqual([
      "degraded ok ok failing",
      "Writes OK, failover unavailable",
      expect.stringContaining("1 of 3 Sentinels"),
    ]);
  });

  it("is degraded when all answers are yes but a replica is down", async () => {
    const cluster = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .down("redis-slave-2")
      .sentinels(3);
    expect(await readBanner({}, cluster)).toEqual([
      "degraded ok ok ok",
      "Writes OK, 1 problem to fix",
      expect.stringContaining("redis-slave-2"),
    ]);
  });

  it("is down with the duration and the cause when writes fail", async () => {
    expect(await readBanner({ writes: WRITES_FAILING })).toEqual([
      "down failing ok ok",
      "NO WRITES for 14s",
      WRITES_FAILING.reason,
    ]);
  });

  it("is never healthy when an answer is unknown", async () => {
    const unknown = { ok: null, reason: "no reply" };
    expect(await readBanner({ writes: { ...WRITES_OK, ...unknown } })).toEqual([
      "unknown unknown ok ok",
      "Writes unknown",
      "no reply",
    ]);
    expect(await readBanner({ discovery: unknown })).toEqual([
      "degraded ok unknown ok",
      "Writes OK, discovery unknown",
      "no reply",
    ]);
  });
});

it.each([...CONSOLE_PAGE_PATHS, "/login"])(
  "shows the product, version, cluster and navigation on %s, without inline styles or scripts",
  async (path) => {
    const { status, html, text } = await fetchPage(path);
    expect(status).toBe(200);
    expect(text).toContain(`Vedette ${VERSION} ${buildDefaultCluster().topology.name}`);
    expect(text).toMatch(/Overview ?Nodes ?Metrics ?Memory ?Events ?Incidents ?Backups ?Alerts/);
    // The Content Security Policy would block them.
    expect(html).not.toMatch(/ style=| on[a-z]+=|<script>/);
  },
);

it.each([
  ["/nodes/%3Cb%3E", 404, 'no node named "&lt;b&gt;"; choose one from the list of nodes'],
  ["/events?node=redis-9", 404, 'no node named "redis-9"; show all events'],
  ["/?range=week", 400, '"week" is not a time range; choose one of 15m, 1h'],
  ["/metrics?range=-1h", 400, '"-1h" is not a time range'],
  ["/events?range=constructor", 400, '"constructor" is not a time range'],
  ["/metrics?range=7d", 200, "keeps only the last hour; to see more, set monitoring: on"],
  ["/events?kind=flush", 200, "No events match; choose a longer time range"],
])("answers %s with advice inside the layout", async (path, status, advice) => {
  const page = await fetchPage(path);
  expect(page.status).toBe(status);
  expect(page.text).toContain(advice);
  expect(page.html).toMatch(/class="masthead".*id="banner"/s);
});

it("says what to do when Prometheus is missing, and does not claim that no alert is firing", async () => {
  const error = "Prometheus is not running; run `vedette up`";
  const overrides = {
    getAlerts: () => ({ error }),
    getMetrics: () => ({ value: { graphs: [], slowCommands: [], slowLogGaps: [], prometheusError: error } }),
  };
  for (const path of ["/alerts", "/metrics"]) {
    const { text } = await fetchPage(path, overrides);
    expect(text).toContain("Prometheus is not running; run vedette up.");
    expect(text).not.toContain("No alerts");
  }
});

it("links the nodes in the topology, findings and events to their pages", async () => {
  const overview = (await fetchPage("/", {}, buildWithoutQuorum())).html;
  expect(overview).toMatch(/class="copies">\s*<a class="box good" href="\/nodes\/redis-master"/);
  expect(overview).toMatch(/<a class="box good" href="\/nodes\/redis-slave-1"/);
  expect(overview).toContain('<a href="/nodes/redis-sentinel-2">redis-sentinel-2</a>');
  expect((await fetchPage("/events")).html).toContain('<a href="/nodes/redis-slave-1">redis-slave-1</a>');
});

it("shows a scheduled switchover on the overview, but not a dropped one", async () => {
  const readOverview = async (state: "pending" | "dropped") => {
    const snapshot = {
      ...buildDefaultCluster().snapshot,
      switchoverSchedule: createScheduleFixture({ state }),
    };
    return (await fetchPage("/", { ...LOADED_DATA, snapshot })).text;
  };
  expect(await readOverview("pending")).toContain(
    "Scheduled switchover Switchover from redis-master to redis-slave-2 at 2026-01-02T05:00:00+01:00, scheduled by ann (new kernel). To cancel it",
  );
  expect(await readOverview("dropped")).not.toContain("Scheduled switchover");
});

it("groups findings with one cause and keeps unrelated ones apart", () => {
  const create = (code: Finding["code"], node: string | null, action = `${code} ${node}`): Finding => ({
    code,
    node,
    ...toSuggestedAction(action),
    severity: "error",
    message: "",
  });
  const groups = groupFindings([
    create("NO_QUORUM", null),
    create("MASTER_DOWN", "redis-1"),
    create("NODE_UNREACHABLE", "redis-1"),
    create("NODE_DOWN", "redis-2"),
    create("NODE_DOWN", "redis-3"),
    create("REPLICA_LINK_DOWN", "redis-4"),
    create("SENTINEL_DOWN", "sentinel-2"),
    create("SENTINEL_DOWN", "sentinel-3"),
    create("AUX_SERVICE_DOWN", "exporter-1", "vedette up"),
    create("AUX_SERVICE_DOWN", "exporter-2", "vedette up"),
  ]);
  expect(groups.map(({ main, related }) => [main.code, ...related.map(({ node }) => node)])).toEqual([
    ["NO_QUORUM", "sentinel-2", "sentinel-3"],
    ["MASTER_DOWN", "redis-1", "redis-4"],
    ["NODE_DOWN"],
    ["NODE_DOWN"],
    ["AUX_SERVICE_DOWN", "exporter-2"],
  ]);
});

it("shows a node's details, slow log and escaped log lines", async () => {
  const { text } = await fetchPage("/nodes/redis-slave-1");
  expect(text).toMatch(/Address 127\.0\.0\.1:\d+ Version Redis \d.*Role replica Master redis-master/);
  expect(text).toContain("KEYS 10.0.0.5:4000 1 50.0 ms");
  expect(text).toContain("# &lt;b&gt;Connection with replica lost.");
  const sentinel = await fetchPage("/nodes/redis-sentinel-1");
  expect(sentinel.text).toContain("Reported master redis-master");
  expect(sentinel.text).not.toContain("Slow log");
});

it.each([
  ["", ["Node up", "Node down", "Failover", "Configuration", "Backup"]],
  ["range=1h", ["Node up", "Node down", "Failover", "Configuration"]],
  ["kind=failover", ["Failover"]],
  ["node=redis-master", ["Failover"]],
  ["kind=node-up&node=redis-slave-1", ["Node up"]],
])("filters the events by ?%s", async (query, kinds) => {
  const { html } = await fetchPage(`/events?${query}`);
  expect([...html.matchAll(/class="badge \w+">([\w ]+)/g)].map(([, kind]) => kind)).toEqual(kinds);
});

it.each(["/events?range=7d", "/?range=7d", "/backups"])(
  "lists the events on %s under column headings, grouped by day with the time zone",
  async (path) => {
    vi.stubEnv("TZ", "America/St_Johns");
    onTestFinished(() => void vi.unstubAllEnvs());
    const history = ["2026-01-01T03:29:59Z", "2026-01-01T03:30:00Z", "2026-01-01T12:00:00Z"].map(
      (time) => ({ time: Date.parse(time), kind: "backup", by: "supervisor" }) as const,
    );
    expect((await fetchPage(path, { history })).text).toContain(
      "Time Event Nodes Details Thursday 1 January 2026 (UTC-03:30) 2026-01-01 08:30:00-03:30 Backup 2026-01-01 00:00:00-03:30 Backup Wednesday 31 December 2025 (UTC-03:30) 2025-12-31 23:59:59-03:30 Backup",
    );
  },
);

it("labels availability events and failed backups, and hides availability checkpoints", async () => {
  const history = (["protection-lost", "availability", "backup-failed"] as const).map((kind) => ({
    time: FIXTURE_NOW - 1_000,
    kind,
    by: "supervisor",
    ...(kind === "backup-failed" ? { cause: "the disk is full" } : { periods: [] }),
  }));
  const { text } = await fetchPage("/events", { history });
  expect(text).toContain("All kinds Backup failed Failover unavailable Node");
  expect((await fetchPage("/backups", { history })).text).toContain("Backup failed the disk is full");
});

it.each([
  ["/", "The state of the nodes is unknown"],
  ["/wall", "The state of the nodes is unknown"],
  ["/nodes", /last observed at .* redis-master unknown – .* redis-sentinel-1 unknown /],
  ["/nodes/redis-master", /redis-master unknown .*last observed at/],
  ["/nodes/redis-sentinel-1", /redis-sentinel-1 Sentinel unknown .*last observed at/],
])("shows no node as healthy on %s after the view has expired", async (path, expectedText) => {
  const healthyMarkup = /class="(?:badge|box) (?:good|accent)"/;
  expect((await fetchPage(path, {})).html).toMatch(healthyMarkup);
  const { html, text } = await fetchPage(path, { isExpired: true });
  expect(html).not.toMatch(healthyMarkup);
  expect(text).toMatch(expectedText);
});

it("shows sizes in charts in binary units, as the CLI does", () => {
  expect(formatMetricValue(64 * 2 ** 20, "bytes")).toBe("64 MiB");
  expect(formatMetricValue(2_048, "Bps")).toBe("2 KiB/s");
});

it("lists the backups with the recovery window and failed verifications", async () => {
  const { text } = await fetchPage("/backups");
  expect(text).toMatch(/Point-in-time recovery \S+ [\d:]+[+-]\d\d:\d\d to \S+ [\d:]+[+-]\d\d:\d\d/);
  expect(text).toMatch(/dump-2 failed 3 keys are missing .* dump-1 verified/);
});

it("lists every archive range and safety copy, and the nodes whose copies are unknown", async () => {
  const { text } = await fetchPage("/backups");
  expect(text).toMatch(/2 archive ranges .* 2 hours mymaster .* 2 hours previous/);
  expect(text).toMatch(
    /copy-redis-slave-1 .* may have writes that the cluster lacks .*copy-redis-slave-2 .* DAMAGED: it has no data file/,
  );
  expect(text).toContain("The safety copies of redis-master are unknown: its container is stopped");
  expect((await fetchPage("/backups", {})).text).toContain("Loading the safety copies");
});

it("lists informational alerts apart from those that need action", async () => {
  const value = LOADED_DATA.getAlerts().value.map((alert) => ({ ...alert, labels: { severity: "info" } }));
  const { text } = await fetchPage("/alerts", { getAlerts: () => ({ value }) });
  expect(text).toMatch(/No critical or warning alerts are firing.*Informational: .* info /);
});

it("links a runbook only if it is a web address", async () => {
  expect((await fetchPage("/alerts")).html).toContain('href="https://runbooks.example/RedisDown.md"');
  const value = LOADED_DATA.getAlerts().value.map((alert) => ({
    ...alert,
    annotations: { runbook_url: "javascript:x" },
  }));
  const { html } = await fetchPage("/alerts", { getAlerts: () => ({ value }) });
  expect(html).toContain("<code>javascript:x</code>");
  expect(html).not.toContain('href="javascript');
});

it.each([
  ["RedisNodeDown", "node-down.md", "/docs"],
  ["RedisLowHitRate", "memory-full.md#the-hit-rate-is-low", "/docs"],
  ["RedisNodeDown", "disk-full.md", "http://127.0.0.1:9092/user"],
  ["constructor", "node-down.md", "http://127.0.0.1:9092/user"],
])("links the alert %s with the runbook %s to the page under %s", async (name, path, base) => {
  const annotations = { runbook_url: `http://127.0.0.1:9092/user/runbooks/${path}` };
  const value = LOADED_DATA.getAlerts().value.map((alert) => ({ ...alert, name, annotations }));
  const { html } = await fetchPage("/alerts", { getAlerts: () => ({ value }) });
  expect(html).toContain(`href="${base}/runbooks/${path}"`);
});

it("renders the chart data with its gaps, and the master's memory", async () => {
  const minutes = buildGraphs()[0]!.series[0]!.points;
  const graphs = [
    createMetricGraph("Hit rate", [
      { name: "redis-master", points: minutes.map(([ms, i]) => [ms, i === 30 ? NaN : i]) },
    ]),
  ];
  const { html, text } = await fetchPage("/metrics", {
    getMetrics: () => ({ value: { ...LOADED_DATA.getMetrics().value, graphs } }),
  });
  expect(html).toContain(",29,null,31,");
  expect(text).toContain("Now, the master&#39;s memory is unknown");
  expect(text).toContain("KEYS redis-master 3 90ms 50ms");
});

it("lists the operations on a node among its events, and marks only failures red", async () => {
  const event = { time: FIXTURE_NOW - 1_000, kind: "operation", by: "vedette" } as const;
  const history: ConsolePageModel["history"] = [
    { ...event, operation: "stop redis-slave-1", ok: true },
    { ...event, kind: "node-down", node: "redis-slave-1", onRequest: true },
    { ...event, operation: "stop redis-slave-10", ok: true },
    { ...event, operation: "up", ok: false, remaining: ["start redis-slave-1"] },
  ];
  const { html } = await fetchPage("/events?node=redis-slave-1", { history });
  expect(
    [...html.matchAll(/class="badge (\w+)">([\w ]+)/g)].map(([, tone, kind]) => `${tone} ${kind}`),
  ).toEqual(["bad Operation failed", "neutral Node stopped", "neutral Operation"]);
});

it.each([
  ["min-replicas", 500, "degraded"],
  ["min-replicas", 14_000, "down"],
  ["down", 500, "down"],
] as const)(
  "during a switchover, shows writes that fail with %s for %i ms as %s",
  async (cause, ms, state) => {
    const operation = {
      name: "switchover",
      kind: "move-master",
      pid: 1,
      since: 0,
      token: 1,
      isWaiting: false,
    } as const;
    const { html } = await fetchPage("/wall", {
      snapshot: { ...buildDefaultCluster().snapshot, operation },
      writes: { ...WRITES_FAILING, cause, since: FIXTURE_NOW - ms },
    });
    expect(html).toMatch(new RegExp(`data-state="${state}"\\s+data-writes="failing"`));
  },
);

it("asks for no action on the findings that a running switchover causes, but on all others", async () => {
  const operation = {
    name: "switchover",
    kind: "move-master",
    pid: 1,
    since: 0,
    token: 1,
    isWaiting: false,
  } as const;
  const findings = (["TOO_FEW_REPLICAS", "MEMORY_HIGH"] as const).map((code): Finding => ({
    code,
    severity: "error",
    node: null,
    message: `about ${code}`,
    ...toSuggestedAction("act"),
  }));
  const { text } = await fetchPage("/", {
    findings,
    snapshot: { ...buildDefaultCluster().snapshot, operation },
  });
  expect(text).toMatch(
    /Action required .* error about MEMORY_HIGH .* outlast the switchover: TOO_FEW_REPLICAS/,
  );
  expect(text).not.toContain("error about TOO_FEW_REPLICAS");
});

it("links a finding about memory to the Memory page", async () => {
  const finding = { code: "MEMORY_GROWING", severity: "warning", node: null, message: "it grows" } as const;
  const { html } = await fetchPage("/", { findings: [{ ...finding, ...toSuggestedAction("wait") }] });
  expect(html).toMatch(/it grows.*href="\/memory"/s);
});

it("does not claim that there were no slow commands if a slow log is missing", async () => {
  const slowLogGaps = [{ node: "redis-master", since: null }];
  const value = { ...LOADED_DATA.getMetrics().value, slowCommands: [], slowLogGaps };
  const { text } = await fetchPage("/metrics", { getMetrics: () => ({ value }) });
  expect(text).toContain("in the last hour The slow commands of redis-master are unknown");
});

it("serves only the installed documentation under /docs", async () => {
  expect((await fetchPage("/docs/runbooks/node-down.md")).html).toContain('<h2 id="mitigation">');
  for (const path of ["/docs/..%2FREADME.md", "/docs/runbooks/none.md", "/docs/images/console.png", "/docs/"])
    expect((await fetchPage(path)).status, path).toBe(404);
});
