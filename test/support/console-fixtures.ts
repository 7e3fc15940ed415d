import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { systemClock } from "../../src/base/clock.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
} from "../../src/features/history/monthly-report.ts";
import { HOUR_MS } from "../../src/base/units.ts";
import {
  evaluateDiscovery,
  evaluateFailover,
  type WriteAvailability,
} from "../../src/cluster/availability.ts";
import { evaluateFindings } from "../../src/cluster/evaluate-findings.ts";
import type { Incident } from "../../src/cluster/incident.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import type { Topology } from "../../src/config/topology.ts";
import type { ConsolePageModel } from "../../src/console/cluster-watcher.ts";
import { createConsoleApp } from "../../src/console/console-app.ts";
import type { CatalogedCopy } from "../../src/data/copies/copy-catalog.ts";
import type { ReconstructedFailover } from "../../src/features/history/failover-history.ts";
import { createMetricGraph, GRAPH_TITLES } from "../../src/features/monitoring/metric-graphs.ts";
import { buildDefaultCluster, FIXTURE_NOW } from "./cluster-builder.ts";

/** The paths of the pages that show cluster data below the navigation. */
export const CONSOLE_PAGE_PATHS = [
  "/",
  "/nodes",
  "/nodes/redis-master",
  "/metrics",
  "/events",
  "/incidents",
  "/backups",
  "/alerts",
  "/memory",
  "/report",
];

export const WRITES_OK: WriteAvailability = {
  ok: true,
  reason: null,
  since: null,
  latencyMs: 0.4,
  node: "redis-master",
  cause: null,
};

export const WRITES_FAILING: WriteAvailability = {
  ok: false,
  reason: "the master redis-master is down",
  since: FIXTURE_NOW - 14_000,
  latencyMs: null,
  node: "redis-master",
  cause: "down",
};

export const FAILOVER: ReconstructedFailover = {
  kind: "failover",
  time: FIXTURE_NOW - 30 * 60_000,
  timeOrigin: "fault",
  from: "redis-slave-1",
  to: "redis-master",
  epoch: 1,
  initiator: "supervisor",
  cause: "master process died",
  leader: null,
  attempts: null,
  durationsMs: {
    detected: null,
    agreed: null,
    requested: null,
    elected: null,
    promoted: 250,
    switched: null,
    reconfigured: null,
    rejoined: null,
  },
  writeGapMs: null,
  promotion: { rule: "only-one", reason: "the only eligible replica", behindBytes: null, candidates: null },
  sources: ["supervisor"],
};

/** Builds the page model of a fixture cluster that accepts writes, before any background data has loaded. */
export function buildPageModel(
  { topology, snapshot }: { topology: Topology; snapshot: Snapshot } = buildDefaultCluster(),
  overrides: Partial<ConsolePageModel> = {},
): ConsolePageModel {
  return {
    snapshot,
    findings: evaluateFindings(topology, snapshot),
    writes: WRITES_OK,
    discovery: evaluateDiscovery(topology, snapshot),
    failover: evaluateFailover(topology, snapshot),
    writeLatencyMs: 0.4,
    history: [],
    unresponsive: [],
    isExpired: false,
    failovers: null,
    clients: null,
    getBackups: () => null,
    getMetrics: () => null,
    getAlerts: () => null,
    getSafetyCopies: () => null,
    getTop: () => null,
    getNodeActivity: () => null,
    revision: "",
    ...overrides,
  };
}

/** Builds graphs of the hour before `toMs` in which the master's value equals the minute. */
export function buildGraphs(toMs = FIXTURE_NOW) {
  const points = Array.from({ length: 61 }, (_, minute): [number, number] => [
    toMs - (60 - minute) * 60_000,
    minute,
  ]);
  return GRAPH_TITLES.map((title) => createMetricGraph(title, [{ name: "redis-master", points }]));
}

const BACKUP = { bytes: 48_000_000, keys: 20_000, encrypted: false };

