import { expect, it } from "vitest";
import { DOCKER_SCENARIO_IDS, defineDockerDrillTests } from "../support/docker/docker-drills.ts";

it("includes a drill scenario that only containers support", () => {
  expect(DOCKER_SCENARIO_IDS).toContain("unplugged");
  expect(DOCKER_SCENARIO_IDS.length).toBeGreaterThanOrEqual(13);
});

// These drills inject their faults differently in containers. The others run with local processes, and
// `make soak` also runs them in containers.
defineDockerDrillTests(["unplugged", "supervisor-loss"]);
