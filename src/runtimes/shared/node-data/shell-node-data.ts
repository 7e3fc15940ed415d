import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../../base/errors.ts";
import { CONTAINER_DATA_DIR } from "../../../config/container-view.ts";
import type { NodeId } from "../../../config/topology.ts";
import {
  getTaskHardLinkDir,
  type DataFile,
  type DataDiskUsage,
  type FileSizes,
  type HardLinkOwnerTask,
  type NodeDataFileManager,
  type SafetyCopyFile,
} from "../../interface/node-data.ts";

/**
 * Runs a shell script in a node's container as the server's user and streams its stdout. If the script fails,
 * the stream ends with a `VedetteError` that contains its stderr.
 *
 * @param action the action, for error messages, such as `reading dump.rdb`
 */
export type ContainerShell = (action: string, script: string, args: readonly string[]) => Promise<Readable>;

/** A volume, with a function that runs a shell script on it and returns the output. */
export interface ShellVolume {
  name: string;
  run: (action: string, script: string, args: readonly string[]) => Promise<string>;
}

/** Reaches the data of nodes through a shell that has the data at `/data`. */
export interface ContainerShellDataAccess {
  /** Returns a shell in the container of a running server. */
  getShell(id: NodeId): ContainerShell;
  /** Returns the node's volume, which is also accessible while the server is stopped. */
  getVolume(id: NodeId): ShellVolume;
  isRunning(id: NodeId, action: string): Promise<boolean>;
}

/**
 * Creates the methods of `NodeDataFileManager` that containers and pods share. The node's records in
 * `/data/vedette` are not data and are never moved.
 */
