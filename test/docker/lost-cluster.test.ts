import { it } from "vitest";
import { allocateTestSubnet, setUpDockerEngine } from "../support/docker-setup.ts";
import { recoverBeforeStart, testClusterLoss } from "../support/lost-cluster.ts";

setUpDockerEngine();

it("restores a lost cluster's archive into a Docker cluster that has never been started", () =>
  testClusterLoss(
    "docker",
    `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n`,
    recoverBeforeStart,
  ));