const SAFETY_COPY: CatalogedCopy = {
  id: "20260102-020000-copy-redis-slave-1",
  node: "redis-slave-1",
  createdAt: FIXTURE_NOW - HOUR_MS,
  expiresAt: FIXTURE_NOW + 71 * HOUR_MS,
  format: "aof",
  bytes: 48_000_000,
  label: null,
  isEmpty: false,
  evidence: null,
  dir: "held/copies/1",
  files: [],
  base: null,
  increments: [],
  damage: [],
  gaps: [],
};

/** An acknowledged loss, a possible and a proven loss, and an incident without a loss or a time. */
export const INCIDENTS = {
  acknowledged: {
    id: "20260101-030000-epoch-1",
    kind: "lost-writes",
    time: FIXTURE_NOW - 24 * HOUR_MS,
    node: "redis-master",
    message: "redis-master accepted 75 writes that the failover to redis-slave-1 discarded",
    amount: "75 writes (4 kB)",
    hasSavedWrites: true,
    acknowledgment: { by: "Anna", at: FIXTURE_NOW - 23 * HOUR_MS, reason: "replayed the writes" },
  },
  possible: {
    id: "20260102-020000-power-cut",
    kind: "power-cut",
    time: FIXTURE_NOW - HOUR_MS,
    node: "redis-slave-1",
    message: "redis-slave-1 had 120 more keys than the master that replaced its data",
    safetyCopy: SAFETY_COPY.id,
    otherCopies: ["20260102-020001-copy-redis-slave-2"],
  },
  deletion: {
    id: "20260102-023000-deletion",
    kind: "mass-deletion",
    time: FIXTURE_NOW - HOUR_MS / 2,
    node: null,
    message: "most keys in database 0 were deleted: the count fell to 0",
    amount: "20000 keys in database 0",
    backup: { id: "dump-1", location: "s3://backups/shop" },
    databases: [0],
  },
  damage: { id: "damaged-record", kind: "damaged-record", time: 0, node: null, message: "it was damaged" },
} satisfies Record<string, Incident>;

/** Background data with which every page has content. */
export const LOADED_DATA = {
  history: [
    { time: FIXTURE_NOW - 2 * HOUR_MS, kind: "backup", cause: "dump-1", by: "vedette backup" },
    { time: FIXTURE_NOW - 40 * 60_000, kind: "config", cause: "maxmemory 1gb", by: "vedette up" },
    { time: FAILOVER.time, kind: "node-down", node: "redis-slave-1", cause: "killed", by: "supervisor" },
    {
      time: FAILOVER.time + 250,
      kind: "failover",
      from: "redis-slave-1",
      to: "redis-master",
      by: "supervisor",
    },
    { time: FAILOVER.time + 9_000, kind: "node-up", node: "redis-slave-1", by: "supervisor" },
  ],
  failovers: { value: [FAILOVER] },
  getBackups: () => ({
    value: {
      backups: [
        {
          ...BACKUP,
          id: "dump-2",
          time: FIXTURE_NOW - HOUR_MS,
          verified: false,
          problems: ["3 keys are missing"],
        },
        { ...BACKUP, id: "dump-1", time: FIXTURE_NOW - 2 * HOUR_MS, verified: true, problems: [] },
      ],
      count: 2,
      newestVerified: FIXTURE_NOW - 2 * HOUR_MS,
      oldestVerified: FIXTURE_NOW - 2 * HOUR_MS,
      recoveryWindow: { from: FIXTURE_NOW - 2 * HOUR_MS, until: FIXTURE_NOW },
      recoveryWindows: [
        { from: FIXTURE_NOW - 2 * HOUR_MS, until: FIXTURE_NOW, name: "mymaster" },
        { from: FIXTURE_NOW - 5 * HOUR_MS, until: FIXTURE_NOW - 3 * HOUR_MS, name: "previous" },
      ],
      unreadable: 0,
    },
  }),
  getSafetyCopies: () => ({
    value: {
      copies: [
        { ...SAFETY_COPY, evidence: "key-count" },
        { ...SAFETY_COPY, id: "20260102-020001-copy-redis-slave-2", damage: ["it has no data file"] },
      ],
      unknown: [{ node: "redis-master", reason: "its container is stopped" }],
    },
  }),
  getMetrics: () => ({
    value: {
      graphs: buildGraphs(),
      prometheusError: null,
      slowCommands: [{ node: "redis-master", command: "KEYS", count: 3, totalMs: 90, longestMs: 50 }],
      slowLogGaps: [],
    },
  }),
  getAlerts: () => ({
    value: [
      {
        name: "RedisDown",
        state: "firing",
        labels: { severity: "critical" },
        annotations: {
          summary: "redis-slave-2 is down",
          description: "Run `vedette status`.",
          runbook_url: "https://runbooks.example/RedisDown.md",
        },
        activeAt: FIXTURE_NOW - 180_000,
      },
    ],
  }),
  getNodeActivity: () => ({
    value: {
      slowLog: [
        {
          id: 1,
          time: FIXTURE_NOW,
          durationMicros: 50_000,
          command: "keys",
          arguments: 2,
          argumentBytes: [4, 1],
          client: "10.0.0.5:4000",
          clientName: null,
        },
      ],
      logLines: ["7:M 02 Jan 2026 03:00:00.000 # <b>Connection with replica lost."],
    },
  }),
} satisfies Partial<ConsolePageModel>;

