/** @module-tag extended */
import { describe } from "vitest";
import { dockerPlace, freeSubnet, hindrance } from "../kit/docker-place.ts";
import { behindJson, hostContract } from "../kit/host-contract.ts";
import { LiveCluster } from "../kit/live-cluster.ts";

describe.skipIf(hindrance !== null)(`a host of containers behind a wire (${hindrance ?? "Docker"})`, () => {
  dockerPlace();
  const yaml = () => `runtime: docker\ndocker: { subnet: ${freeSubnet()} }\n`;
  hostContract(() => LiveCluster.create(yaml(), 10, "docker"), behindJson);
});
