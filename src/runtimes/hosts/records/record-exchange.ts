import { createHash } from "node:crypto";
import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../../base/clock.ts";
import { tryParseJson, tryReadDir } from "../../../base/file-reads.ts";
import type { Topology } from "../../../config/topology.ts";
import { LOST_WRITES_FOLDER } from "../../../state/lost-writes-store.ts";
import { readText, replaceFile, replaceJson } from "../../../state/state-files.ts";
import { HostUnreachableError } from "../agent-transport.ts";
import type { HostAgent, HostGroup } from "../host-group.ts";
import { canPruneCopy, recordCopySchema, shouldInheritCopy, type RecordCopy } from "./copy-decision.ts";
import {
  changesSchema,
  knownFilesSchema,
  MAX_RECORD_BYTES,
  type Changes,
  type KnownFiles,
  type RecordExchangeApi,
} from "./exchange-api.ts";
import {
  HISTORY_FILES,
  inheritHistory,
  readHistoryCursor,
  readHistoryPage,
  saveHistoryPage,
  type HistoryFileName,
} from "./history-copies.ts";
import {
  getPeerDir,
  getRecordFiles,
  listRecordFiles,
  listRecordNames,
  parseRecordFileName,
  PEERS_DIR,
  readRecordCopies,
  readRecordCopy,
  RECORDS_DIR,
} from "./record-files.ts";

const [, INHERITED_HISTORY] = HISTORY_FILES;

/** The most that is kept of one peer's records. */
const MAX_PEER_BYTES = 256 * 1024 * 1024;
/** A reply takes no further record once it has this size. */
const REPLY_BYTES = 1024 * 1024;
/** The most calls in one fetch. More than one is needed only to catch up, and the next fetch continues. */
const MAX_CALLS = 64;
/** A larger file is not read to detect a change. */
const MAX_HASHED_BYTES = 64 * 1024;
const PRUNE_INTERVAL_MS = 60_000;

/** What the agent remembers about a peer. */
interface PeerState {
  agent: HostAgent;
  stamps: Map<string, string>;
  /** Whether the last fetch got every change. */
  isCurrent: boolean;
  running: Promise<void>;
  /** The fetch that starts after the running one, which may have missed a write that its caller must see. */
  queued: Promise<void> | null;
}

/**
 * The agent's part in reading host records: it serves this host's files, and keeps the last copy of each peer's. It
 * fetches only when a reader asks.
 *
 * If a peer is wiped or removed, this host inherits what it has kept, and serves that as its own. Otherwise a new host
 * would never see those records, and its writes would not replace them.
 */
export class RecordExchange {
  readonly api: RecordExchangeApi = {
    getChanges: async (known) => this.getChanges(known),
    fetchChanges: (hostNames) => this.fetchChanges(hostNames),
  };
  private readonly peers: PeerState[];
  private prunedAt = -Infinity;

  /** @param onError receives the errors other than an unreachable peer */
  constructor(
    private readonly topology: Topology,
    group: HostGroup,
    private readonly clock: Clock,
    private readonly onError: (action: string, error: unknown) => void,
  ) {
    const idle = { isCurrent: false, running: Promise.resolve(), queued: null };
    this.peers = group.peers.map((agent) => ({ ...idle, agent, stamps: new Map() }));
    this.runReportingErrors("keeping the records of removed hosts", () => this.inheritFromRemovedHosts());
  }

  private getChanges(known: KnownFiles): Changes {
    const { stamps: knownStamps, cursors } = knownFilesSchema.parse(known);
    const { stateDir } = this.topology;
    const stamps: Changes["stamps"] = {};
    const contents: Changes["contents"] = {};
    let bytes = 0;
    for (const file of tryReadDir(join(stateDir, RECORDS_DIR))) {
      const path = join(stateDir, RECORDS_DIR, file);
      const stamp = parseRecordFileName(file) === null ? null : readFileStamp(path);
      if (stamp === null) continue;
      stamps[file] = stamp;
      if (stamp === knownStamps[file] || bytes >= REPLY_BYTES) continue;
      bytes += (contents[file] = readText(path) ?? "").length;
    }
    return {
      stamps,
      contents,
      pages: mapHistories((name) => readHistoryPage(join(stateDir, name), cursors[name])),
    };
  }

  private async fetchChanges(hostNames: readonly string[]): Promise<void> {
    const queueFetch = (peer: PeerState) =>
      (peer.queued ??= peer.running.then(() => {
        peer.queued = null;
        return (peer.running = this.fetchFrom(peer));
      }));
    await Promise.all(this.peers.filter(({ agent }) => hostNames.includes(agent.name)).map(queueFetch));
    if (this.clock.monotonic() - this.prunedAt < PRUNE_INTERVAL_MS) return;
    this.prunedAt = this.clock.monotonic();
    this.runReportingErrors("pruning deleted records", () => this.pruneDeletedRecords());
  }

