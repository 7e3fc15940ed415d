import { it } from "vitest";
import { allocateTestSubnet, setUpDockerEngine } from "../support/docker/docker-setup.ts";
import { recoverBeforeStart, testClusterLoss } from "../support/recovery/lost-cluster.ts";

setUpDockerEngine();

it("restores a lost cluster's archive into a Docker cluster that has never been started", () =>
  testClusterLoss(
    "docker",
    `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n`,
    recoverBeforeStart,
  ));
