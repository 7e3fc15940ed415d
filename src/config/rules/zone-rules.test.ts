import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { listCriticalFailureDomains } from "./zone-rules.ts";

/** Parses hosts such as `x`, `y witness` and `-`, which has no zone. They are named h0, h1 and so on. */
function parseHosts(zones: readonly string[], settings = "") {
  const hosts = zones.map((text, index) => {
    const [zone, witness] = text.split(" ");
    return { ssh: `h${index}`, ...(zone !== "-" && { zone }), witness: witness !== undefined };
  });
  return parseTestTopology(`hosts: ${JSON.stringify(hosts)}\n${settings}`);
}

it.each([
  [["x", "y", "z"], "durability: async"],
  [["x", "y", "z"], "durability: fenced"],
  [["x", "y", "z"], "durability: confirmed"],
  [["x", "y", "z witness"], "durability: async"],
  [["x", "x", "y", "y", "z"], "durability: confirmed"],
  [["x", "x", "y", "y", "z witness"], "durability: fenced"],
])("finds that the zones %j survive the loss of any one with %s", (zones, settings) => {
  expect(listCriticalFailureDomains(parseHosts(zones, settings).topology)).toEqual([]);
});

it.each([
  [["x", "x", "y"], "", ["zone x: 1 of 3 Sentinels would remain, but a failover requires 2"]],
  [["x", "x", "y witness", "y witness", "z witness"], "", ["zone x: no data node would remain"]],
  [["x", "x", "y", "y", "z"], "sentinel: { quorum: 4 }", ["zone x: 3 of 5", "zone y: 3 of 5"]],
  [["x", "x", "-"], "sentinel: { quorum: 3 }", ["zone x: 1 of 3", "host h2: 2 of 3"]],
  [
    ["x", "y", "z witness"],
    "durability: fenced",
    ["zone x: the master would reject writes", "zone y: the master would reject writes"],
  ],
  [
    ["x", "x", "y", "y", "z witness"],
    "durability: confirmed",
    ["zone x: the master would reject writes", "zone y: the master would reject writes"],
  ],
  [
    ["x", "y", "z witness"],
    "redis: { nodes: { redis-h0: { config: { replica-priority: 0 } } } }",
    ["zone y: every remaining data node has replica-priority 0"],
  ],
])("names the critical failure domains of %j with %j", (zones, settings, expected) => {
  expect(listCriticalFailureDomains(parseHosts(zones, settings).topology)).toEqual(
    expected.map((text) => expect.stringContaining(text)),
  );
});

it.each([
  [["x", "y", "z"], "sentinel: { quorum: 3 }", 3],
  [["-", "-", "-"], "sentinel: { quorum: 3 }", 3],
  [["-", "-", "- witness"], "profile: store", 2],
  [["-", "-", "- witness"], "durability: fenced", 2],
  [["-", "-", "-"], "redis: { config: { min-replicas-to-write: 2 } }", 3],
  [["-", "-", "- witness"], "redis: { nodes: { redis-h0: { config: { replica-priority: 0 } } } }", 1],
  [["-", "-", "- witness"], "profile: store\nredis: { config: { min-replicas-to-write: 0 } }", 0],
  [["-", "-", "-"], "profile: store", 0],
])("gives advice about the critical failure domains of %j with %j", (zones, settings, count) => {
  const { advice } = parseHosts(zones, settings);
  expect(advice.filter(({ message }) => message.includes("would not survive"))).toHaveLength(count);
});

it.each([
  ["profile: store\nredis: { replicas: 1 }", ["profile"]],
  ["redis: { replicas: 2, config: { min-replicas-to-write: 2 } }", ["redis.config.min-replicas-to-write"]],
  ["profile: store\nredis: { replicas: 2 }", []],
])("gives advice without hosts if writes need every node: %j", (settings, keys) => {
  const advice = parseTestTopology(settings).advice.filter(({ message }) =>
    message.includes("writes are rejected"),
  );
  expect(advice.map(({ key }) => key)).toEqual(keys);
});
