import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { listDockerResources } from "./docker-resources.ts";

/**
 * A fake engine with a volume and the network but no containers, as after `docker compose down` in any
 * directory.
 */
const engine = {
  json: async (_method: string, path: string): Promise<unknown> => {
    if (path === "/volumes") return { Volumes: [{ Name: "redis-master-data" }] };
    return path === "/containers/json" ? [] : { Id: "n", Name: "n", IPAM: {} };
  },
};

let topology: Topology;
beforeEach(() => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-resources-"));
  topology = { ...buildDefaultCluster().topology, baseDir: dir, stateDir: join(dir, ".vedette") };
});

const listResourceKinds = async () =>
  (await listDockerResources(engine, topology, getStatePaths(topology), () => true)).map(({ kind }) => kind);

it("includes volumes without a container only if the cluster was started from this directory", async () => {
  expect(await listResourceKinds()).toEqual([]);
  writeStateDirMarker(topology, getStatePaths(topology));
  expect(await listResourceKinds()).toEqual(["volume", "network", "path"]);
});