  /** Never rejects. */
  private async fetchFrom(peer: PeerState): Promise<void> {
    const { agent, stamps } = peer;
    const dir = getPeerDir(this.topology, agent.name);
    let isCurrent = false;
    try {
      for (let calls = 0; !isCurrent && calls < MAX_CALLS; calls += 1) {
        const cursors = mapHistories((name) => readHistoryCursor(join(dir, name)));
        const known = { stamps: Object.fromEntries(stamps), cursors };
        const changes = changesSchema.parse(await agent.callQuickly((api) => api.records.getChanges(known)));
        for (const name of HISTORY_FILES) {
          if (changes.pages[name].isRestarted) this.inheritHistory(join(dir, name));
          saveHistoryPage(join(dir, name), changes.pages[name]);
        }
        this.saveRecords(peer, join(dir, RECORDS_DIR), changes);
        isCurrent =
          Object.entries(changes.stamps).every(([file, stamp]) => stamps.get(file) === stamp) &&
          HISTORY_FILES.every((name) => !changes.pages[name].hasMore);
      }
    } catch (error) {
      if (!(error instanceof HostUnreachableError))
        this.onError(`fetching the records of host ${agent.name}`, error);
    }
    peer.isCurrent = isCurrent;
  }

  private saveRecords({ agent, stamps }: PeerState, dir: string, changes: Changes): void {
    for (const [file, stamp] of Object.entries(changes.stamps)) {
      const content = changes.contents[file];
      if (content === undefined) continue;
      const copy = recordCopySchema.safeParse(tryParseJson(content)).data;
      // A file that is damaged on its host must not replace the intact copy.
      const isValid = copy !== undefined && (copy.host === agent.name || !file.endsWith(".json"));
      if (isValid && content !== readText(join(dir, file))) {
        if (getDirectoryBytes(dir) + content.length > MAX_PEER_BYTES)
          throw new Error(`they exceed ${MAX_PEER_BYTES / 1024 ** 2} MB`);
        this.inheritRecord(dir, file, copy);
        replaceFile(join(dir, file), content, false);
      }
      stamps.set(file, stamp);
    }
    for (const file of new Set([...tryReadDir(dir), ...stamps.keys()])) {
      if (Object.hasOwn(changes.stamps, file)) continue;
      this.inheritRecord(dir, file, null);
      rmSync(join(dir, file), { force: true });
      stamps.delete(file);
    }
  }

  /** Keeps the copy in a peer's file, which is about to be replaced with `next` or deleted, if it still matters. */
  private inheritRecord(dir: string, file: string, next: RecordCopy | null): void {
    const { topology } = this;
    const [name, lost] = [parseRecordFileName(file), readRecordCopy(join(dir, file))];
    if (name === null || lost === null) return;
    const { inherited } = getRecordFiles(topology.stateDir, name);
    const others = readRecordCopies(
      listRecordFiles(topology, name).filter((path) => path !== join(dir, file)),
    );
    if (!shouldInheritCopy(lost, next === null ? others : [...others, next])) return;
    if (lost.counter >= (readRecordCopy(inherited)?.counter ?? 0)) replaceJson(inherited, lost);
  }

  private inheritHistory(copy: string): void {
    inheritHistory(copy, join(this.topology.stateDir, INHERITED_HISTORY));
  }

  private inheritFromRemovedHosts(): void {
    for (const hostName of tryReadDir(join(this.topology.stateDir, PEERS_DIR))) {
      if (this.peers.some(({ agent }) => agent.name === hostName)) continue;
      const dir = getPeerDir(this.topology, hostName);
      for (const name of HISTORY_FILES) this.inheritHistory(join(dir, name));
      const recordsDir = join(dir, RECORDS_DIR);
      for (const file of tryReadDir(recordsDir)) {
        this.inheritRecord(recordsDir, file, null);
        rmSync(join(recordsDir, file));
      }
      rmSync(dir, { recursive: true, force: true });
    }
  }

  /** Only lost writes need this: their records have ever new names, and contain the names of keys. */
  private pruneDeletedRecords(): void {
    const { topology, clock } = this;
    const haveAllHostsReplied = this.peers.every(({ isCurrent }) => isCurrent);
    for (const name of listRecordNames([topology.stateDir], LOST_WRITES_FOLDER))
      for (const file of Object.values(getRecordFiles(topology.stateDir, name))) {
        const own = readRecordCopy(file);
        if (own === null) continue;
        const ageMs = clock.now() - statSync(file).mtimeMs;
        const others = readRecordCopies(listRecordFiles(topology, name).filter((path) => path !== file));
        if (canPruneCopy(own, [own, ...others], { ageMs, haveAllHostsReplied })) rmSync(file);
      }
  }

  private runReportingErrors(action: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      this.onError(action, error);
    }
  }
}

function mapHistories<T>(map: (name: HistoryFileName) => T): Record<HistoryFileName, T> {
  return Object.fromEntries(HISTORY_FILES.map((name) => [name, map(name)])) as Record<HistoryFileName, T>;
}

/** Returns null if the file is missing or too large to send. */
function readFileStamp(path: string): string | null {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined || stats.size > MAX_RECORD_BYTES) return null;
  const identity =
    stats.size > MAX_HASHED_BYTES ? `${stats.ino} ${stats.size} ${stats.mtimeMs}` : readText(path);
  return identity === null ? null : createHash("sha256").update(identity).digest("hex").slice(0, 16);
}

function getDirectoryBytes(dir: string): number {
  // A small file occupies a whole block.
  return tryReadDir(dir).reduce((sum, file) => sum + Math.max(4096, statSync(join(dir, file)).size), 0);
}
