/** @module-tag extended */
import { describe } from "vitest";
import { setUpDockerEngine, allocateTestSubnet, dockerSkipReason } from "../support/docker-setup.ts";
import { withJsonSerialization, defineNodeHostContract } from "../support/host-contract.ts";
import { LiveCluster } from "../support/live-cluster.ts";

describe.skipIf(dockerSkipReason !== null)(
  `Docker runtime with JSON-serialized calls (${dockerSkipReason ?? "Docker"})`,
  () => {
    setUpDockerEngine();
    const renderYaml = () => `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n`;
    defineNodeHostContract(() => LiveCluster.create(renderYaml(), 10, "docker"), withJsonSerialization);
  },
);
