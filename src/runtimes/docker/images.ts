import { createInterface } from "node:readline";
import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import type { Container } from "./containers.ts";
import { unlessMissing, type Engine } from "./engine.ts";

/** Has the engine fetch an image unless it has it, telling of the progress. */
export async function ensureImage(
  engine: Engine,
  image: string,
  report: (line: string) => void,
): Promise<void> {
  if ((await imageId(engine, image)) !== null) return;
  report(`fetching the image ${image} ...`);
  try {
    await pull(engine, image, report);
  } catch (cause) {
    throw new VedetteError(`fetching the image ${image}`, {
      cause,
      next: `is this machine online, and the name right? Without a network, load it from a file that \`docker save ${image}\` wrote elsewhere: docker load -i FILE. Another image is a matter of docker.images.redis in vedette.yaml`,
    });
  }
}

/** The ID that tells an image from others that had the same name; null when it is not here. */
export async function imageId(engine: Engine, image: string): Promise<string | null> {
  const asked = engine.json("GET", `/images/${image}/json`, { doing: `looking for the image ${image}` });
  return unlessMissing(asked.then((answer) => Image.parse(answer).Id));
}

/** A name of the image that a container was made of. Where its tag has been pulled anew since, it gets one that stays. */
export async function keptImage(engine: Engine, { image, imageId: made }: Container): Promise<string> {
  if (made === null || (await imageId(engine, image)) === made) return image;
  const query = {
    repo: image.replace(/(?::[^/:@]+)?(?:@.*)?$/, ""),
    tag: `kept-${made.replace(/^.*:/, "").slice(0, 12)}`,
  };
  await engine.json("POST", `/images/${made}/tag`, { doing: `keeping what ${image} was`, query });
  return `${query.repo}:${query.tag}`;
}

const Image = z.object({ Id: z.string() });

/** Layers of hundreds of megabytes may pause: ms. */
const PULL_DEADLINE_MS = 600_000;

async function pull(engine: Engine, image: string, report: (line: string) => void): Promise<void> {
  const answer = await engine.stream("POST", "/images/create", {
    doing: `pulling ${image}`,
    query: { fromImage: image },
    deadlineMs: PULL_DEADLINE_MS,
  });
  let layers = 0;
  for await (const line of createInterface({ input: answer, crlfDelay: Infinity })) {
    const { error, status } = JSON.parse(line) as { error?: string; status?: string };
    if (error !== undefined) throw new VedetteError(error);
    if (status === "Pull complete") report(`${image}: layer ${(layers += 1)} is here`);
  }
}
