import { expect, it } from "vitest";
import { createActivityReport } from "../../../../test/support/fixtures/activity-fixtures.ts";
import { ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import { parseSlowlog } from "../../../redis/diagnostic-replies.ts";
import { findSlowLogClients, summarizeClients } from "./client-groups.ts";

const listClients = (count: number, name: string, fields = "") =>
  Array.from(
    { length: count },
    (_, index) =>
      `addr=10.0.0.5:${index} name=${name} idle=0 flags=N tot-mem=100 cmd=get user=app ${fields}\n`,
  ).join("");

it("keeps the groups with the most connections, the largest buffers and the top command", () => {
  const crowd = "ghijklmnopqrstuvwxyz"
    .split("")
    .map((letter) => listClients(5, `pool-${letter}`))
    .join("");
  const list =
    crowd +
    listClients(50, "leak-17", "idle=99 cmd=NULL") +
    listClients(1, "feed", "tot-mem=9000000") +
    listClients(1, "cron", "cmd=keys") +
    listClients(1, "replica", "flags=S tot-mem=99000000");
  const { groups } = summarizeClients(list, ["KEYS"]);
  expect(groups[0]).toMatchObject({
    name: "leak-*",
    host: "10.0.0.5",
    count: 50,
    idleCount: 50,
    lastCommand: null,
  });
  expect(groups.map(({ name }) => name)).toEqual(expect.arrayContaining(["feed", "cron"]));
  expect(groups.map(({ name }) => name)).not.toContain("replica");
  expect(groups.length).toBeLessThanOrEqual(10);
});

it.each([
  ["sub=7 ssub=3", { channels: 20 }],
  ["psub=9", { patterns: 18 }],
  ["watch=4", { watchedKeys: 8 }],
  ["flags=tB", { trackingClients: 2 }],
  ["flags=x multi=6", { queuedCommands: 12 }],
  ["flags=b", { blockedClients: 2, watchedKeys: null }],
])("keeps a small group that leads in a holding (%s)", (fields, holdings) => {
  const crowd = "ghijklmnop"
    .split("")
    .map((letter) => listClients(5, `pool-${letter}`, "multi=-1"))
    .join("");
  const { groups } = summarizeClients(crowd + listClients(2, "gateway", fields), []);
  expect(groups.find(({ name }) => name === "gateway")).toMatchObject(holdings);
  expect(groups[0]).toMatchObject({ queuedCommands: 0, holderAddress: null });
});

it("gives the address of the one subscriber among unnamed connections", () => {
  const list = listClients(40, "") + listClients(1, "", "addr=10.0.0.5:777 sub=9000");
  expect(summarizeClients(list, []).groups).toMatchObject([{ count: 41, holderAddress: "10.0.0.5:777" }]);
});

it("reads a recorded group that has no holdings", () => {
  const group = {
    name: "web",
    user: "app",
    host: "::1",
    address: null,
    count: 1,
    idleCount: 0,
    bufferBytes: 1,
    lastCommand: null,
  };
  expect(
    ActivityReport.parse({ ...createActivityReport(), clientGroups: [group] }).clientGroups,
  ).toMatchObject([{ ...group, channels: 0, watchedKeys: null }]);
});

it("finds the one connection that runs a command among unnamed ones", () => {
  const list =
    listClients(40, "") +
    listClients(1, "", "addr=10.0.0.5:777 cmd=keys") +
    listClients(3, "", "cmd=keys idle=60");
  expect(summarizeClients(list, ["KEYS"]).likelyClients.get("KEYS")).toMatchObject([
    { name: null, count: 1, address: "10.0.0.5:777" },
  ]);
});

it.each([
  ["rbp=5", "rbp=16384"],
  ["age=9 tot-cmds=90", "age=9 tot-cmds=9000000"],
])("ranks one pipelining client above many quiet ones (%s)", (quiet, flood) => {
  const list = listClients(40, "web", quiet) + listClients(1, "import", flood);
  expect(summarizeClients(list, ["GET"]).likelyClients.get("GET")?.[0]?.name).toBe("import");
});

it("ranks the clients of the slow log by their time, also those that have disconnected", () => {
  const log = parseSlowlog([
    [3, 1, 10_000, ["keys", "a"], "10.0.0.5:0", "web"],
    [2, 1, 50_000, ["keys", "secret*"], "[::1]:5001", "cron-1"],
    [1, 1, 90_000, ["keys", "a"], "?:0", ""],
  ]);
  expect(findSlowLogClients(log, listClients(20, "web"))).toMatchObject([
    { name: "cron-*", host: "::1", user: "unknown", address: null },
    { name: "web", user: "app", address: "10.0.0.5:0", count: 1 },
  ]);
});
