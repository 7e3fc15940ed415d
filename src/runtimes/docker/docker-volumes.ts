import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import { DOCKER_LABELS } from "../../render/compose/compose-node-service.ts";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import type { FileContents } from "../node-files.ts";
import { writeContainerFiles } from "./container-files.ts";
import { nullIfNotFound, dockerCreateResponseSchema, type DockerEngine } from "./docker-engine.ts";
import { ensureImage } from "./docker-images.ts";
import { demultiplex } from "./multiplexed-stream.ts";
import { getVolumeName } from "../../config/settings/docker-settings.ts";
import type { Topology, NodeId } from "../../config/topology.ts";

/** The label of temporary helper containers. With the cluster's label they would be mistaken for nodes. */
const HELPER_LABEL = "io.vedette.helper";

const waitResponseSchema = z.object({ StatusCode: z.number() });

export interface VolumeAccessParams {
  engine: DockerEngine;
  /** Any locally available image that has a shell. */
  image: string;
  volume: string;
  /** The user that owns the files (default: the server's user). */
  user?: string;
}

/** Returns the parameters for accessing the volume of a node or auxiliary service. */
export function getVolumeAccessParams(
  engine: DockerEngine,
  { name, images }: Topology,
  id: NodeId,
): VolumeAccessParams {
  return { engine, image: images.redis, volume: getVolumeName(name, id) };
}

/**
 * Runs `work` with a temporary container that mounts the volume and is never started, to give access to its
 * files. Returns null if the volume does not exist.
 */
export async function withVolumeContainer<T>(
  access: VolumeAccessParams,
  report: (line: string) => void,
  work: (container: string) => Promise<T>,
): Promise<T | null> {
  const { engine, image, volume } = access;
  const pending = engine.json("GET", `/volumes/${volume}`, { action: `inspecting volume ${volume}` });
  if ((await nullIfNotFound(pending)) === null) return null;
  await ensureImage(engine, image, report);
  return withHelperContainer(access, "true", [], work);
}

/**
 * Runs a shell script as the server's user in a temporary container that mounts the volume and has no
 * network. Returns its output.
 *
 * @throws {VedetteError} with the output if the script fails
 */
export async function runScriptOnVolume(
  access: VolumeAccessParams,
  action: string,
  script: string,
  args: readonly string[],
): Promise<string> {
  return withHelperContainer(access, script, args, (container) =>
    runToCompletion(access.engine, container, action),
  );
}

/**
 * Runs a shell script in a temporary container without a volume or network, after copying `files` to `dir`.
 * Returns its output.
 */
export async function runScriptInTempContainer(
  { engine, image }: Omit<VolumeAccessParams, "volume">,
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
  // Copying or deleting gigabytes can take a long time.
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

/** Creates a container for a script, calls `work` with its ID, and removes the container. */
async function withHelperContainer<T>(
  { engine, image, volume, user = "999:999" }: Omit<VolumeAccessParams, "volume"> & { volume: string | null },
  script: string,
  args: readonly string[],
  work: (container: string) => Promise<T>,
): Promise<T> {
  const response = await engine.json("POST", "/containers/create", {
    action: volume === null ? `creating a container from ${image}` : `opening volume ${volume}`,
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
  const { Id } = dockerCreateResponseSchema.parse(response);
  try {
    return await work(Id);
  } finally {
    const action = "removing a helper container";
    // `v` also removes the anonymous volume that the image declares.
    await engine.json("DELETE", `/containers/${Id}`, { action, query: { force: true, v: true } });
  }
}

/** Returns the names of a cluster's volumes. */
export async function listVolumes(engine: Pick<DockerEngine, "json">, cluster: string): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${DOCKER_LABELS.cluster}=${cluster}`] });
  const response = await engine.json("GET", "/volumes", {
    action: `listing the volumes of ${cluster}`,
    query: { filters },
  });
  return volumeListSchema.parse(response).Volumes?.map(({ Name }) => Name) ?? [];
}

const volumeListSchema = z.object({ Volumes: z.array(z.object({ Name: z.string() })).nullish() });
