import { expect, it } from "vitest";
import { parseTopology } from "../topology/load.ts";
import { allNodes } from "../topology/model.ts";
import { followed, livedEpoch, sentinelRecord } from "./records.ts";
import { hasOtherPlaces, readdressed, withPlaces, type Placed } from "./readdress.ts";

const topologyAt = (port: number) =>
  parseTopology(`redis: { port: ${port} }`, "/srv/vedette.yaml", "vedette.yaml").topology;
const placed = (port: number): Placed[] =>
  allNodes(topologyAt(port)).map(({ id, host, port: at }) => ({ id, host, port: at }));

const SENTINEL = `sentinel myid 0123
sentinel monitor mymaster 127.0.0.1 6380 2
sentinel config-epoch mymaster 3
sentinel known-replica mymaster 127.0.0.1 6379
sentinel known-replica mymaster "127.0.0.1" 7999
sentinel known-sentinel mymaster 127.0.0.1 26380 89ab`;

const conf = (port: number, follows: number) => `port ${port}\nreplicaof 127.0.0.1 ${follows}\nmaxmemory 1gb`;

it("a Sentinel finds its nodes where they are now, under the epoch that it had", () => {
  const now = readdressed(topologyAt(6380), { conf: SENTINEL, started: null }, placed(6379)).conf ?? "";
  expect(sentinelRecord("a", "mymaster", now)).toMatchObject({
    master: { host: "127.0.0.1", port: 6381 },
    epoch: 3,
  });
  expect(now).toContain("\nsentinel known-replica mymaster 127.0.0.1 6380\n");
  expect(now).toContain("\nsentinel known-sentinel mymaster 127.0.0.1 26380 89ab");
  expect(now).toContain('\nsentinel known-replica mymaster "127.0.0.1" 7999\n'); // none of the cluster's
});

it.each([
  ["was started so", "3 replica 127.0.0.1 6379\n", 3],
  ["was redirected since", "3 replica 127.0.0.1 6382\n", 4],
  ["has an empty start record", "", null],
])(
  "a replica that %s follows the same node, and has lived through no other epoch for it",
  (_, started, epoch) => {
    const before = { conf: conf(6380, 6379), started };
    const now = readdressed(topologyAt(7000), before, placed(6379));
    expect(followed(now.conf ?? "")).toEqual({ host: "127.0.0.1", port: 7000 });
    for (const beside of [before.conf, now.conf ?? ""])
      expect(livedEpoch(now.started, followed(beside))).toBe(epoch);
  },
);

it("is not carried further where somebody died between two nodes, though one's new address is another's old one", () => {
  const once = readdressed(topologyAt(6380), { conf: conf(6380, 6379), started: null }, placed(6379));
  expect(readdressed(topologyAt(6380), once, placed(6379))).toEqual(once);
  const further = readdressed(topologyAt(6381), once, placed(6379));
  expect(followed(further.conf ?? "")).toEqual({ host: "127.0.0.1", port: 6381 });
});

it("a node that has left is not taken for the one that has its address now", () => {
  const { topology } = parseTopology(
    "redis: { port: 6380, replicas: 2 }",
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const conf = (master: number) =>
    `sentinel monitor mymaster 127.0.0.1 ${master} 2\nsentinel known-replica mymaster 127.0.0.1 6382\nsentinel known-replica mymaster 127.0.0.1 6381`;
  const now = (master: number) =>
    readdressed(topology, { conf: conf(master), started: null }, placed(6379)).conf ?? "";
  expect(now(6379).match(/known-replica.*/g)).toEqual(["known-replica mymaster 127.0.0.1 6382"]);
  expect(sentinelRecord("a", "mymaster", now(6382)).master?.host).toBe("redis-slave-3.invalid");
});

it("a Sentinel that has met nodes in both places knows each once, and no master as a replica of itself", () => {
  const met = `sentinel monitor mymaster 127.0.0.1 7001 2
sentinel known-replica mymaster 127.0.0.1 6380
sentinel known-replica mymaster 127.0.0.1 6381
sentinel known-replica mymaster 127.0.0.1 7002`;
  const both = [...placed(7000), ...placed(6379)];
  const now = readdressed(topologyAt(7000), { conf: met, started: null }, both).conf ?? "";
  expect(now.match(/(monitor|known-).*/g)).toEqual([
    "monitor mymaster 127.0.0.1 7001 2",
    "known-replica mymaster 127.0.0.1 7002",
  ]);
});

it("a configuration tells by itself that nodes have moved, and where they were", () => {
  const written = withPlaces(topologyAt(6379), conf(6380, 6379));
  expect([6379, 7000].map((port) => hasOtherPlaces(topologyAt(port), written))).toEqual([false, true]);
  const now = readdressed(topologyAt(7000), { conf: written, started: null }, []).conf ?? "";
  expect(now).toContain("replicaof 127.0.0.1 7000");
  expect(hasOtherPlaces(topologyAt(7000), now)).toBe(false);
  const atOtherHost = written.replace("is at 127.0.0.1", "is at 10.0.0.7");
  expect(hasOtherPlaces(topologyAt(6379), atOtherHost)).toBe(true);
});

it("nothing is made of nothing, nor of a cluster that has no marker", () => {
  const nothing = { conf: null, started: null };
  expect(readdressed(topologyAt(6380), nothing, placed(6379))).toEqual(nothing);
  const unmarked = { conf: SENTINEL, started: "0 master \n" };
  expect(readdressed(topologyAt(6379), unmarked, [])).toEqual(unmarked);
});
