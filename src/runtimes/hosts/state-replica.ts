import { createHash } from "node:crypto";
import { existsSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { systemClock, type Clock } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { readBytesAt, tryReadDir, withOpenFile } from "../../base/file-reads.ts";
import { appendToHistoryFile, parseHistoryLine, readHistoryFile } from "../../state/history-file.ts";
import { readJson, readText, replaceFile, replaceJson } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import type {
  AgentApi,
  HistoryCursor,
  PublishOptions,
  ReplicaApi,
  SharedFileEntry,
  SharedFileStamp,
} from "./agent-api.ts";
import {
  describeHostErrors,
  listHostValues,
  type HostAgent,
  settleHostCall,
  type HostGroup,
  type HostResult,
} from "./host-group.ts";

/** Matches the path of a state record, password or certificate in the state directory, but no script or launch file. */
const SHARED_PATH_PATTERN = /^(?:(?:secrets|tls)\/\w[\w.@-]*|(?:\w[\w.@-]*\/)?\w[\w.@-]*\.json)$/;

const entrySchema: z.ZodType<SharedFileEntry> = z.object({
  path: z.string().regex(SHARED_PATH_PATTERN),
  version: z.number(),
  writer: z.string(),
  content: z.string().nullable(),
});

/** More missing events than this come from a peer's complete history, and not from its latest changes. */
const MANY_EVENTS = 100;

/** Returns true if `entry` supersedes `known`. */
export function isNewerEntry(entry: SharedFileStamp, known: SharedFileStamp | undefined): boolean {
  if (known === undefined) return true;
  return entry.version === known.version ? entry.writer > known.writer : entry.version > known.version;
}

/**
 * This host's copy of the state that all hosts share: state records, passwords, certificates and the history.
 *
 * The last write to a file wins. A synced write reaches a majority, and an operation first reads from a majority,
 * so it sees every earlier synced write. Only a file that is published explicitly is replicated: a file that was
 * damaged or deleted on one host is restored instead. The history is the union of all hosts' events.
 */
export class StateReplica implements ReplicaApi {
  private readonly entries = new Map<string, SharedFileEntry>();
  private readonly entryDir: string;
  private readonly historyCursors = new Map<string, HistoryCursor>();
  /** The hashes of the events in this host's history, up to `ownCursor`. */
  private readonly knownEvents = new Set<string>();
  private ownCursor: HistoryCursor | null = null;

  constructor(
    private readonly paths: StatePaths,
    private readonly group: HostGroup,
    private readonly clock: Clock = systemClock,
  ) {
    this.entryDir = join(paths.root, "shared");
    for (const name of tryReadDir(this.entryDir)) {
      // A power failure can damage an unsynced entry. The next pull fetches it again.
      const entry = entrySchema.safeParse(readJson(join(this.entryDir, name))).data;
      if (entry !== undefined && isNewerEntry(entry, this.entries.get(entry.path)))
        this.entries.set(entry.path, entry);
    }
  }

  /**
   * Writes files on this host and sends them to the others. A null content deletes a file.
   * @throws {VedetteError} if a synced write did not reach a majority; it may still take effect later
   */
  async publish(
    files: Record<string, string | null>,
    { synced, replacedDirs = [] }: PublishOptions,
  ): Promise<void> {
    const replaced = [...this.entries.keys()].filter((path) =>
      replacedDirs.some((dir) => path.startsWith(`${dir}/`)),
    );
    const contents = { ...Object.fromEntries(replaced.map((path) => [path, null])), ...files };
    const entries = Object.entries(contents).map(([path, content]): SharedFileEntry => {
      const known = this.entries.get(path);
      // Only a directory is synchronized first. Otherwise `known` may be outdated, and this write must supersede it.
      if (replacedDirs.length > 0 && known?.content === content) return known;
      const version = Math.max(this.clock.now(), (known?.version ?? 0) + 1);
      return { path, version, writer: this.group.local.name, content };
    });
    await this.receive(entries, synced);
    const send = (api: AgentApi) => api.replica.receive(entries, synced);
    if (!synced) return void this.group.observe(send, this.group.peers);
    // Every host needs the secrets before its nodes are configured.
    await this.callPeers("saving the cluster state", send, replacedDirs.length > 0 ? "all" : "majority");
  }

  /** Stores the entries that are newer than this host's. */
  async receive(entries: readonly SharedFileEntry[], synced: boolean): Promise<void> {
    for (const entry of z.array(entrySchema).parse(entries)) {
      if (isNewerEntry(entry, this.entries.get(entry.path))) {
        replaceJson(join(this.entryDir, encodeURIComponent(entry.path)), entry, synced);
        this.entries.set(entry.path, entry);
      }
      this.restoreFile(entry.path, synced);
    }
  }

  /** Fetches all newer state, which includes every earlier synced write. Throws without a majority of the hosts. */
  async refresh(): Promise<void> {
    await this.callPeers(
      "reading the cluster state",
      (api, peer) => this.pullFrom(peer, api.replica),
      "majority",
    );
  }

  /**
   * Runs `refresh`, and discards changes to shared files that were never published. Call it only while holding the
   * operation lease, because another holder may be about to publish.
   *
   * @param hostNames the hosts that are not excluded; all of them must reply if a majority has no state
   */
  async synchronize(hostNames: readonly string[]): Promise<void> {
    await this.refresh();
    // The majority may consist of reinstalled hosts. Their new passwords would replace those on the other hosts.
    if (this.entries.size === 0)
      for (const { name, api } of this.group.peers)
        if (hostNames.includes(name)) await this.pullFrom(name, api.replica);
    this.restoreFiles();
  }

  /** Makes every shared file match its entry. */
  restoreFiles(): void {
    for (const path of this.entries.keys()) this.restoreFile(path, true);
  }

  /** Fetches the newer files and events of the reachable hosts. Never rejects. */
  async pull(): Promise<HostResult<void>[]> {
    const pullOne = (peer: HostAgent) =>
      this.group.observe((api) => this.pullFrom(peer.name, api.replica), [peer]);
    return (await Promise.all(this.group.peers.map(pullOne))).flat();
  }

  async getSummary(): Promise<{ stamps: SharedFileStamp[]; history: HistoryCursor }> {
    const stamps = [...this.entries.values()].map(({ path, version, writer }) => ({ path, version, writer }));
    return { stamps, history: this.getHistoryEnd() };
  }

  async getEntries(paths: readonly string[]): Promise<SharedFileEntry[]> {
    return paths.flatMap((path) => this.entries.get(path) ?? []);
  }

  /** Returns the lines of this host's history after a cursor, or all lines if the file was rotated since. */
  async readHistory(after: HistoryCursor | null): Promise<{ lines: string[]; cursor: HistoryCursor }> {
    return this.readHistoryLines(after);
  }

  private async pullFrom(peer: string, replica: ReplicaApi) {
    const { stamps, history } = await replica.getSummary();
    const newer = stamps
      .filter((stamp) => isNewerEntry(stamp, this.entries.get(stamp.path)))
      .map(({ path }) => path);
    if (newer.length > 0) await this.receive(await replica.getEntries(newer), true);
    const after = this.historyCursors.get(peer) ?? null;
    if (after?.inode === history.inode && after.bytes === history.bytes) return;
    const { lines, cursor } = await replica.readHistory(after);
    this.mergeHistory(lines);
    this.historyCursors.set(peer, cursor);
  }

  private mergeHistory(lines: readonly string[]): void {
    const own = this.readHistoryLines(this.ownCursor);
    const isRotated = own.cursor.inode !== this.ownCursor?.inode;
    if (isRotated) this.knownEvents.clear();
    for (const line of own.lines) this.knownEvents.add(hashLine(line));
    this.ownCursor = own.cursor;
    const missing = lines.filter((line) => !this.knownEvents.has(hashLine(line)));
    if (missing.length === 0) return;
    // Do not fetch the events again that this host has deleted by rotating its file.
    const hasRotated = existsSync(`${this.paths.history}.1`);
    const oldest =
      hasRotated && missing.length > MANY_EVENTS ? (readHistoryFile(this.paths.history)[0]?.time ?? 0) : 0;
    for (const event of missing.flatMap((line) => parseHistoryLine(line) ?? []))
      if (event.time >= oldest) appendToHistoryFile(this.paths.history, event);
  }

  private readHistoryLines(after: HistoryCursor | null): { lines: string[]; cursor: HistoryCursor } {
    const { history } = this.paths;
    const { inode, bytes } = this.getHistoryEnd();
    const isContinued = after?.inode === inode && after.bytes <= bytes;
    const start = isContinued ? after.bytes : 0;
    const tail =
      bytes === start
        ? Buffer.alloc(0)
        : withOpenFile(history, (fd) => readBytesAt(fd, start, bytes - start));
    const complete = tail.subarray(0, tail.lastIndexOf("\n") + 1);
    const text = `${isContinued ? "" : (readText(`${history}.1`) ?? "")}\n${complete.toString()}`;
    return { lines: text.split("\n").filter(Boolean), cursor: { inode, bytes: start + complete.length } };
  }

  private getHistoryEnd(): HistoryCursor {
    const stats = statSync(this.paths.history, { throwIfNoEntry: false });
    return { inode: stats?.ino ?? 0, bytes: stats?.size ?? 0 };
  }

  private restoreFile(path: string, synced: boolean): void {
    const [file, content] = [join(this.paths.root, path), this.entries.get(path)?.content ?? null];
    if (content === null) rmSync(file, { force: true });
    else if (readText(file) !== content) replaceFile(file, content, synced);
  }

  /**
   * Calls the other hosts, and throws unless they and this host form a majority. An agent is silent while it syncs
   * files, so a host that timed out gets a second, longer attempt if `waitFor` needs it.
   */
  private async callPeers(
    action: string,
    call: (api: AgentApi, peer: string) => Promise<void>,
    waitFor: "all" | "majority",
  ): Promise<void> {
    const { peers, majority } = this.group;
    const hasMajority = (results: readonly HostResult<void>[]) =>
      listHostValues(results).length + 1 >= majority;
    const first = await Promise.all(
      peers.map((peer) =>
        settleHostCall(
          peer.name,
          peer.callQuickly((api) => call(api, peer.name)),
        ),
      ),
    );
    if (waitFor === "majority" && hasMajority(first)) return;
    const retry = async (result: HostResult<void>) =>
      "value" in result
        ? result
        : settleHostCall(result.hostName, call(this.group.get(result.hostName).api, result.hostName));
    const results = await Promise.all(first.map(retry));
    if (hasMajority(results)) return;
    throw new VedetteError(`${action}: ${describeHostErrors(results)}`, {
      next: `bring back at least ${majority} hosts, which are a majority`,
    });
  }
}

function hashLine(line: string): string {
  return createHash("sha256").update(line).digest("base64").slice(0, 16);
}
