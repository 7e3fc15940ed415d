import { createWriteStream, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { NodeId } from "../../config/topology.ts";
import { MirrorDirectory } from "../shared/logs/log-mirrors.ts";
import type { LogFile } from "../local/server-access.ts";
import type { HostAgent } from "./host-group.ts";

/** Mirrors the log files of other hosts to temporary files for log readers. They are deleted when this process exits. */
export class RemoteLogMirrors {
  private readonly dir = new MirrorDirectory();
  /** The latest update of each log. Updates run in sequence, so that none appends the same bytes twice. */
  private readonly updates = new Map<string, Promise<string[]>>();

  /** Returns the mirrors of a process's log files, oldest first. If its host is unreachable, they may be outdated. */
  listFiles(host: HostAgent, id: NodeId): Promise<string[]> {
    const key = `${host.name}.${id}`;
    const update = (this.updates.get(key) ?? Promise.resolve([])).then(async (previous) => {
      const mirrors = await this.updateMirrors(host, id).catch(() => previous);
      for (const file of previous) if (!mirrors.includes(file)) rmSync(file, { force: true });
      return mirrors;
    });
    this.updates.set(key, update);
    return update;
  }

  /** Copies the last `maxBytes` of a process's log to one file, and returns its path. Rejects if that fails. */
  async fetchTail(host: HostAgent, id: NodeId, maxBytes: number): Promise<string> {
    const chunks: Buffer[] = [];
    let remainingBytes = maxBytes;
    for (const { identity, bytes } of (await host.callQuickly((api) => api.logs.list(id))).toReversed()) {
      if (remainingBytes <= 0) break;
      const start = Math.max(0, bytes - remainingBytes);
      const content = await buffer(await host.callQuickly((api) => api.logs.read(id, identity, start)));
      chunks.unshift(start === 0 ? content : content.subarray(content.indexOf("\n") + 1)); // omit a partial line
      remainingBytes -= bytes;
    }
    const file = this.dir.getPath(`${host.name}.${id}.tail`);
    writeFileSync(file, Buffer.concat(chunks), { mode: 0o600 });
    return file;
  }

  private async updateMirrors(host: HostAgent, id: NodeId): Promise<string[]> {
    const files = await host.callQuickly((api) => api.logs.list(id));
    return Promise.all(files.map((file) => this.updateMirror(host, id, file)));
  }

  private async updateMirror(host: HostAgent, id: NodeId, { identity, bytes, modifiedAtMs }: LogFile) {
    const mirror = this.dir.getPath(`${host.name}.${id}.${identity}.log`);
    const mirroredBytes = statSync(mirror, { throwIfNoEntry: false })?.size ?? -1;
    if (mirroredBytes === bytes) return mirror;
    // A file that has shrunk was truncated by a rotation.
    const start = mirroredBytes > bytes ? 0 : Math.max(0, mirroredBytes);
    const content = await host.callQuickly((api) => api.logs.read(id, identity, start));
    await pipeline(content, createWriteStream(mirror, { flags: start === 0 ? "w" : "a", mode: 0o600 }));
    // Readers skip logs that were last modified before the time that they search for.
    utimesSync(mirror, new Date(modifiedAtMs), new Date(modifiedAtMs));
    return mirror;
  }
}
