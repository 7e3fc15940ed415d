import { expect, it } from "vitest";
import { parseTopology } from "../config/load-topology.ts";
import { describeDurabilityLoss, getEffectiveDurability } from "./durability-change.ts";

const parse = (yaml: string) => parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology;
const describeEdit = (from: string, to: string) =>
  describeDurabilityLoss(getEffectiveDurability(parse(from)), parse(to));

it.each([
  ["durability: confirmed", "", "confirmed to async"],
  ["durability: confirmed", "durability: fenced", "confirmed to fenced"],
  ["durability: confirmed", "profile: store", "confirmed to fenced"],
  ["durability: fenced", "durability: async", "fenced to async"],
  ["profile: store", "redis: { config: { maxmemory-policy: noeviction } }", "fenced to async"],
  ["profile: store", "profile: store\nredis: { config: { min-replicas-max-lag: 0 } }", "fenced to async"],
  ["redis: { config: { min-replicas-to-write: 1 } }", "", "fenced to async"],
])("reports the edit from %j to %j", (from, to, expected) => {
  expect(describeEdit(from, to)).toContain(expected);
});

it.each([
  ["", "durability: confirmed"],
  ["durability: fenced", "profile: store"],
  ["durability: confirmed\nredis: { replicas: 4 }", "durability: confirmed"],
])("accepts the edit from %j to %j", (from, to) => {
  expect(describeEdit(from, to)).toBeNull();
});
