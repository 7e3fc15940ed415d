import { expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { toStatusJson } from "./status-json.ts";

const getGoldenPath = (name: string) => new URL(`../../../test/golden/${name}`, import.meta.url).pathname;

function buildStatusJson(builder: ReturnType<typeof createClusterBuilder>) {
  const { topology, snapshot } = builder;
  return toStatusJson(topology, snapshot, evaluateFindings(topology, snapshot), builder.availability);
}

it("matches the golden files for a healthy and a degraded cluster", async () => {
  const broken = createClusterBuilder()
    .master("redis-master")
    .replica(
      "redis-slave-1",
      createUnreachableStatus("unreachable", "INFO 127.0.0.1:6380: timed out after 500 ms"),
    )
    .sentinels(2)
    .sentinelDown("redis-sentinel-3");
  await expect(`${JSON.stringify(buildStatusJson(buildDefaultCluster()), null, 2)}\n`).toMatchFileSnapshot(
    getGoldenPath("status-healthy.json"),
  );
  await expect(`${JSON.stringify(buildStatusJson(broken), null, 2)}\n`).toMatchFileSnapshot(
    getGoldenPath("status-degraded.json"),
  );
});

it("outputs null for an unknown master, and a null node for an unmanaged master", () => {
  expect(buildStatusJson(buildDefaultCluster().reportedMaster(null)).master).toBeNull();
  expect(
    buildStatusJson(buildDefaultCluster().reportedMaster({ host: "10.0.0.9", port: 1, node: null })).master,
  ).toEqual({
    node: null,
    host: "10.0.0.9",
    port: 1,
  });
});
