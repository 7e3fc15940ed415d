import { createReadStream, createWriteStream } from "node:fs";
import { stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { POD_DATA, POD_NODE, POD_PROGRAM } from "../../render/kubernetes/places.ts";
import type { ClusterNode, NodeId } from "../../topology/model.ts";
import type { DataRoom, InstalledFile, NodeData } from "../node-data.ts";
import type { PodShell } from "./api.ts";
import type { Pods } from "./pods.ts";
import { ShellData, type Volume } from "../shell-data.ts";
import { HEAD_BYTES } from "../data-format.ts";
import type { NodeDisk } from "../node-files.ts";

/** The files of nodes in pods. A pod stays when its node is stopped, and so its disk is within reach. */
export class PodData extends ShellData implements NodeData {
  constructor(private readonly pods: Pods) {
    super();
  }

  async fetch(id: NodeId, name: string, to: string): Promise<void> {
    await pipeline(await this.read(id, name, 0), createWriteStream(to, { flags: "wx", mode: 0o600 }));
  }

  async configuration({ id, kind }: ClusterNode): Promise<string | null> {
    const said = await this.shell(id)("reading its configuration", `cat ${POD_NODE}/${kind}.conf`, []);
    return text(said).catch(() => null); // it does not run
  }

  override async room(id: NodeId): Promise<DataRoom> {
    return { ...(await super.room(id)), disk: id }; // on another machine the same device is another disk
  }

  async install(id: NodeId, files: readonly InstalledFile[]): Promise<void> {
    await this.assertEmpty(id);
    for (const { path, content } of files) {
      const [bytes, size] =
        "text" in content
          ? [[Buffer.from(content.text)], Buffer.byteLength(content.text)]
          : [createReadStream(content.from) as AsyncIterable<Buffer>, (await stat(content.from)).size];
      const args = [`${POD_DATA}/${path}`, String(size)];
      await text(await this.shell(id)(`putting ${path} there`, PUT, args, bytes));
    }
  }

  protected async runs(id: NodeId, doing: string): Promise<boolean> {
    return (await this.volume(id).run(doing, LIVES, [])).trim() !== "";
  }

  protected shell(id: NodeId): PodShell {
    return this.pods.shellIn(id);
  }

  protected volume(id: NodeId): Volume {
    return { name: `of ${id}`, run: async (...asked) => text(await this.shell(id)(...asked)) };
  }
}

/** Prints something while a node's process lives. */
const LIVES = `sh ${POD_PROGRAM}/assets/pod.sh ${POD_NODE} lives`;

/** Its end cannot be told by closing the input: api.ts. */
const PUT = `umask 077; mkdir -p "\${1%/*}" && head -c "$2" >"$1" && [ "$(wc -c <"$1")" -eq "$2" ]`;

/** A name and what it holds, a line each. */
const FILES = `cd "$1" 2>/dev/null || exit 0; shift
for name; do [ ! -f "$name" ] || printf '%s %s\\n' "$name" "$(base64 <"$name" | tr -d '\\n')"; done`;

/** Reads as many such lines as it is told. */
const WRITE = `umask 077; mkdir -p "$1" && cd "$1" || exit 1; left=$2
while [ "$left" -gt 0 ]; do
  left=$((left - 1))
  read -r name content && printf %s "$content" | base64 -d >"$name.tmp.$$" && sync "$name.tmp.$$" && mv "$name.tmp.$$" "$name" || exit 1
done`;

/** The disk of a node in a pod whose container lives, be it that the server in it does not. */
export function diskOf(shell: PodShell): NodeDisk {
  return {
    files: async (dir, names) => {
      const said = await text(await shell(`reading ${dir}`, FILES, [dir, ...names]));
      const lines = said.split("\n").filter((line) => line !== "");
      return new Map(
        lines.map((line) => {
          const [name = "", content = ""] = line.split(" ");
          return [name, Buffer.from(content, "base64").toString("utf8")];
        }),
      );
    },
    write: async (dir, files) => {
      const lines = [...files].map(([name, held]) => `${name} ${Buffer.from(held).toString("base64")}\n`);
      const args = [dir, String(files.size)];
      await text(await shell(`writing ${dir}`, WRITE, args, [Buffer.from(lines.join(""))]));
    },
    holdsSomething: async (path) => {
      const script = '[ ! -e "$1" ] || find "$1" -type f -size +0 | head -n 1';
      return (await text(await shell(`looking for ${path}`, script, [path]))) !== "";
    },
    beginningOf: async (path) => {
      const script = `[ ! -f "$1" ] || head -c ${HEAD_BYTES} "$1" | base64`;
      return Buffer.from(await text(await shell(`reading ${path}`, script, [path])), "base64").toString(
        "latin1",
      );
    },
  };
}
