import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import { DOCKER_LABELS } from "../../render/compose-service.ts";
import { CONTAINER_DATA_DIR } from "../../topology/container-view.ts";
import type { FileContents } from "../node-files.ts";
import { writeContainerFiles } from "./archive.ts";
import { nullIfNotFound, createResponseSchema, type DockerEngine } from "./engine.ts";
import { ensureImage } from "./images.ts";
import { demultiplex } from "./multiplexed.ts";
import { getVolumeName } from "../../topology/docker.ts";
import type { Topology, NodeId } from "../../topology/model.ts";

/** Marks containers that live for one question; the cluster's own label would make them nodes. */
const HELPER_LABEL = "io.vedette.helper";

const waitResponseSchema = z.object({ StatusCode: z.number() });

export interface VolumeAccess {
  engine: DockerEngine;
  /** Any that is here and has a shell. */
  image: string;
  volume: string;
  /** The files' owner; the server's user unless it is given. */
  user?: string;
}

/** That of a node or a companion. */
export function getVolumeAccess(engine: DockerEngine, { name, docker }: Topology, id: NodeId): VolumeAccess {
  return { engine, image: docker.images.redis, volume: getVolumeName(name, id) };
}

/** Lends a container that has the volume and never runs, for its files; null where there is no such volume. */
export async function withVolumeContainer<T>(
  access: VolumeAccess,
  report: (line: string) => void,
  work: (container: string) => Promise<T>,
): Promise<T | null> {
  const { engine, image, volume } = access;
  const pending = engine.json("GET", `/volumes/${volume}`, { action: `looking for volume ${volume}` });
  if ((await nullIfNotFound(pending)) === null) return null;
  await ensureImage(engine, image, report);
  return withHelperContainer(access, "true", [], work);
}

/**
 * Runs a shell script in a container of its own that has the volume and no network, as the server's user, and gives
 * what it prints. Throws VedetteError with that when it fails.
 */
export async function runScriptOnVolume(
  access: VolumeAccess,
  action: string,
  script: string,
  args: readonly string[],
): Promise<string> {
  return withHelperContainer(access, script, args, (container) =>
    runToCompletion(access.engine, container, action),
  );
}

/** As `runOnVolume`, without a volume, over files that are put into its directory `dir`. */
export async function runScriptWithFiles(
  { engine, image }: Omit<VolumeAccess, "volume">,
  action: string,
  { dir, files }: { dir: string; files: FileContents },
  { script, args }: { script: string; args: readonly string[] },
): Promise<string> {
  return withHelperContainer({ engine, image, volume: null }, script, args, async (container) => {
    await writeContainerFiles(engine, container, dir, files);
    return runToCompletion(engine, container, action);
  });
}

async function runToCompletion(engine: DockerEngine, container: string, action: string): Promise<string> {
  await engine.json("POST", `/containers/${container}/start`, { action });
  // Copying and deleting gigabytes takes its time.
  const waitResponse = await engine.json("POST", `/containers/${container}/wait`, {
    action,
    timeoutMs: 3_600_000,
  });
  const query = { stdout: true, stderr: true };
  const log = await engine.stream("GET", `/containers/${container}/logs`, { action, query });
  const output = await demultiplex(log);
  if (waitResponseSchema.parse(waitResponse).StatusCode !== 0)
    throw new VedetteError(`${action}: ${output.trim()}`);
  return output;
}

/** Has a container that is to run a script for as long as `work` takes. */
async function withHelperContainer<T>(
  { engine, image, volume, user = "999:999" }: Omit<VolumeAccess, "volume"> & { volume: string | null },
  script: string,
  args: readonly string[],
  work: (container: string) => Promise<T>,
): Promise<T> {
  const response = await engine.json("POST", "/containers/create", {
    action: volume === null ? `making a container of ${image}` : `opening volume ${volume}`,
    body: {
      Image: image,
      Entrypoint: ["sh", "-c", script, "vedette"],
      Cmd: args,
      User: user,
      NetworkDisabled: true,
      Labels: { [HELPER_LABEL]: "true" },
      HostConfig: { Binds: volume === null ? [] : [`${volume}:${CONTAINER_DATA_DIR}`], NetworkMode: "none" },
    },
  });
  const { Id } = createResponseSchema.parse(response);
  try {
    return await work(Id);
  } finally {
    const action = "removing a helper container";
    // `v`: with the volume that its image asks for and nobody has named.
    await engine.json("DELETE", `/containers/${Id}`, { action, query: { force: true, v: true } });
  }
}

/** The names of a cluster's volumes. */
export async function listVolumes(engine: Pick<DockerEngine, "json">, cluster: string): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${DOCKER_LABELS.cluster}=${cluster}`] });
  const response = await engine.json("GET", "/volumes", {
    action: `listing the volumes of ${cluster}`,
    query: { filters },
  });
  return volumeListSchema.parse(response).Volumes?.map(({ Name }) => Name) ?? [];
}

const volumeListSchema = z.object({ Volumes: z.array(z.object({ Name: z.string() })).nullish() });
