/** @module-tag extended */
import { expect, it } from "vitest";
import { CONTAINER_SCENARIOS, drillsInContainers } from "../kit/docker-drills.ts";

it("there is a drill that processes of a machine cannot have", () => {
  expect(CONTAINER_SCENARIOS).toContain("unplugged");
  expect(CONTAINER_SCENARIOS.length).toBeGreaterThanOrEqual(13);
});

// Whose faults are made in another way here; the others are practised with processes, and by `make soak` here as well.
drillsInContainers(["unplugged", "steward-loss"]);