export function createContainerShellDataMethods(
  access: ContainerShellDataAccess,
): Omit<NodeDataFileManager, "fetch" | "readConfig" | "install" | "findMissingFeature"> {
  return {
    async getDiskUsage(id: NodeId): Promise<DataDiskUsage> {
      const volume = access.getVolume(id);
      const action = `checking the disk usage of volume ${volume.name}`;
      const output = await volume.run(action, DISK_USAGE_SCRIPT, []);
      const [disk = "", free, used, ...aside] = output.trim().split("\n");
      const kilobytes = [free, used].map(Number);
      if (kilobytes.some((each) => !Number.isFinite(each)))
        throw new VedetteError(`${action}: unexpected output: ${output.trim()}`);
      const [freeKb = 0, usedKb = 0] = kilobytes;
      return {
        disk,
        freeBytes: freeKb * 1024,
        bytes: usedKb * 1024,
        asideLocations: aside.map((dir) => describeVolumePath(volume, dir)),
      };
    },

    async listFileSizes(id: NodeId, stamp: number | null): Promise<FileSizes> {
      const volume = access.getVolume(id);
      const args = [stamp === null ? "." : `aside-${stamp}`];
      const output = await volume.run(`listing the files in volume ${volume.name}`, FILE_SIZES_SCRIPT, args);
      const lines = [...output.matchAll(/^(\d+) \.\/(.+)$/gm)];
      return Object.fromEntries(lines.map(([, bytes, path = ""]) => [path, Number(bytes)]));
    },

    async setAside(id: NodeId, stamp: number): Promise<string> {
      const volume = await requireStoppedVolume(access, id, "setting aside the data of");
      await volume.run(`setting aside the data in volume ${volume.name}`, SET_ASIDE_SCRIPT, [String(stamp)]);
      return describeVolumePath(volume, `/data/aside-${stamp}`);
    },

    async linkAside(id: NodeId, stamp: number): Promise<string | null> {
      const volume = access.getVolume(id);
      const output = await volume.run(`hard-linking the data in volume ${volume.name}`, LINK_ASIDE_SCRIPT, [
        String(stamp),
      ]);
      return output.trim() === "" ? null : describeVolumePath(volume, `/data/aside-${stamp}`);
    },

    async restoreAside(id: NodeId, stamp: number): Promise<void> {
      const volume = await requireStoppedVolume(access, id, "restoring the set-aside data of");
      const args = [String(stamp)];
      await volume.run(`restoring set-aside data in volume ${volume.name}`, RESTORE_ASIDE_SCRIPT, args);
    },

    async addSafetyCopyFiles(id: NodeId, files: readonly SafetyCopyFile[]): Promise<void> {
      const volume = access.getVolume(id);
      const args = files.flatMap(({ path, content }) =>
        "text" in content ? [path, "text", content.text] : [path, "link", content.link],
      );
      await volume.run(`creating a safety copy in volume ${volume.name}`, ADD_COPY_FILES_SCRIPT, args);
    },

    async deleteAside(id: NodeId, stamp: number | null): Promise<void> {
      const volume = access.getVolume(id);
      const args = [String(stamp ?? "*")];
      await volume.run(`deleting set-aside data in volume ${volume.name}`, DELETE_ASIDE_SCRIPT, args);
    },

    async deleteCurrent(id: NodeId): Promise<void> {
      const volume = await requireStoppedVolume(access, id, "deleting the data of");
      await volume.run(`deleting the data in volume ${volume.name}`, DELETE_CURRENT_SCRIPT, []);
    },

    async list(id: NodeId, dir: string): Promise<DataFile[]> {
      // Print the name last, because it may contain any character except a newline. Files that disappear
      // meanwhile are skipped.
      const script =
        'cd "$1" 2>/dev/null || exit 0; for f in *; do [ -f "$f" ] && stat -c "%s %Y %n" "$f" || :; done';
      const output = await text(
        await access.getShell(id)(`listing ${dir}`, script, [`${CONTAINER_DATA_DIR}/${dir}`]),
      );
      return output.split("\n").flatMap((line) => {
        const [, bytes, seconds, name] = /^(\d+) (\d+) (.+)$/.exec(line) ?? [];
        if (name === undefined) return [];
        return [{ name, bytes: Number(bytes), modifiedAtMs: Number(seconds) * 1000 }];
      });
    },

    async read(id: NodeId, path: string, start: number, end?: number): Promise<Readable> {
      if (end !== undefined && end <= start) return Readable.from([]);
      const tailCommand = `tail -c +${start + 1} "$1"`;
      // A pipeline returns only its last exit code, so check first that the file exists.
      const script = end === undefined ? tailCommand : `: < "$1" && ${tailCommand} | head -c ${end - start}`;
      return access.getShell(id)(`reading ${path}`, script, [`${CONTAINER_DATA_DIR}/${path}`]);
    },

    async pinFile(id: NodeId, task: HardLinkOwnerTask, path: string): Promise<void> {
      const script = 'mkdir -p -m 700 "$2" && { [ -e "$2/${1##*/}" ] || ln "$1" "$2/"; }';
      const paths = [`${CONTAINER_DATA_DIR}/${path}`, `${CONTAINER_DATA_DIR}/${getTaskHardLinkDir(task)}`];
      await text(await access.getShell(id)(`hard-linking ${path}`, script, paths));
    },

    async unpinFiles(id: NodeId, task: HardLinkOwnerTask, names: readonly string[] | null): Promise<void> {
      const dir = `${CONTAINER_DATA_DIR}/${getTaskHardLinkDir(task)}`;
      const paths = names === null ? [dir] : names.map((name) => `${dir}/${name}`);
      if (paths.length === 0) return;
      await text(await access.getShell(id)("removing hard links", 'rm -rf -- "$@"', paths));
    },
  };
}

/** Throws if the node is running or has files that would be mixed with new data. */
export async function assertVolumeEmpty(access: ContainerShellDataAccess, id: NodeId): Promise<void> {
  const volume = await requireStoppedVolume(access, id, "installing data on");
  const action = `installing data in volume ${volume.name}`;
  const existingFiles = (await volume.run(action, LIST_DATA_SCRIPT, [])).trim();
  if (existingFiles !== "")
    throw new VedetteError(
      `${action}: the volume is not empty: it contains ${existingFiles.replaceAll("\n", ", ")}`,
    );
}

async function requireStoppedVolume(
  access: ContainerShellDataAccess,
  id: NodeId,
  action: string,
): Promise<ShellVolume> {
  if (await access.isRunning(id, `${action} ${id}`))
    throw new VedetteError(`${action} ${id}: the node must be stopped first`);
  return access.getVolume(id);
}

function describeVolumePath({ name }: ShellVolume, path: string): string {
  return `${path.replace("/data/", "")} in volume ${name}`;
}

