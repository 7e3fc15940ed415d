import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import { getVolumeName } from "../../config/settings/docker-settings.ts";
import { type Topology, type NodeId, listAllNodes, type ClusterNode } from "../../config/topology.ts";
import { DOCKER_LABELS } from "../../render/compose/compose-node-service.ts";
import type { NodeAddress } from "../shared/node-config/address-rewrite.ts";
import type {
  FileContents,
  NodeDiskAccess,
  ContainerNodeConfigFiles,
} from "../shared/node-config/node-files.ts";
import type { ClusterOnDiskState } from "../interface/node-records.ts";
import { EMPTY_WORKING_CONFIG, type WorkingConfig } from "../shared/node-config/working-config.ts";
import { writeContainerFiles, createContainerDiskAccess } from "./container-files.ts";
import type { DockerContainer } from "./container-status.ts";
import { nullIfNotFound, dockerCreateResponseSchema, type DockerEngine } from "./docker-engine.ts";
import { ensureImage } from "./docker-images.ts";
import { demultiplex } from "./multiplexed-stream.ts";
import {
  DATA_DIR_FEATURES,
  PROBE_FILE_PREFIX,
  type FileSystemFeature,
} from "../../state/file-system-features.ts";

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

/** Prints the feature that the volume lacks, like `findMissingFileSystemFeature`. `$1` is an unused path. */
const FEATURE_PROBE_SCRIPT = `
umask 077
file=$1
true 2>/dev/null >"$file" || exit 0
if ! error=$(ln "$file" "$file.link" 2>&1) || ! [ "$file" -ef "$file.link" ]; then
  case $error in *space* | *uota*) ;; *) echo hard links ;; esac
elif [ "$(stat -c %a "$file")" != 600 ]; then
  echo file permissions
fi
rm -f "$file" "$file.link"
`;

const volumeSchema = z.object({
  Labels: z.record(z.string(), z.string()).nullish(),
  Options: z.record(z.string(), z.string()).nullish(),
  Driver: z.string(),
});

/**
 * Returns a required feature that a volume lacks, or null. Starts a container only for a volume that the user has
 * created or customized. Any other is in Docker's own directory, which needs these features too.
 */
export async function findMissingVolumeFeature(
  access: VolumeAccessParams,
): Promise<FileSystemFeature | null> {
  const { engine, volume } = access;
  const action = `checking the file system of volume ${volume}`;
  const response = await nullIfNotFound(engine.json("GET", `/volumes/${volume}`, { action }));
  if (response === null) return null;
  const { Driver, Options, Labels } = volumeSchema.parse(response);
  const isPlain = Driver === "local" && Object.keys(Options ?? {}).length === 0;
  if (isPlain && Labels?.[DOCKER_LABELS.cluster] !== undefined) return null;
  const file = `${CONTAINER_DATA_DIR}/${PROBE_FILE_PREFIX}${randomUUID()}`;
  const output = await runScriptOnVolume(access, action, FEATURE_PROBE_SCRIPT, [file]);
  return DATA_DIR_FEATURES.find((feature) => feature === output.trim()) ?? null;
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

/**
 * Returns false if a container's Compose directory has been moved. Its secret mounts are then missing, and
 * Docker refuses access to any of its files.
 */
function hasProjectDir({ projectDir }: DockerContainer): boolean {
  return projectDir === null || existsSync(projectDir);
}

/** Access to the files in the nodes' volumes, whether or not a node has a container. */
export class NodeVolumeFileAccess {
  /**
   * Caches the data set ID by container. The ID is assigned when the node starts and does not change until
   * its next start.
   */
  private readonly dataIdCache = new Map<string, { startedAt: number | null; dataId: string | null }>();

  constructor(
    private readonly engine: DockerEngine,
    private readonly topology: Topology,
    private readonly files: ContainerNodeConfigFiles,
    private readonly findContainer: (id: NodeId) => Promise<DockerContainer | null>,
    private readonly report: (line: string) => void,
  ) {}

  /** Reads the roles that the nodes have recorded in their volumes. */
  async readRecords(lastAddresses: readonly NodeAddress[]): Promise<Omit<ClusterOnDiskState, "positions">> {
    return this.files.readRecords((node, work) => this.withDisk(node, work), lastAddresses);
  }

  /** Returns each node's data set ID, or null for a node without a container. */
  async readDataIds(containers: readonly DockerContainer[]): Promise<Record<NodeId, string | null>> {
    const entries = this.topology.redis.nodes.map(async ({ id }): Promise<[NodeId, string | null]> => {
      const container = containers.find(({ node }) => node === id);
      return [id, container === undefined ? null : await this.readDataId(container)];
    });
    return Object.fromEntries(await Promise.all(entries));
  }

  private async readDataId({ id, startedAt }: DockerContainer): Promise<string | null> {
    const cached = this.dataIdCache.get(id);
    if (cached?.startedAt === startedAt && cached.dataId !== null) return cached.dataId;
    const dataId = await this.files.readDataId(createContainerDiskAccess(this.engine, id));
    this.dataIdCache.set(id, { startedAt, dataId });
    return dataId;
  }

  /** Updates the addresses in the files of all stopped nodes to match the topology. */
  async updateAddresses(lastAddresses: readonly NodeAddress[]): Promise<void> {
    const updateNode = async (node: ClusterNode) => {
      // A running node rewrites its own configuration.
      if ((await this.findContainer(node.id))?.pid != null) return;
      await this.withDisk(node, (disk) => this.files.updateAddresses(disk, node, lastAddresses));
    };
    await Promise.all(listAllNodes(this.topology).map(updateNode));
  }

  async readWorkingCopy(node: ClusterNode): Promise<WorkingConfig> {
    return (
      (await this.withDisk(node, (disk) => this.files.readWorkingCopy(disk, node))) ?? EMPTY_WORKING_CONFIG
    );
  }

  /**
   * Runs `work` on a node's disk, through its container or a temporary one that mounts its volume. Returns
   * null if there is neither a container nor a volume.
   */
  private async withDisk<T>(
    node: ClusterNode,
    work: (disk: NodeDiskAccess) => Promise<T>,
  ): Promise<T | null> {
    const container = await this.findContainer(node.id);
    if (container !== null && hasProjectDir(container))
      return work(createContainerDiskAccess(this.engine, container.id));
    const mount = getVolumeAccessParams(this.engine, this.topology, node.id);
    return withVolumeContainer(mount, this.report, (id) => work(createContainerDiskAccess(this.engine, id)));
  }
}
