import { describe } from "vitest";
import { DOCKER_SCENARIO_IDS, defineDockerDrillTests } from "../support/docker/docker-drills.ts";

// The area `docker` runs only the scenarios whose faults are injected differently in containers.
describe("all drill scenarios in containers", () => defineDockerDrillTests(DOCKER_SCENARIO_IDS));