const DISK_USAGE_SCRIPT = `
df -Pk /data | awk 'NR == 2 { print $1; print $4 }'
du -sk /data/* /data/.[!.]* 2>/dev/null | awk '$2 !~ "^/data/(aside-[0-9]+|vedette)$" { sum += $1 } END { print sum + 0 }'
for dir in /data/aside-*; do [ ! -d "$dir" ] || echo "$dir"; done
`;

/** Builds a shell loop that runs `command` for each `$file` of the node's data. */
const buildDataLoop = (command: string) => `for file in /data/* /data/.[!.]*; do
  [ -e "$file" ] || continue
  case $file in /data/aside-* | /data/vedette | /data/lost+found) ;; *) ${command} ;; esac
done`;

/** Prints the size and path of each file below `/data/$1`. Skips files that a running server deletes meanwhile. */
const FILE_SIZES_SCRIPT = `
cd /data || exit 1
[ -d "$1" ] || exit 0
cd "$1" && files=$(find . \\( -path './aside-*' -o -path ./vedette -o -path ./lost+found \\) -prune -o -type f -print) || exit 1
printf '%s\\n' "$files" | while IFS= read -r file; do
  stat -c '%s %n' "$file" 2>/dev/null || [ ! -e "$file" ] || exit 1
done
`;

/** Flushes the volume to disk, so that the next step can rely on its files after a power failure. */
const SYNC_VOLUME_COMMAND = "sync -f /data 2>/dev/null || sync";

const SET_ASIDE_SCRIPT = `
to="/data/aside-$1"
move() {
  [ ! -e "$to/\${1##*/}" ] || { echo "$to/\${1##*/} already exists; move $1 out of the volume" >&2; return 1; }
  mv "$1" "$to/"
}
mkdir -p "$to" || exit 1
${buildDataLoop('move "$file" || exit 1')}
${SYNC_VOLUME_COMMAND}
`;

const LINK_ASIDE_SCRIPT = `
${buildDataLoop('mkdir -p "/data/aside-$1" && cp -al "$file" "/data/aside-$1/" || exit 1')}
for file in "/data/aside-$1"/*/temp-*.incr; do
  [ ! -f "$file" ] || { cp -p "$file" "$file.copy" && mv "$file.copy" "$file"; } || exit 1
done
${SYNC_VOLUME_COMMAND}
[ ! -d "/data/aside-$1" ] || echo kept
`;

const DELETE_CURRENT_SCRIPT = buildDataLoop('rm -rf "$file" || exit 1');

/** Copies the AOF instead of linking it, because the server appends to it. The node holds the new files at its next start. */
const RESTORE_ASIDE_SCRIPT = `
umask 077
cd "/data/aside-$1" && files=$(find . -type f) || exit 1
${DELETE_CURRENT_SCRIPT}
printf '%s\\n' "$files" | while IFS= read -r file; do
  case $file in '' | ./held/current/* | ./held/archive/*) continue ;; esac
  mkdir -p "/data/\${file%/*}" || exit 1
  case $file in *.rdb | ./held/*) ln "$file" "/data/$file" 2>/dev/null && continue ;; esac
  cp "$file" "/data/$file" || exit 1
done || exit 1
${SYNC_VOLUME_COMMAND}
`;

/** Takes three arguments for each file: its path, `text` or `link`, and the text or the link's source. */
const ADD_COPY_FILES_SCRIPT = `
umask 077
set -C
while [ $# -ge 3 ]; do
  to="/data/${getTaskHardLinkDir("copies")}/$1"
  mkdir -p "\${to%/*}" || exit 1
  if [ "$2" = text ]; then printf %s "$3" >"$to"; else [ -e "$to" ] || ln "/data/$3" "$to"; fi || exit 1
  shift 3
done
${SYNC_VOLUME_COMMAND}
`;

/** `$1` is a stamp or `*`. */
const DELETE_ASIDE_SCRIPT = `
for dir in /data/aside-$1; do
  case $dir in *[!0-9] | *-) ;; *) rm -rf "$dir" || exit 1 ;; esac
done
`;

const LIST_DATA_SCRIPT = buildDataLoop('echo "$file"');
