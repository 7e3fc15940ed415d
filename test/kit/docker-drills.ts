import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
import { notApplicable, type ScenarioId } from "../../src/operations/drill/scenario.ts";
import { SCENARIOS } from "../../src/operations/drill/scenarios.ts";
import { parseTopology } from "../../src/topology/load.ts";
import { dockerCluster, dockerPlace, hindrance } from "./docker-place.ts";
import { vedette } from "./cli.ts";
import { importRedisImage } from "./docker-image.ts";
import { practise } from "./drills.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { sharedCluster } from "./shared-cluster.ts";
import { ENGINE_IMAGES } from "../../src/topology/images.ts";

const { topology } = parseTopology("runtime: docker\n", "/vedette.yaml", "vedette.yaml");
const here = { steward: true, smallDisk: false, throwAway: false };

/** Every scenario that a cluster in containers can practise. */
export const CONTAINER_SCENARIOS: readonly ScenarioId[] = SCENARIOS.filter(
  (scenario) => notApplicable(scenario, topology, here) === null,
).map(({ id }) => id);

const YAML =
  "sentinel: { port: SENTINELS, downAfter: 3s, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }\nslo: { writeGap: 30s }\n";

/**
 * Tests that practise these scenarios on one cluster in containers, with a password. Its programs have the names that
 * Valkey's image has; this machine's Redis is behind them.
 */
export function drillsInContainers(ids: readonly ScenarioId[]): void {
  describe.skipIf(hindrance !== null)(
    `drills in containers of Valkey, with a password (${hindrance ?? "Docker"})`,
    () => {
      const secrets = mkdtempSync(join(tmpdir(), "vedette-secret-"));
      const place = dockerPlace();
      const shared = sharedCluster(async () => {
        const file = join(secrets, "password");
        writeFileSync(file, "a-password-of-its-own", { mode: 0o600 });
        await importRedisImage(place.engine(), ENGINE_IMAGES.valkey, "valkey");
        return dockerCluster(`security: { passwordFile: "${file}" }\n${YAML}`, ", engine: valkey");
      });
      let cluster: LiveCluster;

      beforeEach(async () => {
        cluster = shared();
        await cluster.settled();
      });
      afterAll(() => rmSync(secrets, { recursive: true, force: true }));

      it.each(ids)("of %s end as the scenario expects", async (id) => {
        const run = await practise(cluster, id);
        expect(run.checks.filter(({ ok }) => ok === false)).toEqual([]);
        expect(run.ok).toBe(true);
        expect(run.writes.acknowledged).toBeGreaterThan(100);
        const { nodes } = await cluster.settled();
        expect(nodes.filter(({ role }) => role === "master")).toHaveLength(1);
        expect(await place.engine().docker("ps", "-q", "--filter", "status=paused")).toBe("");
      });

      it("are reached by the commands that use its programs", async () => {
        await cluster.write("kept", "1");
        expect(vedette(cluster.dir, "connect-master", "--", "GET", "kept")).toMatchObject({ out: "1\n" });
        expect(vedette(cluster.dir, "backup")).toMatchObject({ code: 0 });
      });

      it("show the password nowhere: not to docker inspect, nor in the log or arguments of a container", async () => {
        const docker = place.engine();
        for (const node of [...cluster.redis(), ...cluster.sentinels()]) {
          const name = `${cluster.topology.name}-${node}`;
          expect(await docker.docker("inspect", name)).not.toContain("a-password-of-its-own");
          expect(await docker.docker("logs", name)).not.toContain("a-password-of-its-own");
          expect(await docker.docker("top", name)).not.toContain("a-password-of-its-own");
        }
      });
    },
  );
}
