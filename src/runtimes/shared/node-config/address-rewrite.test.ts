import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { listAllNodes } from "../../../config/topology.ts";
import {
  parseReplicaOf,
  computeReachedEpoch,
  parseSentinelOnDiskState,
} from "../../interface/node-records.ts";
import {
  hasOutdatedAddresses,
  rewriteNodeAddresses,
  withAddressComments,
  type NodeAddress,
} from "./address-rewrite.ts";

const createTopology = (port: number) =>
  parseTopology(`redis: { port: ${port} }`, "/srv/vedette.yaml", "vedette.yaml").topology;
const listAddresses = (port: number): NodeAddress[] =>
  listAllNodes(createTopology(port)).map(({ id, host, port: at }) => ({ id, host, port: at }));

const SENTINEL_CONF = `sentinel myid 0123
sentinel monitor mymaster 127.0.0.1 6380 2
sentinel config-epoch mymaster 3
sentinel known-replica mymaster 127.0.0.1 6379
sentinel known-replica mymaster "127.0.0.1" 7999
sentinel known-sentinel mymaster 127.0.0.1 26380 89ab`;

const buildReplicaConf = (port: number, masterPort: number) =>
  `port ${port}\nreplicaof 127.0.0.1 ${masterPort}\nmaxmemory 1gb`;

it("updates a Sentinel's node addresses and keeps its epoch", () => {
  const rewritten =
    rewriteNodeAddresses(
      createTopology(6380),
      { conf: SENTINEL_CONF, startRecord: null },
      listAddresses(6379),
    ).conf ?? "";
  expect(parseSentinelOnDiskState("a", "mymaster", rewritten)).toMatchObject({
    master: { host: "127.0.0.1", port: 6381 },
    epoch: 3,
  });
  expect(rewritten).toContain("\nsentinel known-replica mymaster 127.0.0.1 6380\n");
  expect(rewritten).toContain("\nsentinel known-sentinel mymaster 127.0.0.1 26380 89ab");
  expect(rewritten).toContain('\nsentinel known-replica mymaster "127.0.0.1" 7999\n'); // not a node of this cluster
});

it.each([
  ["started as a replica of its master", "3 replica 127.0.0.1 6379\n", 3],
  ["was reconfigured after its start", "3 replica 127.0.0.1 6382\n", 4],
  ["has an empty start record", "", null],
])("keeps the master and the epoch of a replica that %s", (_, started, epoch) => {
  const before = { conf: buildReplicaConf(6380, 6379), startRecord: started };
  const rewritten = rewriteNodeAddresses(createTopology(7000), before, listAddresses(6379));
  expect(parseReplicaOf(rewritten.conf ?? "")).toEqual({ host: "127.0.0.1", port: 7000 });
  for (const confText of [before.conf, rewritten.conf ?? ""])
    expect(computeReachedEpoch(rewritten.startRecord, parseReplicaOf(confText))).toBe(epoch);
});

it("does not rewrite twice after an interruption, even if a new address is another node's old one", () => {
  const once = rewriteNodeAddresses(
    createTopology(6380),
    { conf: buildReplicaConf(6380, 6379), startRecord: null },
    listAddresses(6379),
  );
  expect(rewriteNodeAddresses(createTopology(6380), once, listAddresses(6379))).toEqual(once);
  const movedAgain = rewriteNodeAddresses(createTopology(6381), once, listAddresses(6379));
  expect(parseReplicaOf(movedAgain.conf ?? "")).toEqual({ host: "127.0.0.1", port: 6381 });
});

it("does not confuse a removed node with the node that now has its address", () => {
  const { topology } = parseTopology(
    "redis: { port: 6380, replicas: 2 }",
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const buildSentinelConf = (master: number) =>
    `sentinel monitor mymaster 127.0.0.1 ${master} 2\nsentinel known-replica mymaster 127.0.0.1 6382\nsentinel known-replica mymaster 127.0.0.1 6381`;
  const rewrite = (master: number) =>
    rewriteNodeAddresses(
      topology,
      { conf: buildSentinelConf(master), startRecord: null },
      listAddresses(6379),
    ).conf ?? "";
  expect(rewrite(6379).match(/known-replica.*/g)).toEqual(["known-replica mymaster 127.0.0.1 6382"]);
  expect(parseSentinelOnDiskState("a", "mymaster", rewrite(6382)).master?.host).toBe("redis-slave-3.invalid");
});

it("removes duplicates, and the master as its own replica, from a Sentinel that knows both addresses", () => {
  const sentinelConf = `sentinel monitor mymaster 127.0.0.1 7001 2
sentinel known-replica mymaster 127.0.0.1 6380
sentinel known-replica mymaster 127.0.0.1 6381
sentinel known-replica mymaster 127.0.0.1 7002`;
  const both = [...listAddresses(7000), ...listAddresses(6379)];
  const rewritten =
    rewriteNodeAddresses(createTopology(7000), { conf: sentinelConf, startRecord: null }, both).conf ?? "";
  expect(rewritten.match(/(monitor|known-).*/g)).toEqual([
    "monitor mymaster 127.0.0.1 7001 2",
    "known-replica mymaster 127.0.0.1 7002",
  ]);
});

it("detects and rewrites moved nodes from the configuration's address comments alone", () => {
  const written = withAddressComments(createTopology(6379), buildReplicaConf(6380, 6379));
  expect([6379, 7000].map((port) => hasOutdatedAddresses(createTopology(port), written))).toEqual([
    false,
    true,
  ]);
  const rewritten =
    rewriteNodeAddresses(createTopology(7000), { conf: written, startRecord: null }, []).conf ?? "";
  expect(rewritten).toContain("replicaof 127.0.0.1 7000");
  expect(hasOutdatedAddresses(createTopology(7000), rewritten)).toBe(false);
  const atOtherHost = written.replace("is at 127.0.0.1", "is at 10.0.0.7");
  expect(hasOutdatedAddresses(createTopology(6379), atOtherHost)).toBe(true);
});

it("changes nothing if there is no configuration or no recorded address", () => {
  const nothing = { conf: null, startRecord: null };
  expect(rewriteNodeAddresses(createTopology(6380), nothing, listAddresses(6379))).toEqual(nothing);
  const unmarked = { conf: SENTINEL_CONF, startRecord: "0 master \n" };
  expect(rewriteNodeAddresses(createTopology(6379), unmarked, [])).toEqual(unmarked);
});
