import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
import { findScenarioSkipReason, type DrillScenarioId } from "../../../src/features/drills/drill-scenario.ts";
import { DRILL_SCENARIOS } from "../../../src/features/drills/drill-scenarios.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import { startDockerCluster, setUpDockerEngine } from "./docker-setup.ts";
import { runVedetteSync } from "../cli.ts";
import { importRedisImage } from "./docker-image.ts";
import { runDrillScenario } from "../fixtures/drill-helpers.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { useSharedCluster } from "../shared-cluster.ts";
import { ENGINE_IMAGES } from "../../../src/config/settings/default-images.ts";

const { topology } = parseTopology("runtime: docker\n", "/vedette.yaml", "vedette.yaml");
const environment = { hasSupervisor: true, hasSmallDisk: false, isDisposable: false };

/** The IDs of all drill scenarios that apply to a cluster in Docker. */
export const DOCKER_SCENARIO_IDS: readonly DrillScenarioId[] = DRILL_SCENARIOS.filter(
  (scenario) => findScenarioSkipReason(scenario, topology, environment) === null,
).map(({ id }) => id);

const DRILL_YAML =
  "sentinel: { port: SENTINELS, downAfter: 3s, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }\nslo: { writeGap: 30s }\n";

/**
 * Defines tests that run these drill scenarios on one password-protected cluster in Docker. The image uses
 * Valkey's binary names, but they wrap the host's Redis.
 */
export function defineDockerDrillTests(ids: readonly DrillScenarioId[]): void {
  describe("drills in Docker with Valkey and a password", () => {
    const secretsDir = mkdtempSync(join(tmpdir(), "vedette-secret-"));
    const dockerEnv = setUpDockerEngine();
    const getCluster = useSharedCluster(async () => {
      const file = join(secretsDir, "password");
      writeFileSync(file, "a-user-supplied-password", { mode: 0o600 });
      await importRedisImage(dockerEnv.engine(), ENGINE_IMAGES.valkey, "valkey");
      return startDockerCluster(
        `engine: valkey\nsecurity: { auth: password, passwordFile: "${file}" }\n${DRILL_YAML}`,
      );
    });
    let cluster: LiveCluster;

    beforeEach(async () => {
      cluster = getCluster();
      await cluster.waitForConvergence();
    });
    afterAll(() => rmSync(secretsDir, { recursive: true, force: true }));

    it.each(ids)("passes the %s drill and leaves exactly one master", async (id) => {
      const run = await runDrillScenario(cluster, id);
      expect(run.checks.filter(({ ok }) => ok === false)).toEqual([]);
      expect(run.ok).toBe(true);
      expect(run.writes.acknowledged).toBeGreaterThan(100);
      const { nodes } = await cluster.waitForConvergence();
      expect(nodes.filter(({ role }) => role === "master")).toHaveLength(1);
    });

    it("runs connect-master and backup with Valkey's binary names", async () => {
      await cluster.writeReplicated("kept", "1");
      expect(runVedetteSync(cluster.dir, "connect-master", "--", "GET", "kept")).toMatchObject({
        out: "1\n",
      });
      expect(runVedetteSync(cluster.dir, "backup")).toMatchObject({ code: 0 });
    });

    it("does not expose the password in docker inspect, container logs or process arguments", async () => {
      const docker = dockerEnv.engine();
      for (const node of [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()]) {
        const name = `${cluster.topology.name}-${node}`;
        expect(await docker.docker("inspect", name)).not.toContain("a-user-supplied-password");
        expect(await docker.docker("logs", name)).not.toContain("a-user-supplied-password");
        expect(await docker.docker("top", name)).not.toContain("a-user-supplied-password");
      }
    });
  });
}
