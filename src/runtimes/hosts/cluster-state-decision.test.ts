import { expect, it } from "vitest";
import { listHostsWithOtherConfig } from "./cluster-state-decision.ts";

it.each([
  ["all hosts agree", ["new", "new", "new"], 3, []],
  ["one host missed a deployment", ["old", "new", "new"], 3, ["a"]],
  ["two hosts missed different deployments", ["new", "old", "new", undefined, "new"], 5, ["b", "d"]],
  ["no configuration has a majority", ["old", "new"], 3, []],
  ["the hosts that agree are only a majority of those that reply", ["old", "old", "new"], 5, []],
])("lists the hosts with another configuration if %s", (_, ids, hostCount, expected) => {
  const hosts = ids.map((configId, index) => ({ hostName: "abcde".charAt(index), configId }));
  expect(listHostsWithOtherConfig(hosts, hostCount)).toEqual(expected);
});