const FOLLOW_INTERVAL_MS = 50;

/** Creates a console without a cluster. Its pages show `state.view`, and follow it when a test replaces it. */
export function createFixtureConsole(topology: Topology, view: ConsolePageModel) {
  const state = { view, password: "secret" };
  const reject = () => Promise.reject(new Error("the fixture console has no cluster"));
  const app = createConsoleApp(
    { topology, clock: systemClock, report: () => {} },
    {
      settings: { bind: "127.0.0.1", port: 0 },
      exposure: "direct" as const,
      tls: null,
      password: () => state.password,
      linkToken: () => "link",
      jobRunner: { preview: reject, start: () => "", find: () => null, listRecent: () => [] },
      runCli: reject,
    },
    {
      getView: async () => state.view,
      isStandby: () => state.view.snapshot.standby !== undefined,
      getLiveView: async () => state.view,
      getRefreshedView: async () => state.view,
      async *follow(signal) {
        for (; !signal.aborted; await systemClock.sleep(FOLLOW_INTERVAL_MS)) yield state.view;
      },
      async *events() {},
      getMonthReport: async (month = formatMonth(FIXTURE_NOW)) => {
        const span = parseMonthSpan(month);
        return (
          span && buildMonthlyAvailabilityReport(state.view.snapshot, state.view.history, [FAILOVER], span)
        );
      },
    },
  );
  return { app, state };
}

/** Serves a fixture console on a free port. */
export async function serveFixtureConsole(topology: Topology, view: ConsolePageModel) {
  const { app, state } = createFixtureConsole(topology, view);
  const server = serve({
    fetch: app.fetch,
    hostname: "127.0.0.1",
    port: 0,
    overrideGlobalObjects: false,
  }) as Server;
  await once(server, "listening");
  const close = () => server.close().closeAllConnections();
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, state, server, close };
}

/** Requests a page from a fixture console without Prometheus. `text` is the page without its markup. */
export async function fetchPage(
  path: string,
  overrides: Partial<ConsolePageModel> = LOADED_DATA,
  fixture = buildDefaultCluster(),
) {
  const topology = {
    ...fixture.topology,
    monitoring: null,
    security: { ...fixture.topology.security, auth: "off" as const },
  };
  const { app, state } = createFixtureConsole(topology, buildPageModel(fixture, overrides));
  let response = await app.request(path);
  // Key names need a login.
  if (path.includes("/memory")) {
    const body = new URLSearchParams({ password: state.password });
    const login = await app.request("/login", {
      method: "POST",
      body,
      headers: { origin: "http://localhost" },
    });
    response = await app.request(path, {
      headers: { cookie: login.headers.get("set-cookie")?.split(";")[0] ?? "" },
    });
  }
  const html = await response.text();
  const text = html.replaceAll(/<\/?(?:a|code)\b[^>]*>/g, "").replaceAll(/(?:<[^>]+>|\s)+/g, " ");
  return { status: response.status, html, text };
}
