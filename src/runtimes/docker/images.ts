import { createInterface } from "node:readline";
import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import type { DockerContainer } from "./containers.ts";
import { nullIfNotFound, type DockerEngine } from "./engine.ts";

/** Has the engine fetch an image unless it has it, telling of the progress. */
export async function ensureImage(
  engine: DockerEngine,
  image: string,
  report: (line: string) => void,
): Promise<void> {
  if ((await getImageId(engine, image)) !== null) return;
  report(`fetching the image ${image} ...`);
  try {
    await pullImage(engine, image, report);
  } catch (cause) {
    throw new VedetteError(`fetching the image ${image}`, {
      cause,
      next: `is this machine online, and the name right? Without a network, load it from a file that \`docker save ${image}\` wrote elsewhere: docker load -i FILE. Another image is a matter of docker.images.redis in vedette.yaml`,
    });
  }
}

/** The ID that tells an image from others that had the same name; null when it is not here. */
export async function getImageId(engine: DockerEngine, image: string): Promise<string | null> {
  const pending = engine.json("GET", `/images/${image}/json`, { action: `looking for the image ${image}` });
  return nullIfNotFound(pending.then((response) => imageInspectSchema.parse(response).Id));
}

/** A name of the image that a container was made of. Where its tag has been pulled anew since, it gets one that stays. */
export async function pinContainerImage(
  engine: DockerEngine,
  { image, imageId: containerImageId }: DockerContainer,
): Promise<string> {
  if (containerImageId === null || (await getImageId(engine, image)) === containerImageId) return image;
  const query = {
    repo: image.replace(/(?::[^/:@]+)?(?:@.*)?$/, ""),
    tag: `kept-${containerImageId.replace(/^.*:/, "").slice(0, 12)}`,
  };
  await engine.json("POST", `/images/${containerImageId}/tag`, {
    action: `keeping what ${image} was`,
    query,
  });
  return `${query.repo}:${query.tag}`;
}

const imageInspectSchema = z.object({ Id: z.string() });

/** Layers of hundreds of megabytes may pause: ms. */
const PULL_TIMEOUT_MS = 600_000;

async function pullImage(engine: DockerEngine, image: string, report: (line: string) => void): Promise<void> {
  const response = await engine.stream("POST", "/images/create", {
    action: `pulling ${image}`,
    query: { fromImage: image },
    timeoutMs: PULL_TIMEOUT_MS,
  });
  let layers = 0;
  for await (const line of createInterface({ input: response, crlfDelay: Infinity })) {
    const { error, status } = JSON.parse(line) as { error?: string; status?: string };
    if (error !== undefined) throw new VedetteError(error);
    if (status === "Pull complete") report(`${image}: layer ${(layers += 1)} is here`);
  }
}
