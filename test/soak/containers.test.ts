import { describe } from "vitest";
import { DOCKER_SCENARIO_IDS, defineDockerDrillTests } from "../kit/docker-drills.ts";
import { isSpecificSoakSelected } from "../kit/soak-mode.ts";

// `make test` practises those whose faults are made in another way in containers.
describe.skipIf(isSpecificSoakSelected)("every scenario", () => defineDockerDrillTests(DOCKER_SCENARIO_IDS));
