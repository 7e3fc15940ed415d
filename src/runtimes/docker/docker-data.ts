import { createWriteStream, createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { pack, type Pack } from "tar-stream";
import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import { containerName } from "../../topology/docker.ts";
import { INSIDE_DATA, INSIDE_NODE } from "../../topology/container-view.ts";
import type { ClusterNode, NodeId, Topology } from "../../topology/model.ts";
import type { InstalledFile, NodeData } from "../node-data.ts";
import { openFile, SERVER, diskOf } from "./archive.ts";
import { inspectContainer } from "./containers.ts";
import { Created, type Engine } from "./engine.ts";
import { confName } from "../node-files.ts";
import { runOnVolume, volumeOf } from "./volume.ts";
import { ShellData, type Shell, type Volume } from "../shell-data.ts";
import { frames } from "./multiplexed.ts";

/** Data in the volumes of containers. */
export class DockerData extends ShellData implements NodeData {
  constructor(
    private readonly engine: Engine,
    private readonly topology: Topology,
  ) {
    super();
  }

  async fetch(id: NodeId, name: string, to: string): Promise<void> {
    const file = await openFile(this.engine, this.nameOf(id), `${INSIDE_DATA}/${name}`);
    if (file === null) throw new VedetteError(`reading ${name} of ${id}: it is not there`);
    await pipeline(file, createWriteStream(to, { flags: "wx", mode: 0o600 }));
  }

  async configuration(node: ClusterNode): Promise<string | null> {
    const name = confName(node);
    const files = await diskOf(this.engine, this.nameOf(node.id)).files(INSIDE_NODE, [name]);
    return files.get(name) || null;
  }

  /** Through the stopped container that has the volume: an archive that streams. */
  async install(id: NodeId, files: readonly InstalledFile[]): Promise<void> {
    await this.assertEmpty(id);
    const tar = pack();
    const sending = this.engine.stream("PUT", `/containers/${this.nameOf(id)}/archive`, {
      doing: `putting data into volume ${this.volume(id).name}`,
      query: { path: INSIDE_DATA },
      archive: Readable.from(tar, { objectMode: false }),
    });
    await Promise.all([fill(tar, files), sending.then((answer) => buffer(answer))]);
  }

  protected async runs(id: NodeId): Promise<boolean> {
    const container = await inspectContainer(this.engine, this.nameOf(id));
    return (container?.pid ?? null) !== null;
  }

  protected shell(id: NodeId): Shell {
    return shellIn(this.engine, this.nameOf(id));
  }

  protected volume(id: NodeId): Volume {
    const use = volumeOf(this.engine, this.topology, id);
    return { name: use.volume, run: (...asked) => runOnVolume(use, ...asked) };
  }

  private nameOf(id: NodeId): string {
    return containerName(this.topology.name, id);
  }
}

async function fill(tar: Pack, files: readonly InstalledFile[]): Promise<void> {
  const directories = new Set(
    files.flatMap(({ path }) => (path.includes("/") ? [path.slice(0, path.lastIndexOf("/"))] : [])),
  );
  for (const name of directories) tar.entry({ name: `${name}/`, type: "directory", mode: 0o700, ...SERVER });
  for (const { path, content } of files) {
    const header = { name: path, mode: 0o600, ...SERVER };
    if ("text" in content) tar.entry(header, content.text);
    else {
      const { size } = await stat(content.from);
      await pipeline(createReadStream(content.from), tar.entry({ ...header, size }));
    }
  }
  tar.finalize();
}

const Ended = z.object({ ExitCode: z.number().nullable() });

/** A shell in a container that runs. */
function shellIn(engine: Engine, container: string): Shell {
  return async (what, script, args) => {
    const doing = `${what} in ${container}`;
    const body = {
      AttachStdout: true,
      AttachStderr: true,
      User: `${SERVER.uid}:${SERVER.gid}`,
      Cmd: ["sh", "-c", script, "vedette", ...args],
    };
    const created = await engine.json("POST", `/containers/${container}/exec`, { doing, body });
    const { Id } = Created.parse(created);
    const output = await engine.stream("POST", `/exec/${Id}/start`, {
      doing,
      body: { Detach: false, Tty: false },
    });
    return Readable.from(stdoutOf(engine, Id, doing, output), { objectMode: false });
  };
}

async function* stdoutOf(
  engine: Engine,
  id: string,
  doing: string,
  output: Readable,
): AsyncGenerator<Buffer> {
  let complaints = "";
  for await (const { source, bytes } of frames(output)) {
    if (source === "stdout") yield bytes;
    else complaints = (complaints + bytes.toString("utf8")).slice(-2_000);
  }
  const { ExitCode } = Ended.parse(await engine.json("GET", `/exec/${id}/json`, { doing }));
  if (ExitCode !== 0) throw new VedetteError(`${doing}: ${complaints.trim() || `it ended with ${ExitCode}`}`);
}
