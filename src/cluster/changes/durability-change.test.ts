import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { describeDurabilityLoss, getEffectiveDurability } from "./durability-change.ts";

const parse = (yaml: string) => parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology;
const describeEdit = (from: string, to: string) =>
  describeDurabilityLoss(getEffectiveDurability(parse(from)), parse(to));

it.each([
  ["durability: confirmed", "profile: cache", "confirmed to async"],
  ["durability: confirmed", "", "confirmed to fenced"],
  ["", "profile: cache", "fenced to async"],
  ["", "redis: { replicas: 1 }", "fenced to async"],
  ["profile: store\nredis: { replicas: 1 }", "redis: { replicas: 1 }", "fenced to async"],
  ["durability: confirmed", "redis: { replicas: 1 }", "confirmed to async"],
  ["durability: confirmed", "durability: fenced", "confirmed to fenced"],
  ["durability: confirmed", "profile: store", "confirmed to fenced"],
  ["durability: fenced", "durability: async", "fenced to async"],
  ["profile: store", "durability: async", "fenced to async"],
  ["profile: store", "profile: store\nredis: { config: { min-replicas-max-lag: 0 } }", "fenced to async"],
  ["redis: { config: { min-replicas-to-write: 1 } }", "durability: async", "fenced to async"],
])("reports the edit from %j to %j", (from, to, expected) => {
  expect(describeEdit(from, to)).toContain(expected);
});

it.each([
  ["", "durability: confirmed"],
  ["", "durability: fenced\nredis: { replicas: 1 }"],
  ["durability: fenced", "profile: store"],
  ["durability: confirmed\nredis: { replicas: 4 }", "durability: confirmed"],
])("accepts the edit from %j to %j", (from, to) => {
  expect(describeEdit(from, to)).toBeNull();
});
