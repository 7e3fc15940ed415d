import { expect, it } from "vitest";
import { createActivityReport, createClientGroup } from "../../../test/support/fixtures/activity-fixtures.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { listLargestGroups } from "./client-limits.ts";

const createHosts = (name: string, count: number) =>
  [1, 2, 3, 4].map((index) => createClientGroup({ name, count, host: `10.0.1.${index}` }));

it.each([
  ["one client that leaks", [createClientGroup({ name: "web-*", count: 850 })], "web-*"],
  ["a client that leaks on 20 hosts", createHosts("web-*", 45), "web-*"],
  [
    "no bystander of a client that leaks on 85 hosts",
    [createClientGroup({ name: "billing", count: 50 }), ...createHosts("web-*", 10)],
    undefined,
  ],
])("names %s among 900 connections", (_, clientGroups, name) => {
  const report = createActivityReport({ clients: 900, maxClients: 1_000, clientGroups });
  const masterActivity = { conditions: ["clients" as const], report };
  const [largest] = listLargestGroups({ ...buildDefaultCluster().snapshot, masterActivity }, report.node);
  expect(largest?.name).toBe(name);
});
