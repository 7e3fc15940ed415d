import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { POD_DATA, POD_NODE, POD_VEDETTE_DIR } from "../../render/kubernetes/pod-paths.ts";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import type { DataDiskUsage, FileToInstall, NodeDataFileManager } from "../interface/node-data.ts";
import type { PodShell } from "./kubernetes-api.ts";
import type { ClusterPods } from "./cluster-pods.ts";
import {
  assertVolumeEmpty,
  createContainerShellDataMethods,
  type ContainerShellDataAccess,
  type ShellVolume,
} from "../shared/node-data/shell-node-data.ts";
import { FILE_HEAD_BYTES } from "../shared/node-data/data-format.ts";
import type { NodeDiskAccess } from "../shared/node-config/node-files.ts";

/**
 * Creates the access to the data files of nodes in pods. A pod keeps running while its node is stopped, so
 * its volume stays accessible.
 */
export function createPodDataFileManager(pods: ClusterPods): NodeDataFileManager {
  const access: ContainerShellDataAccess = {
    async isRunning(id: NodeId, action: string): Promise<boolean> {
      return (await access.getVolume(id).run(action, PRINT_PID_SCRIPT, [])).trim() !== "";
    },

    getShell(id: NodeId): PodShell {
      return pods.createShell(id);
    },

    getVolume(id: NodeId): ShellVolume {
      return { name: `of ${id}`, run: async (...args) => text(await pods.createShell(id)(...args)) };
    },
  };
  const shared = createContainerShellDataMethods(access);
  return {
    ...shared,

    findMissingFeature: async () => null, // the init container has checked the volume

    async fetch(id: NodeId, name: string, to: string): Promise<void> {
      await writeStreamToFile(await shared.read(id, name, 0), to, { flags: "wx" });
    },

    async readConfig({ id, kind }: ClusterNode): Promise<string | null> {
      const output = await pods.createShell(id)(
        "reading the node's configuration",
        `cat ${POD_NODE}/${kind}.conf`,
        [],
      );
      return text(output).catch(() => null); // the node is not running
    },

    async getDiskUsage(id: NodeId): Promise<DataDiskUsage> {
      return { ...(await shared.getDiskUsage(id)), disk: id }; // the same device name on another host is a different disk
    },

    async install(id: NodeId, files: readonly FileToInstall[]): Promise<void> {
      await assertVolumeEmpty(access, id);
      for (const { path, content } of files) {
        const [bytes, size] =
          "text" in content
            ? [[Buffer.from(content.text)], Buffer.byteLength(content.text)]
            : [readFileLazily(content.from), (await stat(content.from)).size];
        const args = [`${POD_DATA}/${path}`, String(size)];
        await text(await pods.createShell(id)(`writing ${path}`, PUT_FILE_SCRIPT, args, bytes));
      }
    },
  };
}

/** Opens a file only when reading starts. A stream that fails before it has a reader crashes the process. */
async function* readFileLazily(path: string): AsyncGenerator<Buffer> {
  yield* createReadStream(path) as AsyncIterable<Buffer>;
}

/** Prints the PID if the node's process is running, and nothing otherwise. */
const PRINT_PID_SCRIPT = `sh ${POD_VEDETTE_DIR}/assets/node-runner.sh ${POD_NODE} pid`;

/**
 * Writes exactly `$2` bytes of input to a file. The length is needed because EOF cannot be signaled; see
 * `PodShell`.
 */
const PUT_FILE_SCRIPT = `umask 077; mkdir -p "\${1%/*}" && head -c "$2" >"$1" && [ "$(wc -c <"$1")" -eq "$2" ]`;

/** Prints one line per file, with its name and base64-encoded content. */
const READ_FILES_SCRIPT = `cd "$1" 2>/dev/null || exit 0; shift
for name; do [ ! -f "$name" ] || printf '%s %s\\n' "$name" "$(base64 <"$name" | tr -d '\\n')"; done`;

/** Reads `$2` lines, each with a file name and base64-encoded content, and writes each file atomically. */
const WRITE_FILES_SCRIPT = `umask 077; mkdir -p "$1" && cd "$1" || exit 1; left=$2
while [ "$left" -gt 0 ]; do
  left=$((left - 1))
  read -r name content && printf %s "$content" | base64 -d >"$name.tmp.$$" && sync "$name.tmp.$$" && mv "$name.tmp.$$" "$name" || exit 1
done`;

/** Returns access to a node's disk in a pod. The container must be running, but the server need not be. */
export function createPodDiskAccess(shell: PodShell): NodeDiskAccess {
  return {
    readFiles: async (dir, names) => {
      const output = await text(await shell(`reading ${dir}`, READ_FILES_SCRIPT, [dir, ...names]));
      const lines = output.split("\n").filter((line) => line !== "");
      return new Map(
        lines.map((line) => {
          const [name = "", content = ""] = line.split(" ");
          return [name, Buffer.from(content, "base64").toString("utf8")];
        }),
      );
    },
    write: async (dir, files) => {
      const lines = [...files].map(
        ([name, content]) => `${name} ${Buffer.from(content).toString("base64")}\n`,
      );
      const args = [dir, String(files.size)];
      await text(await shell(`writing ${dir}`, WRITE_FILES_SCRIPT, args, [Buffer.from(lines.join(""))]));
    },
    hasContent: async (path) => {
      const script = '[ ! -e "$1" ] || find "$1" -type f -size +0 | head -n 1';
      return (await text(await shell(`checking ${path}`, script, [path]))) !== "";
    },
    readHead: async (path) => {
      const script = `[ ! -f "$1" ] || head -c ${FILE_HEAD_BYTES} "$1" | base64`;
      return Buffer.from(await text(await shell(`reading ${path}`, script, [path])), "base64").toString(
        "latin1",
      );
    },
  };
}
