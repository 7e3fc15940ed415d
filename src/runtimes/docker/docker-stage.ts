import { readFileSync } from "node:fs";
import { VedetteError } from "../../errors.ts";
import { programName } from "../../render/start-facts.ts";
import { containerView } from "../../topology/container-view.ts";
import type { Topology } from "../../topology/model.ts";
import { memory, type Stage } from "../stage.ts";
import { packageFile } from "../state/package-root.ts";
import type { Engine } from "./engine.ts";
import { imageId } from "./images.ts";
import { runOverFiles } from "./volume.ts";

/** In a container that is gone afterwards; every image has it. */
const DIR = "/tmp/vedette-try";

/** A container of the nodes' own image, without a network. Throws when the image is not here. */
export async function dockerStage(engine: Engine, topology: Topology): Promise<Stage> {
  const { images, engine: kind } = topology.docker;
  const server = await imageId(engine, images.redis);
  if (server === null) {
    throw new VedetteError(`looking for the image ${images.redis}: it is not here`, {
      next: `docker pull ${images.redis}`,
    });
  }
  return {
    view: containerView(topology),
    server,
    ...memory,
    async play(files) {
      const script = readFileSync(packageFile("assets/rehearse.sh"), "utf8");
      const args = [programName(kind, "redis-server"), programName(kind, "redis-cli"), DIR];
      const doing = `trying the configuration in the image ${images.redis}`;
      return runOverFiles(
        { engine, image: images.redis },
        doing,
        { dir: DIR, files: new Map(files) },
        { script, args },
      );
    },
  };
}
