/** @module-tag extended */
import { expect, it } from "vitest";
import { DOCKER_SCENARIO_IDS, defineDockerDrillTests } from "../kit/docker-drills.ts";

it("there is a drill that processes of a machine cannot have", () => {
  expect(DOCKER_SCENARIO_IDS).toContain("unplugged");
  expect(DOCKER_SCENARIO_IDS.length).toBeGreaterThanOrEqual(13);
});

// Whose faults are made in another way here; the others are practised with processes, and by `make soak` here as well.
defineDockerDrillTests(["unplugged", "steward-loss"]);
