import { createInterface } from "node:readline";
import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, shell } from "../../base/remedy.ts";
import type { DockerContainer } from "./container-status.ts";
import { nullIfNotFound, type DockerEngine } from "./docker-engine.ts";

/** Pulls an image unless it is available locally, and reports the progress. */
export async function ensureImage(
  engine: DockerEngine,
  image: string,
  report: (line: string) => void,
): Promise<void> {
  if ((await getImageId(engine, image)) !== null) return;
  report(`pulling image ${image} ...`);
  try {
    await pullImage(engine, image, report);
  } catch (cause) {
    throw new VedetteError(`fetching image ${image}`, {
      cause,
      next: advise`check the image name and this host's network connection. On an offline host, run ${shell`docker save ${image}`} elsewhere and import the file with ${shell`docker load -i FILE`}. To use a different image, set ${setting("images.redis")} in ${CONFIG_FILE}`,
    });
  }
}

/** Returns the ID that an image name currently resolves to, or null if the image is not available locally. */
export async function getImageId(engine: DockerEngine, image: string): Promise<string | null> {
  const pending = engine.json("GET", `/images/${image}/json`, { action: `inspecting image ${image}` });
  return nullIfNotFound(pending.then((response) => imageInspectSchema.parse(response).Id));
}

/**
 * Returns a name for the image that a container was created from. If the original tag now points to another
 * image, adds a permanent `pinned-…` tag and returns that.
 */
export async function pinContainerImage(
  engine: DockerEngine,
  { image, imageId: containerImageId }: DockerContainer,
): Promise<string> {
  if (containerImageId === null || (await getImageId(engine, image)) === containerImageId) return image;
  const query = {
    repo: image.replace(/(?::[^/:@]+)?(?:@.*)?$/, ""),
    tag: `pinned-${containerImageId.replace(/^.*:/, "").slice(0, 12)}`,
  };
  await engine.json("POST", `/images/${containerImageId}/tag`, {
    action: `tagging the previous version of image ${image}`,
    query,
  });
  return `${query.repo}:${query.tag}`;
}

const imageInspectSchema = z.object({ Id: z.string() });

/**
 * The inactivity timeout of a pull, in ms. It is long because the progress output can pause on layers of
 * hundreds of megabytes.
 */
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
    if (status === "Pull complete") report(`${image}: layer ${(layers += 1)} pulled`);
  }
}
