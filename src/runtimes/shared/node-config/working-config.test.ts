import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { buildUpdatedWorkingConfig, listPendingConfChanges } from "./working-config.ts";

const { topology } = parseTopology("", "/srv/app/vedette.yaml", "vedette.yaml");
const [sentinel] = topology.sentinel.nodes;
const TEMPLATE = "port 26379\nsentinel monitor mymaster 127.0.0.1 6379 2\n";

it("restores the monitored master and keeps the ID of a Sentinel after SENTINEL REMOVE", () => {
  const removed = "port 26379\nsentinel myid 0123456789abcdef\nsentinel known-sentinel x\n";
  const initialMaster = { master: { host: "127.0.0.1", port: 6380 }, epoch: 4 };
  if (sentinel === undefined) throw new Error("the default topology has Sentinels");
  const text = buildUpdatedWorkingConfig(
    topology,
    sentinel,
    { live: removed, appliedTemplate: TEMPLATE },
    TEMPLATE,
    initialMaster,
  );
  expect(text).toMatch(/^sentinel monitor \S+ 127\.0\.0\.1 6380 2$/m);
  expect(text).toMatch(/^sentinel config-epoch \S+ 4$/m);
  expect(text).toContain("sentinel myid 0123456789abcdef\n");
  const monitoring = `${removed}sentinel monitor ${topology.name} 127.0.0.1 6381 2\n`;
  expect(
    buildUpdatedWorkingConfig(
      topology,
      sentinel,
      { live: monitoring, appliedTemplate: TEMPLATE },
      TEMPLATE,
      initialMaster,
    ),
  ).toBe(monitoring);
});

it("repoints a Sentinel that monitors an external server only if the initial master is a managed node", () => {
  if (sentinel === undefined) throw new Error("the default topology has Sentinels");
  const live = `sentinel myid 89ab\nsentinel monitor ${topology.name} 10.0.0.9 6379 2\n`;
  const update = (host: string) =>
    buildUpdatedWorkingConfig(topology, sentinel, { live, appliedTemplate: TEMPLATE }, TEMPLATE, {
      master: { host, port: 6379 },
      epoch: 5,
    });
  expect(update("10.0.0.9")).toBe(live);
  expect(update("127.0.0.1")).toMatch(/^sentinel monitor \S+ 127\.0\.0\.1 6379 2$/m);
  expect(update("127.0.0.1")).toContain("sentinel myid 89ab");
});

it("applies template changes to directives that Valkey renamed and restores their Redis names", () => {
  const [node] = topology.redis.nodes;
  const installed = "slowlog-max-len 128\nslowlog-log-slower-than 10\nmasterauth old\n";
  const live =
    'commandlog-slow-execution-max-len 128\ncommandlog-execution-slower-than 10\nprimaryauth "old"\n';
  const template = "slowlog-max-len 256\nslowlog-log-slower-than 10\n";
  const lines = buildUpdatedWorkingConfig(
    topology,
    node,
    { live, appliedTemplate: installed },
    template,
    null,
  ).split("\n");
  expect(lines.filter((line) => /^\w/.test(line)).toSorted()).toEqual([
    "slowlog-log-slower-than 10",
    "slowlog-max-len 256",
  ]);
});

it("lists appendonly as pending if only the working copy has changed", () => {
  const template = "appendonly YES\n";
  expect(listPendingConfChanges({ live: "appendonly no\n", appliedTemplate: template }, template)).toEqual([
    { name: "appendonly", from: ["appendonly no"], to: ["appendonly yes"] },
  ]);
});

it("lists no change for lines that a client has added, even if they are malformed", () => {
  const template = "appendonly yes\n";
  const live = `${template}x "\nappendonly no\n`;
  expect(listPendingConfChanges({ live, appliedTemplate: template }, template)).toEqual([]);
});
