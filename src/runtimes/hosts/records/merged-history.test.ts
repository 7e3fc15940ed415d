import { appendFileSync, mkdirSync, renameSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { InMemoryHosts } from "../../../../test/support/fakes/in-memory-hosts.ts";
import { HISTORY_MAX_BYTES, type HistoryEvent } from "../../../state/history-file.ts";
import { mergeHostEvents } from "./merged-history.ts";

const append = (hosts: InMemoryHosts, name: string, time: number) =>
  hosts.openStore(name).appendEvent({ time, kind: "drill", by: name });

async function readTimesOn(hosts: InMemoryHosts, names: string): Promise<string[]> {
  const times: string[] = [];
  for (const name of names)
    times.push((await hosts.openStore(name).readHistory()).map(({ time }) => time).join());
  return times;
}

it("gives every host each event once and in order, also across restarts and a rotation", async () => {
  const hosts = new InMemoryHosts();
  await append(hosts, "a", 1);
  await append(hosts, "b", 3);
  await readTimesOn(hosts, "abc");
  await append(hosts, "a", 2);
  const { history } = hosts.getPaths("a");
  appendFileSync(history, '{"time":');
  renameSync(history, `${history}.1`);
  await append(hosts, "a", 4);
  hosts.restartAgent("c");
  expect(await readTimesOn(hosts, "abc")).toEqual(["1,2,3,4", "1,2,3,4", "1,2,3,4"]);
  hosts.isolate("c");
  expect(await readTimesOn(hosts, "c")).toEqual(["1,2,3,4"]);
  expect(hosts.agentErrors).toEqual([]);
});

it.each([
  ["wiped", "a", (hosts: InMemoryHosts) => hosts.wipe("a")],
  ["removed", "d", (hosts: InMemoryHosts) => hosts.setHosts("b", "c", "d")],
])("keeps the events of a %s host, and gives them to its replacement", async (_, next, replace) => {
  const hosts = new InMemoryHosts();
  await append(hosts, "a", 1);
  await readTimesOn(hosts, "bc");
  replace(hosts);
  await append(hosts, next, 2);
  expect(await readTimesOn(hosts, `bc${next}`)).toEqual(["1,2", "1,2", "1,2"]);
  expect(await hosts.openStore(next).followHistory().tail(5)).toMatchObject([{ time: 1 }, { time: 2 }]);
});

it("fetches the events again that a power failure has removed from a copy", async () => {
  const hosts = new InMemoryHosts();
  await append(hosts, "a", 1);
  await append(hosts, "a", 2);
  await readTimesOn(hosts, "b");
  const copy = join(hosts.getPaths("b").root, "peers/a/history.jsonl");
  truncateSync(copy, statSync(copy).size - 5);
  expect(await readTimesOn(hosts, "b")).toEqual(["1,2"]);
});

it("catches up with a long history in one read, and rotates the copy", async () => {
  const hosts = new InMemoryHosts();
  const { root, history } = hosts.getPaths("a");
  mkdirSync(root, { recursive: true });
  const cause = "x".repeat(HISTORY_MAX_BYTES / 100);
  for (let time = 0; time < 130; time += 1)
    appendFileSync(history, `${JSON.stringify({ time, kind: "drill", by: "a", cause })}\n`);
  expect(await hosts.openStore("b").readHistory()).toHaveLength(130);
  const copy = join(hosts.getPaths("b").root, "peers/a/history.jsonl");
  expect(statSync(copy).size).toBeLessThan(HISTORY_MAX_BYTES);
});

const FAILOVER: HistoryEvent = {
  time: 1_000,
  kind: "failover",
  from: "x",
  to: "y",
  epoch: 1,
  by: "supervisor",
};

it("keeps the more detailed of two reports of one failover", () => {
  const requested = { ...FAILOVER, time: 1_200, requestedAt: 900 };
  const later = { ...FAILOVER, time: 3_600_000 };
  expect(mergeHostEvents([FAILOVER, requested, later], new Set())).toEqual([requested, later]);
});

it("gives a follower each new event once, also a failover whose reports arrive separately", async () => {
  const hosts = new InMemoryHosts();
  const reader = hosts.openStore("c").followHistory();
  const readNew = () => (hosts.advance(1_000), reader.readNew());
  expect(await reader.tail(10)).toEqual([]);
  await hosts.openStore("a").appendEvent(FAILOVER);
  await append(hosts, "a", 2_000);
  expect(await readNew()).toMatchObject([FAILOVER, { time: 2_000 }]);
  await hosts.openStore("b").appendEvent({ ...FAILOVER, time: 1_300 });
  hosts.wipe("a");
  await append(hosts, "a", 3_000);
  expect(await readNew()).toMatchObject([{ time: 3_000 }]);
});
