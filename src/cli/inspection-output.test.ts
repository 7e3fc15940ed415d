import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../test/support/cluster-builder.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";
import { toNodeInfoReplyJson, type NodeInfoReply } from "../features/diagnostics/status/node-info.ts";
import { mergeLogsByTime, parseLogLine } from "../runtimes/shared/logs/log-lines.ts";
import {
  formatMonitoredCommandJson,
  formatSlowlogEventJson,
  type SlowlogEvent,
} from "../features/monitoring/slow-watch.ts";
import { parseInfo } from "../redis/info.ts";
import { parseTopology } from "../config/load-topology.ts";
import { listAllNodes } from "../config/topology.ts";
import { formatLogLineJson } from "../features/history/cluster-logs.ts";
import { toProcessListJson, buildProcessRows } from "../features/diagnostics/status/process-list.ts";
import { renderNodeInfoReplies } from "../features/diagnostics/status/info-command.ts";
import { createLogFormatter } from "../features/history/logs-command.ts";
import { renderProcessTable } from "../features/diagnostics/status/ps-command.ts";
import { createSlowEventFormatter } from "../features/monitoring/slowlog-command.ts";
import { createColors, NO_COLORS, type Colors } from "../terminal/colors.ts";

const getGoldenPath = (name: string) => new URL(`../../test/golden/${name}.txt`, import.meta.url).pathname;

/** Returns a timestamp in local time, as logs use, so that the output is the same in every time zone. */
const toLocalTime = (seconds: number, ms = 0) => new Date(2026, 10, 23, 9, 2, seconds, ms).getTime();

const buildLogLines = () => {
  const parseNodeLog = (name: string, texts: string[]) => {
    let time: number | null = null;
    return texts.map((text) => {
      const line = parseLogLine(name, text, time);
      time = line.time;
      return line;
    });
  };
  return mergeLogsByTime([
    parseNodeLog("redis-master", [
      "77:M 23 Nov 2026 09:02:01.100 # === REDIS BUG REPORT START: Cut & paste starting from here ===",
      "77:M 23 Nov 2026 09:02:01.100 # Redis 7.0.15 crashed by signal: 11, si_code: 0",
      "------ STACK TRACE ------",
      "EIP:\u001b]0;gotcha\u0007 redis-server(+0x1)",
    ]),
    parseNodeLog("redis-slave-1", [
      "78:S 23 Nov 2026 09:02:01.102 * Connection with master lost.",
      "78:M 23 Nov 2026 09:02:02.500 * MASTER MODE enabled (user request from 'id=7 addr=127.0.0.1:5')",
    ]),
    parseNodeLog("redis-sentinel-1", [
      "80:X 23 Nov 2026 09:02:02.400 # +sdown master mymaster 127.0.0.1 6379",
      "80:X 23 Nov 2026 09:02:03.000 # +switch-master mymaster 127.0.0.1 6379 127.0.0.1 6380",
    ]),
    parseNodeLog("redis-master", [
      "23 Nov 2026 09:02:04 vedette[redis-master]: starts as a replica of 127.0.0.1 6380",
    ]),
  ]);
};

describe("vedette logs output", () => {
  const names = ["redis-master", "redis-slave-1", "redis-sentinel-1"];
  const render = (colors: Colors) => buildLogLines().map(createLogFormatter(names, colors)).join("\n");

  it("merges the logs by time and escapes control characters", async () => {
    await expect(`${render(NO_COLORS)}\n`).toMatchFileSnapshot(getGoldenPath("logs"));
    expect(stripVTControlCharacters(render(createColors(true)))).toBe(render(NO_COLORS));
  });

  it("gives each node its own color", () => {
    const colorPrefixes = render(createColors(true))
      .split("\n")
      .map((line) => line.slice(0, line.indexOf("redis-")));
    expect(new Set(colorPrefixes).size).toBe(names.length);
  });

  it("renders one JSON object per line for log shippers", () => {
    const [first] = buildLogLines();
    expect(first && formatLogLineJson(first)).toBe(
      JSON.stringify({
        time: new Date(toLocalTime(1, 100)).toISOString(),
        node: "redis-master",
        pid: 77,
        role: "master",
        level: "warning",
        message: "=== REDIS BUG REPORT START: Cut & paste starting from here ===",
      }),
    );
    expect(formatLogLineJson(parseLogLine("redis-master", "no time", null))).toContain('"time":null');
  });
});

