import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { pack, type Pack } from "tar-stream";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { VedetteError } from "../../base/errors.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { CONTAINER_DATA_DIR, CONTAINER_NODE_DIR } from "../../config/container-view.ts";
import type { ClusterNode, NodeId, Topology } from "../../config/topology.ts";
import type { FileToInstall, NodeDataFileManager } from "../interface/node-data.ts";
import { openContainerFile, SERVER_FILE_OWNER, createContainerDiskAccess } from "./container-files.ts";
import { inspectContainer } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { getConfFileName } from "../shared/node-config/node-files.ts";
import { findMissingVolumeFeature, runScriptOnVolume, getVolumeAccessParams } from "./docker-volumes.ts";
import {
  assertVolumeEmpty,
  createContainerShellDataMethods,
  type ContainerShellDataAccess,
  type ContainerShell,
  type ShellVolume,
} from "../shared/node-data/shell-node-data.ts";
import { createContainerShell } from "./container-shell.ts";

/** Creates the access to node data in Docker volumes. */
export function createDockerDataFileManager(engine: DockerEngine, topology: Topology): NodeDataFileManager {
  const access: ContainerShellDataAccess = {
    async isRunning(id: NodeId): Promise<boolean> {
      const container = await inspectContainer(engine, getContainerName(topology.name, id));
      return (container?.pid ?? null) !== null;
    },

    getShell(id: NodeId): ContainerShell {
      return createContainerShell(engine, getContainerName(topology.name, id));
    },

    getVolume(id: NodeId): ShellVolume {
      const mount = getVolumeAccessParams(engine, topology, id);
      return { name: mount.volume, run: (...args) => runScriptOnVolume(mount, ...args) };
    },
  };
  return {
    ...createContainerShellDataMethods(access),

    findMissingFeature: (id) => findMissingVolumeFeature(getVolumeAccessParams(engine, topology, id)),

    async fetch(id: NodeId, name: string, to: string): Promise<void> {
      const file = await openContainerFile(
        engine,
        getContainerName(topology.name, id),
        `${CONTAINER_DATA_DIR}/${name}`,
      );
      if (file === null) throw new VedetteError(`reading ${name} of ${id}: the file does not exist`);
      await writeStreamToFile(file, to, { flags: "wx" });
    },

    async readConfig(node: ClusterNode): Promise<string | null> {
      const name = getConfFileName(node);
      const files = await createContainerDiskAccess(
        engine,
        getContainerName(topology.name, node.id),
      ).readFiles(CONTAINER_NODE_DIR, [name]);
      return files.get(name) || null;
    },

    /** Streams the files as a tar archive into the stopped container that mounts the volume. */
    async install(id: NodeId, files: readonly FileToInstall[]): Promise<void> {
      await assertVolumeEmpty(access, id);
      const tar = pack();
      const upload = engine.stream("PUT", `/containers/${getContainerName(topology.name, id)}/archive`, {
        action: `installing data in volume ${access.getVolume(id).name}`,
        query: { path: CONTAINER_DATA_DIR },
        archive: Readable.from(tar, { objectMode: false }),
      });
      await Promise.all([packFiles(tar, files), upload.then((response) => buffer(response))]);
    },
  };
}

async function packFiles(tar: Pack, files: readonly FileToInstall[]): Promise<void> {
  const directories = new Set(
    files.flatMap(({ path }) => (path.includes("/") ? [path.slice(0, path.lastIndexOf("/"))] : [])),
  );
  for (const name of directories)
    tar.entry({ name: `${name}/`, type: "directory", mode: 0o700, ...SERVER_FILE_OWNER });
  for (const { path, content } of files) {
    const header = { name: path, mode: 0o600, ...SERVER_FILE_OWNER };
    if ("text" in content) tar.entry(header, content.text);
    else {
      const { size } = await stat(content.from);
      await pipeline(createReadStream(content.from), tar.entry({ ...header, size }));
    }
  }
  tar.finalize();
}
