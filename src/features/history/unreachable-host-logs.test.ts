import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { Context } from "../../engine/context.ts";
import { parseLogLine } from "../../runtimes/shared/logs/log-lines.ts";
import { selectLogs } from "./cluster-logs.ts";
import { LogHostMonitor } from "./unreachable-host-logs.ts";

const { topology } = parseTestTopology("hosts: [a, b, c]");
const NOW = 1_000;

it("selects the supervisors of all hosts by their common name", () => {
  expect(selectLogs(topology, ["supervisor", "agent-b"])).toEqual([
    "supervisor-a",
    "supervisor-b",
    "supervisor-c",
    "agent-b",
  ]);
});

it("reports each change of a selected host once, and skips its old lines when it returns", async () => {
  let lostHosts = ["b", "c"];
  const inspect = async () =>
    lostHosts.map((hostName) => ({ hostName, state: "unknown", reason: "no reply" }));
  const ctx = { topology, clock: { now: () => NOW }, runtime: { nodes: { inspect } } } as unknown as Context;
  const warnings: string[] = [];
  const monitor = new LogHostMonitor(ctx, ["redis-a", "redis-b"], (line) => warnings.push(line));
  expect([await monitor.check(), await monitor.check()]).toEqual([false, false]);
  lostHosts = ["c"];
  expect(await monitor.check()).toBe(true);
  expect(warnings).toEqual([
    "warning: cannot read the logs of host b: no reply",
    "host b is reachable again",
  ]);
  const isNew = (node: string, time: number) => monitor.isNewLine(parseLogLine(node, "text", time));
  expect([isNew("redis-b", NOW - 1), isNew("redis-b", NOW), isNew("redis-a", NOW - 1)]).toEqual([
    false,
    true,
    true,
  ]);
});
