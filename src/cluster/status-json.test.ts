import { expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../test/support/cluster-builder.ts";
import { evaluateFindings } from "./evaluate-findings.ts";
import type { Progress } from "./snapshot.ts";
import { toSentinelStatusJson, toStatusJson } from "./status-json.ts";
import { isCommandField, readDocumentedFields } from "../../test/support/documented-fields.ts";

const getGoldenPath = (name: string) => new URL(`../../test/golden/${name}`, import.meta.url).pathname;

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

it("has every field documented in docs/reference/json-output.md", () => {
  const status = buildStatusJson(buildDefaultCluster());
  const progress: Progress = { work: "load", done: 1, total: 2, unit: "bytes" };
  const listFields = (prefix: string, value: object) => Object.keys(value).map((key) => prefix + key);
  expect(readDocumentedFields("status")).toEqual([
    ...listFields("", status).filter(isCommandField),
    ...listFields("writes.", status.writes),
    ...listFields("master.", status.master ?? {}),
    ...listFields("quorum.", status.quorum),
    ...listFields("nodes[].", status.nodes[0] ?? {}),
    ...listFields("nodes[].progress.", progress),
    ...listFields("sentinels[].", status.sentinels[0] ?? {}),
    ...listFields("findings[].", status.findings[0] ?? {}),
  ]);
});

it("outputs only the documented fields for sentinel-status", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const { sentinels, ...status } = toSentinelStatusJson(topology, snapshot);
  expect(readDocumentedFields("sentinel-status")).toEqual([
    ...Object.keys(status).filter(isCommandField),
    ...Object.keys(sentinels[0] ?? {}).map((key) => `sentinels[].${key}`),
  ]);
});