describe("vedette ps output", () => {
  const getUsage = (pid: number) =>
    pid === 900 ? { rssBytes: 70_000_000, cpuMs: 3_723_000 } : { rssBytes: pid * 20_000, cpuMs: pid * 10 };
  const createProcess = (node: string, overrides: Partial<NodeProcess>): NodeProcess => ({
    node,
    state: "running",
    pid: 701,
    startedAt: FIXTURE_NOW - 93_784_000,
    reason: null,
    shouldRun: true,
    isInBackoff: false,
    ...overrides,
  });
  const stopped = { state: "stopped", pid: null, startedAt: null } as const;
  const buildRows = () => {
    const { topology, snapshot } = buildDefaultCluster();
    const processes = [
      createProcess("redis-master", {}),
      createProcess("redis-slave-1", {
        pid: 702,
        state: "waiting",
        startedAt: FIXTURE_NOW - 2000,
        reason: "only 1 of 3 Sentinels are responding; 2 are required to identify the master",
      }),
      createProcess("redis-slave-2", {
        ...stopped,
        isInBackoff: true,
        reason: "it exited 6 times within 60 s, most recently with SIGSEGV",
      }),
      createProcess("redis-slave-3", { ...stopped, shouldRun: false }),
      createProcess("redis-sentinel-1", { pid: 800 }),
      createProcess("redis-sentinel-2", { ...stopped }),
      createProcess("redis-sentinel-3", { pid: 802 }),
    ];
    return buildProcessRows(topology, processes, snapshot.supervisor, getUsage);
  };

  it("matches the golden file, with the same text in color", async () => {
    const output = renderProcessTable(buildRows(), FIXTURE_NOW, NO_COLORS);
    await expect(output).toMatchFileSnapshot(getGoldenPath("ps"));
    expect(stripVTControlCharacters(renderProcessTable(buildRows(), FIXTURE_NOW, createColors(true)))).toBe(
      output,
    );
  });

  it("reports the processes as JSON, in seconds and bytes", () => {
    const { processes } = toProcessListJson("mymaster", buildRows(), FIXTURE_NOW);
    expect(processes[0]).toEqual({
      node: "redis-master",
      kind: "redis",
      hostName: null,
      ports: [6379],
      pid: 701,
      state: "running",
      reason: null,
      shouldRun: true,
      isInBackoff: false,
      startedAt: new Date(FIXTURE_NOW - 93_784_000).toISOString(),
      uptimeSeconds: 93_784,
      rssBytes: 14_020_000,
      cpuSeconds: 7.01,
    });
    expect(processes.at(-1)).toMatchObject({
      node: "supervisor",
      kind: "supervisor",
      shouldRun: true,
      pid: 900,
    });
  });

  it("does not expect a supervisor if no node should be running", () => {
    const { topology } = createClusterBuilder().master("redis-master").sentinels(1);
    const rows = buildProcessRows(
      topology,
      [createProcess("redis-master", { ...stopped, shouldRun: false })],
      { running: false, pid: null, startedAt: null },
      getUsage,
    );
    expect(rows.at(-1)).toMatchObject({
      node: "supervisor",
      state: "stopped",
      shouldRun: false,
      rssBytes: null,
    });
  });
});

