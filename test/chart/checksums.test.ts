import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { expect, it } from "vitest";
import { toInContainerTopology } from "../../src/config/container-view.ts";
import { parseTopology } from "../../src/config/load-topology.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { renderContainerNodeConf } from "../../src/render/compose/docker-config-files.ts";
import { buildContainerStartEnv, buildNodeRunnerEnv } from "../../src/render/node-start-env.ts";
import { findObject, renderTemplates } from "../support/kubernetes/helm.ts";

/** Returns the checksum of each kind of pod, and what the init containers of the nodes write at their start. */
async function renderPods(config: object) {
  const objects = await renderTemplates({ config });
  const getChecksum = (kind: string, name: string) =>
    (findObject(objects, kind, `cache-${name}`) as unknown as StatefulSet).spec!.template.metadata!
      .annotations!["checksum/config"];
  const text = findObject(objects, "ConfigMap", "cache-topology").data!["vedette.yaml"]!;
  const view = toInContainerTopology(parseTopology(text, "/state/vedette.yaml", "vedette.yaml").topology);
  return {
    supervisor: getChecksum("StatefulSet", "supervisor"),
    roleLabeler: getChecksum("Deployment", "role-labeler"),
    redis: getChecksum("StatefulSet", "redis"),
    sentinel: getChecksum("StatefulSet", "sentinel"),
    nodeFiles: JSON.stringify(
      listAllNodes(view).map((node) => [
        renderContainerNodeConf(view, node),
        buildContainerStartEnv(view, node),
        buildNodeRunnerEnv(view),
      ]),
    ),
  };
}

/** Returns the names of the results of `renderPods` that `config` changes. */
async function listChanges(config: object): Promise<string[]> {
  const [before, after] = await Promise.all([renderPods({}), renderPods(config)]);
  return (Object.keys(before) as (keyof typeof before)[]).filter((name) => before[name] !== after[name]);
}

it.each([
  { lostWrites: { keep: "7d", maxSize: "2gb" } },
  { backup: { schedule: "0 2 * * *" } },
  { slo: { writeGap: "1s" } },
  { logs: { maxSize: "1mb" } },
])("replaces the supervisor but no node for %j, which no node reads", async (config) => {
  expect(await listChanges(config)).toEqual(["supervisor", "roleLabeler"]);
});

it.each([
  { redis: { config: { timeout: 60 } } },
  { durability: "async" },
  { failover: { propagate: "off" } },
])("replaces every pod for %j, which the nodes read at their start", async (config) => {
  expect(await listChanges(config)).toEqual(["supervisor", "roleLabeler", "redis", "sentinel", "nodeFiles"]);
});

it("replaces every pod for the archive, but keeps the nodes' files, which already enable AOF timestamps", async () => {
  const changes = await listChanges({ backup: { pointInTime: true } });
  expect(changes).toEqual(["supervisor", "roleLabeler", "redis", "sentinel"]);
});
