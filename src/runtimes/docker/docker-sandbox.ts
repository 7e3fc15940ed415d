import { readFileSync } from "node:fs";
import { VedetteError } from "../../base/errors.ts";
import { getEngineBinaryName } from "../../render/node-start-env.ts";
import { toInContainerTopology } from "../../config/container-view.ts";
import type { Topology } from "../../config/topology.ts";
import { configValidationCache, type ConfigValidationSandbox } from "../validation-sandbox.ts";
import { resolvePackageFile } from "../host/package-files.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { getImageId } from "./docker-images.ts";
import { runScriptInTempContainer } from "./docker-volumes.ts";

/** The working directory in the temporary container. Every image has `/tmp`. */
const SANDBOX_DIR = "/tmp/vedette-config-test";

/**
 * Returns a validation sandbox that runs the nodes' image in a container without a network. Throws if the
 * image is not available locally.
 */
export async function createDockerValidationSandbox(
  engine: DockerEngine,
  topology: Topology,
): Promise<ConfigValidationSandbox> {
  const { images } = topology;
  const { engine: kind } = topology.docker;
  const serverBuildId = await getImageId(engine, images.redis);
  if (serverBuildId === null) {
    throw new VedetteError(`inspecting image ${images.redis}: the image is not available locally`, {
      next: `run \`docker pull ${images.redis}\``,
    });
  }
  return {
    view: toInContainerTopology(topology),
    serverBuildId,
    ...configValidationCache,
    async run(files) {
      const script = readFileSync(resolvePackageFile("assets/config-test.sh"), "utf8");
      const args = [
        getEngineBinaryName(kind, "redis-server"),
        getEngineBinaryName(kind, "redis-cli"),
        SANDBOX_DIR,
      ];
      const action = `testing the configuration in image ${images.redis}`;
      return runScriptInTempContainer(
        { engine, image: images.redis },
        action,
        { dir: SANDBOX_DIR, files: new Map(files) },
        { script, args },
      );
    },
  };
}
