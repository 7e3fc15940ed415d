import {
  createReadStream,
  createWriteStream,
  existsSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { until, type Clock } from "../../clock.ts";
import {
  appendHistory,
  historyFiles,
  parseHistoryLine,
  readHistory,
  behalfIn,
  onBehalf,
  type HistoryEvent,
} from "../history.ts";
import type { OperationKind, OperationSeen } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type {
  ClusterStore,
  Exclusive,
  HistoryReader,
  Lease,
  LeaseWait,
  Note,
  SideWork,
  StoredBytes,
} from "../cluster-store.ts";
import { syncToDisk } from "../disk-sync.ts";
import { jsonOrNull } from "../file-reads.ts";
import type { LogLine } from "../logs/log-lines.ts";
import { LogReader } from "../logs/log-reader.ts";
import { claim, claimInTurn, currentClaim, isClaim, type Claim, type ClaimRecord } from "./claims.ts";
import { makeDir, readText, replaceJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import { stewardClaim } from "./steward-process.ts";

/** A change takes milliseconds, and its right ends with the process that has it: ms. */
const CHANGED_WITHIN_MS = 5_000;

/** How long a command waits for another one that is about to end: ms. */
const PATIENCE_MS = 3_000;
/**
 * How long it waits for the steward, whose repairs end by themselves. One after an `up` that was killed may start node
 * after node, and a container takes seconds where the machine is busy: ms.
 */
const PATIENCE_WITH_STEWARD_MS = 60_000;
/** People take a shorter silence for the command's own work: ms. */
const WORTH_TELLING_MS = 1_000;

interface Operation {
  name: string;
  kind: OperationKind;
}

/** The shared state, in files below the state directory: for all who work on the cluster from this machine. */
export class FileStore implements ClusterStore {
  constructor(
    protected readonly topology: Topology,
    protected readonly paths: StatePaths,
    protected readonly clock: Clock,
  ) {}

  async lease(name: string, kind: OperationKind, { onWait, signal }: LeaseWait = {}): Promise<Lease> {
    const { topology, paths, clock } = this;
    const operation = { name, kind };
    const begun = clock.monotonic();
    let told = false;
    for (;;) {
      const held = (kind === "repair" ? claimRepair : claimOperation)(paths, operation, clock.now());
      if (isClaim(held)) return leaseOf(topology, paths, name, clock, held);
      const awaited = worthWaitingFor(held, operation, paths);
      const waited = clock.monotonic() - begun;
      if (waited >= (awaited === null ? PATIENCE_MS : PATIENCE_WITH_STEWARD_MS))
        throw busy(topology, name, held);
      if (awaited !== null && waited >= WORTH_TELLING_MS && !told) {
        told = true;
        onWait?.(awaited);
      }
      await clock.sleep(50, signal);
      signal?.throwIfAborted();
    }
  }

  async operation(): Promise<OperationSeen | null> {
    const first = currentClaim(this.paths.claims("operation"));
    // A repair beside an operation that waits is what acts.
    const held = first?.waits ? (currentClaim(this.paths.claims("repair")) ?? first) : first;
    if (held === null) return null;
    const { name, kind = "change", pid, since, token, waits = false } = held;
    return { name, kind, pid, since, token, waits };
  }

  async exclusive(work: SideWork): Promise<Exclusive> {
    const held = claim(this.paths.claims(work), work, this.clock.now());
    if (isClaim(held)) return { token: held.token, release: async () => held.release() };
    throw new VedetteError(
      `beginning a ${work}: another one (pid ${held.pid}) is under way on cluster ${this.topology.name}`,
      { next: "wait until it has ended, or end it" },
    );
  }

  async read<T>(note: Note<T>): Promise<T | null> {
    return readNote(this.paths.root, note);
  }

  async write<T>({ name }: Note<T>, value: T | null, { synced } = { synced: true }): Promise<void> {
    const file = fileOf(this.paths.root, name);
    if (value === null) rmSync(file, { force: true });
    else replaceJson(file, value, synced);
  }

  async change<T>(note: Note<T>, change: (before: T | null) => T | null): Promise<void> {
    const mine = await claimInTurn(this.paths.claims("notes"), note.name, CHANGED_WITHIN_MS, this.clock);
    if (mine === null)
      throw new VedetteError(`writing to ${fileOf(this.paths.root, note.name)}: somebody else is at it`, {
        next: "type it again",
      });
    try {
      await this.write(note, change(await this.read(note)));
    } finally {
      mine.release();
    }
  }

  async notesIn(folder: string): Promise<string[]> {
    const dir = join(this.paths.root, folder);
    return (existsSync(dir) ? readdirSync(dir) : []).flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []);
  }

  bytes(name: string): StoredBytes {
    const file = join(this.paths.root, name);
    const part = `${file}.part`;
    return {
      exists: async () => existsSync(file),
      read: () => createReadStream(file, { highWaterMark: 1024 * 1024 }),
      write: async (chunks, { synced } = { synced: true }) => {
        makeDir(dirname(file));
        // Now: a stream that opens it by itself would make it after it was removed, where `chunks` throws at once.
        const fd = openSync(part, "w", 0o600);
        try {
          await pipeline(chunks, createWriteStream(part, { fd, flush: synced }));
          renameSync(part, file);
          if (synced) await syncToDisk(dirname(file));
        } finally {
          rmSync(part, { force: true }); // on a full disk half of them would keep the nodes from writing
        }
      },
      delete: async () => [file, part].forEach((each) => rmSync(each, { force: true })),
    };
  }

  async tell(event: HistoryEvent): Promise<void> {
    appendHistory(this.paths.history, onBehalf(event, behalfIn(process.env)));
  }

  async history(): Promise<HistoryEvent[]> {
    return readHistory(this.paths.history);
  }

  followHistory(): HistoryReader {
    const reader = new LogReader("history", async () => historyFiles(this.paths.history));
    const events = (lines: LogLine[]) => lines.flatMap(({ message }) => parseHistoryLine(message) ?? []);
    return {
      tail: async (count) => events(await reader.tail(count)),
      fresh: async () => events(await reader.fresh()),
    };
  }
}

/** @param root the state directory */
export function readNote<T>(root: string, { name, shape, guards }: Note<T>): T | null {
  const file = fileOf(root, name);
  const text = readText(file);
  if (text === null) return null;
  if (guards === undefined) return shape.safeParse(jsonOrNull(text)).data ?? null;
  try {
    const read = shape.safeParse(JSON.parse(text));
    if (read.success) return read.data;
    const [first] = read.error.issues; // its own message is all of them, as JSON
    throw new Error(`${first?.path.join(".") || "all of it"} is wrong (${first?.message})`);
  } catch (cause) {
    throw new VedetteError(`reading ${file}, which tells ${guards.tells}`, { cause, next: guards.next });
  }
}

const fileOf = (root: string, name: string) => join(root, `${name}.json`);

/** Nobody begins to act while the steward still repairs what it began beside an operation that only waited. */
function claimOperation(paths: StatePaths, operation: Operation, now: number): Claim | ClaimRecord {
  const held = claim(paths.claims("operation"), operation.name, now, operation.kind);
  const repair = currentClaim(paths.claims("repair"));
  if (!isClaim(held) || repair === null) return held;
  held.release();
  return repair;
}

/**
 * A repair has the lease like any operation, or a place beside one that only waits. Whoever waits says that it acts again
 * before it looks for repairs, and we look again once we have our place: of two that meet, at least one gives way.
 */
function claimRepair(paths: StatePaths, repair: Operation, now: number): Claim | ClaimRecord {
  const waiting = currentClaim(paths.claims("operation"));
  if (waiting?.waits !== true) return claimOperation(paths, repair, now);
  const held = claim(paths.claims("repair"), repair.name, now, repair.kind);
  if (!isClaim(held)) return held;
  const then = currentClaim(paths.claims("operation"));
  if (then?.token === waiting.token && then.waits === true) return held;
  held.release();
  return then ?? waiting;
}

function leaseOf(topology: Topology, paths: StatePaths, name: string, clock: Clock, held: Claim): Lease {
  return {
    token: held.token,
    release: async () => held.release(),
    waiting: async (work) => {
      held.note(true);
      const result = await work().finally(() => held.note(false));
      const repair = () => currentClaim(paths.claims("repair"));
      const done = async () => repair() === null;
      const left = (await until(done, { deadlineMs: PATIENCE_WITH_STEWARD_MS, clock })) ? null : repair();
      if (left !== null) throw busy(topology, name, left);
      return result;
    },
  };
}

function busy({ name }: Topology, operation: string, holder: ClaimRecord): VedetteError {
  return new VedetteError(
    `beginning ${operation}: \`${holder.name}\` (pid ${holder.pid}) is at work on cluster ${name}`,
    { next: "wait until it has ended, or end it; one operation at a time" },
  );
}

/** The holder in words, where no person may know of it and it ends by itself; else null. */
function worthWaitingFor(holder: ClaimRecord, { kind }: Operation, paths: StatePaths): string | null {
  // The steward itself looks again soon, and must not wait for its own other hand.
  if (holder.pid === process.pid) return null;
  if (holder.pid === stewardClaim(paths)?.pid) return `the steward, which is at work: ${holder.name}`;
  // It may be the stand-in of one that was killed.
  const isChanging = holder.kind === "new-way" && kind !== "repair";
  return isChanging ? `\`${holder.name}\` (pid ${holder.pid}), which changes how clients come in` : null;
}
