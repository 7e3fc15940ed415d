import { existsSync, rmSync, statSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { truncateStream } from "../../base/truncate-stream.ts";
import type { LogSettings } from "../../config/settings/log-settings.ts";
import type { NodeId } from "../../config/topology.ts";
import { MirrorDirectory } from "../shared/logs/log-mirrors.ts";
import type { LogFile } from "../local/server-access.ts";
import type { HostAgent } from "./host-group.ts";

/** How far the logs of a process may outgrow their settings between two rotations, in bytes. */
const MAX_EXCESS_BYTES = 256 * 1024 * 1024;
/** The current log, and the highest value of `logs.keep`. */
const MAX_FILES = 1_001;

/**
 * Mirrors the log files of other hosts to temporary files for log readers. They are deleted when this process exits.
 * A compromised server chooses the number, the listed sizes and the contents of its logs, so each has a limit.
 */
export class RemoteLogMirrors {
  private readonly dir = new MirrorDirectory();
  /** The latest update of each log. Updates run in sequence, so that none appends the same bytes twice. */
  private readonly updates = new Map<string, Promise<string[]>>();

  constructor(private readonly settings: Pick<LogSettings, "maxBytes" | "keep">) {}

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
    for (const file of await listNewestFirst(host, id)) {
      if (remainingBytes <= 0) break;
      const start = Math.max(0, file.bytes - remainingBytes);
      const content = await buffer(await openLog(host, id, file, start));
      chunks.unshift(start === 0 ? content : content.subarray(content.indexOf("\n") + 1)); // omit a partial line
      remainingBytes -= file.bytes;
    }
    const file = this.dir.getPath(`${host.name}.${id}.tail`);
    writeFileSync(file, Buffer.concat(chunks), { mode: 0o600 });
    return file;
  }

  private async updateMirrors(host: HostAgent, id: NodeId): Promise<string[]> {
    let remainingBytes = this.settings.maxBytes * (this.settings.keep + 1) + MAX_EXCESS_BYTES;
    const updates: Promise<string>[] = [];
    for (const file of await listNewestFirst(host, id)) {
      if (file.bytes > remainingBytes) continue;
      remainingBytes -= file.bytes;
      const mirror = this.dir.getPath(`${host.name}.${id}.${file.identity}.log`);
      // Return a partial mirror too, so that it is continued or deleted later.
      const getMirror = () => mirror;
      updates.unshift(updateMirror(mirror, host, id, file).then(getMirror, getMirror));
    }
    return (await Promise.all(updates)).filter((mirror) => existsSync(mirror));
  }
}

async function listNewestFirst(host: HostAgent, id: NodeId): Promise<LogFile[]> {
  return (await host.callQuickly((api) => api.logs.list(id))).slice(-MAX_FILES).toReversed();
}

/** Streams a log from byte `start` up to its listed size. */
async function openLog(host: HostAgent, id: NodeId, { identity, bytes }: LogFile, start: number) {
  return truncateStream(await host.callQuickly((api) => api.logs.read(id, identity, start)), bytes - start);
}

async function updateMirror(mirror: string, host: HostAgent, id: NodeId, file: LogFile): Promise<void> {
  const mirroredBytes = statSync(mirror, { throwIfNoEntry: false })?.size ?? -1;
  if (mirroredBytes === file.bytes) return;
  // A file that has shrunk was truncated by a rotation.
  if (mirroredBytes > file.bytes) truncateSync(mirror);
  const start = mirroredBytes > file.bytes ? 0 : Math.max(0, mirroredBytes);
  await writeStreamToFile(await openLog(host, id, file, start), mirror, { flags: "a" });
  // Readers skip logs that were last modified before the time that they search for.
  utimesSync(mirror, new Date(file.modifiedAtMs), new Date(file.modifiedAtMs));
}
