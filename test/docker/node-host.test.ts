import { describe } from "vitest";
import { setUpDockerEngine, allocateTestSubnet } from "../support/docker/docker-setup.ts";
import { withJsonSerialization, defineNodeHostContract } from "../support/hosts/host-contract.ts";
import { LiveCluster } from "../support/live-cluster.ts";

describe("Docker runtime with JSON-serialized calls", () => {
  setUpDockerEngine();
  const renderYaml = () => `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n`;
  defineNodeHostContract(() => LiveCluster.create(renderYaml(), 10, "docker"), withJsonSerialization);
});
