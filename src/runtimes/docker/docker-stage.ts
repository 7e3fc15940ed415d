import { readFileSync } from "node:fs";
import { VedetteError } from "../../errors.ts";
import { getEngineBinaryName } from "../../render/start-facts.ts";
import { toContainerView } from "../../topology/container-view.ts";
import type { Topology } from "../../topology/model.ts";
import { validationCache, type ValidationSandbox } from "../stage.ts";
import { resolvePackageFile } from "../state/package-root.ts";
import type { DockerEngine } from "./engine.ts";
import { getImageId } from "./images.ts";
import { runScriptWithFiles } from "./volume.ts";

/** The working directory in the temporary container. Every image has `/tmp`. */
const SANDBOX_DIR = "/tmp/vedette-try";

/**
 * Returns a validation sandbox that runs the nodes' image in a container without a network. Throws if the
 * image is not available locally.
 */
export async function createDockerSandbox(
  engine: DockerEngine,
  topology: Topology,
): Promise<ValidationSandbox> {
  const { images, engine: kind } = topology.docker;
  const serverBuildId = await getImageId(engine, images.redis);
  if (serverBuildId === null) {
    throw new VedetteError(`looking for the image ${images.redis}: it is not here`, {
      next: `docker pull ${images.redis}`,
    });
  }
  return {
    view: toContainerView(topology),
    serverBuildId,
    ...validationCache,
    async run(files) {
      const script = readFileSync(resolvePackageFile("assets/rehearse.sh"), "utf8");
      const args = [
        getEngineBinaryName(kind, "redis-server"),
        getEngineBinaryName(kind, "redis-cli"),
        SANDBOX_DIR,
      ];
      const action = `trying the configuration in the image ${images.redis}`;
      return runScriptWithFiles(
        { engine, image: images.redis },
        action,
        { dir: SANDBOX_DIR, files: new Map(files) },
        { script, args },
      );
    },
  };
}
