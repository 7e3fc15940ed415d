import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import type { DockerContainer } from "./container-status.ts";
import { createDockerAccessMigrator } from "./docker-access-migration.ts";

const dir = mkdtempSync(`${tmpdir()}/vedette-way-`);
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const parseDockerTopology = (yaml: string) =>
  parseTopology(`runtime: docker\n${yaml}`, `${dir}/vedette.yaml`, "vedette.yaml").topology;
const createContainer = (overrides: Partial<DockerContainer>) =>
  ({ node: "redis-master", name: "redis-master", pid: 7, ...overrides }) as DockerContainer;

/** Creates the access migration to `yaml` for a cluster that runs with the default settings. */
function createMigration(yaml: string, containerOverrides: Partial<DockerContainer> = {}) {
  const topology = parseDockerTopology(yaml);
  const all = async () => [createContainer({ mounts: ["/run/vedette-tls"], ...containerOverrides })];
  const project = { writeSecrets: () => {}, write: async () => {} };
  const setup = { topology, paths: getStatePaths(topology), cache: { getAll: all }, project };
  return createDockerAccessMigrator(setup, {
    getPendingMigration: async () => ({ changes: [], effectiveAccess: null }),
    markApplied: async () => {},
    finish: async () => {},
  });
}

it("allows an access migration unless proxy.bind changes too or a container lacks the secrets mount", async () => {
  writeStateDirMarker(parseDockerTopology(""), getStatePaths(parseDockerTopology("")));
  expect(await createMigration("security: on").findBlocker()).toBeNull();
  expect(await createMigration("security: on\nproxy: { bind: 10.0.0.5 }").findBlocker()).toContain(
    "proxy.bind",
  );
  expect(await createMigration("security: on", { mounts: [] }).findBlocker()).toContain(
    "has no mount for passwords and certificates",
  );
});