describe("vedette info output", () => {
  const { topology } = parseTopology(
    "redis: { replicas: 1 }\nsentinel: { count: 1 }\n",
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const [master, replica, sentinel] = listAllNodes(topology);
  if (!master || !replica || !sentinel) throw new Error("expected three nodes");
  const infos: NodeInfoReply[] = [
    {
      node: master,
      role: "replica",
      info: parseInfo("# Memory\r\nused_memory:1\r\n\r\n# Stats\r\nlist:a:b\r\n"),
      error: null,
    },
    { node: replica, role: null, info: null, error: "connecting to 127.0.0.1:6380: connection refused" },
    { node: sentinel, role: "sentinel", info: new Map(), error: null },
  ];

  it("shows each node's INFO under its current role", async () => {
    const output = renderNodeInfoReplies(infos, NO_COLORS);
    await expect(output).toMatchFileSnapshot(getGoldenPath("info"));
    expect(stripVTControlCharacters(renderNodeInfoReplies(infos, createColors(true)))).toBe(output);
  });

  it("parses INFO into sections for JSON output", () => {
    const { nodes } = toNodeInfoReplyJson("mymaster", infos);
    expect(nodes[0]).toMatchObject({
      node: "redis-master",
      role: "replica",
      info: { memory: { used_memory: "1" }, stats: { list: "a:b" } },
    });
    expect(nodes[1]).toMatchObject({ role: null, info: null, error: expect.stringContaining("refused") });
  });
});

describe("vedette slowlog output", () => {
  const entry = {
    id: 7,
    time: toLocalTime(5),
    durationMicros: 12_345,
    command: ["KEYS", "*"],
    client: "127.0.0.1:50000",
    clientName: null,
  };
  const events: SlowlogEvent[] = [
    { node: "redis-master", kind: "thresholds", slowlogMicros: 10_000, latencyMs: 100 },
    { node: "redis-slave-1", kind: "thresholds", slowlogMicros: -1, latencyMs: 0 },
    { node: "redis-master", kind: "slow", entry },
    {
      node: "redis-master",
      kind: "slow",
      entry: {
        ...entry,
        durationMicros: 900,
        command: ["SET", "a b", "\u001b[2J", "x".repeat(500)],
        clientName: "worker",
      },
    },
    {
      node: "redis-master",
      kind: "latency",
      sample: { event: "aof-fsync-always", time: toLocalTime(6), ms: 1250 },
    },
    { node: "redis-master", kind: "missed", count: 12 },
    { node: "redis-slave-1", kind: "lost", reason: "SLOWLOG GET 127.0.0.1:6380: the connection was closed" },
    { node: "redis-slave-1", kind: "reconnected", restarted: true },
  ];
  const render = (colors: Colors) => {
    const format = createSlowEventFormatter(["redis-master", "redis-slave-1"], colors);
    return `${events.map((event) => format(event, toLocalTime(9))).join("\n")}\n`;
  };

  it("matches the golden file and escapes control characters", async () => {
    await expect(render(NO_COLORS)).toMatchFileSnapshot(getGoldenPath("slowlog"));
    expect(stripVTControlCharacters(render(createColors(true)))).toBe(render(NO_COLORS));
  });

  it("renders one JSON object per event", () => {
    const objects: unknown[] = events.map((event) =>
      JSON.parse(formatSlowlogEventJson(event, toLocalTime(9))),
    );
    const times = { time: new Date(toLocalTime(9)).toISOString() };
    expect(objects[0]).toEqual({
      ...times,
      node: "redis-master",
      kind: "thresholds",
      slowlogLogSlowerThanMicroseconds: 10_000,
      latencyMonitorThresholdMilliseconds: 100,
    });
    expect(objects[2]).toEqual({
      time: new Date(toLocalTime(5)).toISOString(),
      node: "redis-master",
      kind: "slow",
      id: 7,
      milliseconds: 12.345,
      command: ["KEYS", "*"],
      client: "127.0.0.1:50000",
      clientName: null,
    });
    expect(objects[4]).toMatchObject({ kind: "latency", event: "aof-fsync-always", milliseconds: 1250 });
    expect(objects.slice(5)).toEqual([
      { ...times, node: "redis-master", kind: "missed", count: 12 },
      {
        ...times,
        node: "redis-slave-1",
        kind: "lost",
        reason: "SLOWLOG GET 127.0.0.1:6380: the connection was closed",
      },
      { ...times, node: "redis-slave-1", kind: "reconnected", restarted: true },
    ]);
    const command = { time: toLocalTime(5), database: 2, client: "lua", command: ["get", "a"] };
    expect(JSON.parse(formatMonitoredCommandJson("redis-master", command))).toMatchObject({
      node: "redis-master",
      kind: "command",
      database: 2,
    });
  });
});
