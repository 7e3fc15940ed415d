import { createReadStream, existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { pollUntil, type Clock } from "../../base/clock.ts";
import {
  appendToHistoryFile,
  listHistoryFiles,
  parseHistoryLine,
  readHistoryFile,
  readAttribution,
  withAttribution,
  type HistoryEvent,
} from "../../state/history-file.ts";
import type { OperationKind, RunningOperationStatus } from "../../cluster/snapshot.ts";
import { tryOrNull, VedetteError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import {
  DamagedRecordError,
  type ClusterStore,
  type Lock,
  type HistoryReader,
  type Lease,
  type LeaseWaitOptions,
  type StateRecord,
  type ExclusiveTask,
  type StoredBlob,
} from "../../state/cluster-store.ts";
import { syncToDisk } from "../../base/disk-sync.ts";
import { LogReader } from "../shared/logs/log-reader.ts";
import {
  tryAcquireLock,
  acquireLock,
  getLockHolder,
  isLockAcquired,
  type FileLock,
  type LockRecord,
  type RemoteLockRequest,
} from "../../state/file-locks.ts";
import { createPrivateDir, readText, replaceJson } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { getSupervisorLock } from "./supervisor/supervisor-process.ts";
import { migrateRecord } from "../../state/migrations.ts";

/**
 * How long to wait for the lock on state records, in ms. An update takes milliseconds, and the lock is freed
 * if its holder exits.
 */
const RECORD_LOCK_TIMEOUT_MS = 5_000;

/** How long a command waits for the lease while another command holds it, in ms. */
export const LEASE_TIMEOUT_MS = 3_000;
/**
 * How long a command waits for a supervisor repair to finish, in ms. After a killed `up`, a repair may start
 * several nodes in turn, and each container takes seconds on a busy host.
 */
export const REPAIR_WAIT_TIMEOUT_MS = 60_000;
/** Delay before a wait for the lease is reported, in ms. Users do not notice a shorter wait. */
export const WAIT_NOTICE_DELAY_MS = 1_000;

/** Describes the operation that needs the lease. */
export interface LeaseRequest {
  name: string;
  kind: OperationKind;
  remote?: RemoteLockRequest;
}

/**
 * Stores cluster state in files in the state directory, shared by all processes on this host that manage the
 * cluster.
 */
export class FileClusterStore implements ClusterStore {
  constructor(
    protected readonly topology: Topology,
    protected readonly paths: StatePaths,
    protected readonly clock: Clock,
  ) {}

  async acquireLease(
    name: string,
    kind: OperationKind,
    { onWait, signal }: LeaseWaitOptions = {},
  ): Promise<Lease> {
    const { topology, paths, clock } = this;
    const operation = { name, kind };
    const startedAt = clock.monotonic();
    let reported = false;
    for (;;) {
      const lock = tryLockLease(paths, operation, clock.now());
      if (isLockAcquired(lock)) return createLease(topology, paths, name, clock, lock);
      const holderDescription = describeBackgroundHolder(lock, paths);
      const waited = clock.monotonic() - startedAt;
      if (waited >= (holderDescription === null ? LEASE_TIMEOUT_MS : REPAIR_WAIT_TIMEOUT_MS))
        throw createBusyError(topology, name, lock);
      if (holderDescription !== null && waited >= WAIT_NOTICE_DELAY_MS && !reported) {
        reported = true;
        onWait?.(holderDescription);
      }
      await clock.sleep(50, signal);
      signal?.throwIfAborted();
    }
  }

  async getOperation(): Promise<RunningOperationStatus | null> {
    const operationLock = getLockHolder(this.paths.lockDir("operation"));
    // If a repair runs while an operation waits, report the repair, because it is the one making changes.
    const lock = operationLock?.waiting
      ? (getLockHolder(this.paths.lockDir("repair")) ?? operationLock)
      : operationLock;
    if (lock === null) return null;
    const { name, kind = "change", pid, since, token, waiting = false, remoteHolder } = lock;
    return { name, kind, pid, since, token, isWaiting: waiting, ...remoteHolder };
  }

  async acquireLock(work: ExclusiveTask): Promise<Lock> {
    const lock = tryAcquireLock(this.paths.lockDir(work), work, this.clock.now());
    if (isLockAcquired(lock)) return { release: async () => lock.release() };
    throw new VedetteError(
      `starting the ${work} task: another ${work} task (pid ${lock.pid}) is in progress on cluster ${this.topology.name}`,
      { next: "wait for that task to finish, or stop it" },
    );
  }

  async isLocked(task: ExclusiveTask): Promise<boolean> {
    return getLockHolder(this.paths.lockDir(task)) !== null;
  }

  async read<T>(record: StateRecord<T>): Promise<T | null> {
    return readStateRecord(this.paths.root, record);
  }

  async write<T>({ name }: StateRecord<T>, value: T | null, { synced } = { synced: true }): Promise<void> {
    const file = getRecordFile(this.paths.root, name);
    if (value === null) rmSync(file, { force: true });
    else replaceJson(file, value, synced);
  }

  async update<T>(record: StateRecord<T>, change: (before: T | null) => T | null): Promise<void> {
    await this.withRecordsLock(record, async () => this.write(record, change(await this.read(record))));
  }

  /** Runs `work` while no other process on this host updates a state record. */
  protected async withRecordsLock(record: { name: string }, work: () => Promise<void>): Promise<void> {
    const lock = await acquireLock(
      this.paths.lockDir("records"),
      record.name,
      RECORD_LOCK_TIMEOUT_MS,
      this.clock,
    );
    if (lock === null)
      throw new VedetteError(
        `writing to ${getRecordFile(this.paths.root, record.name)}: another process holds the lock`,
        {
          next: "run the command again",
        },
      );
    try {
      await work();
    } finally {
      lock.release();
    }
  }

  async listRecords(folder: string): Promise<string[]> {
    const dir = join(this.paths.root, folder);
    return (existsSync(dir) ? readdirSync(dir) : []).flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []);
  }

  getBlob(name: string): StoredBlob {
    const file = join(this.paths.root, name);
    const part = `${file}.part`;
    return {
      exists: async () => existsSync(file),
      read: () => createReadStream(file, { highWaterMark: 1024 * 1024 }),
      write: async (chunks, { synced } = { synced: true }) => {
        createPrivateDir(dirname(file));
        try {
          await writeStreamToFile(chunks, part, { flush: synced });
          renameSync(part, file);
          if (synced) await syncToDisk(dirname(file));
        } finally {
          rmSync(part, { force: true }); // a partial file could keep the disk full and block the nodes' writes
        }
      },
      delete: async () => [file, part].forEach((each) => rmSync(each, { force: true })),
    };
  }

  async appendEvent(event: HistoryEvent): Promise<void> {
    appendToHistoryFile(this.paths.history, withAttribution(event, readAttribution(process.env)));
  }

  async readHistory(): Promise<HistoryEvent[]> {
    return readHistoryFile(this.paths.history);
  }

  followHistory(): HistoryReader {
    return followHistoryFile(this.paths.history);
  }
}

/** Returns a reader of a history file and its rotated file. */
export function followHistoryFile(file: string): HistoryReader {
  const reader = new LogReader("history", async () => listHistoryFiles(file));
  const parseEvents = (lines: string[]) => lines.flatMap((line) => parseHistoryLine(line) ?? []);
  return {
    tail: async (count) => parseEvents(await reader.tailText(count)),
    readNew: async () => parseEvents(await reader.readNewText()),
  };
}

/**
 * Reads and validates a state record. Returns null if it is missing, or if it is damaged and can be rebuilt.
 * @param root the state directory
 * @throws {DamagedRecordError} if any other record is damaged
 */
export function readStateRecord<T>(root: string, record: StateRecord<T>): T | null {
  const file = getRecordFile(root, record.name);
  const text = readText(file);
  return text === null ? null : parseStateRecord(record, file, () => JSON.parse(text));
}

/**
 * Validates the value of a state record, like `readStateRecord`.
 * @param decode returns the value in `file`, or throws if that is corrupt
 */
export function parseStateRecord<T>(
  { name, schema, ifDamaged }: StateRecord<T>,
  file: string,
  decode: () => unknown,
): T | null {
  const parse = (value: unknown) => schema.safeParse(migrateRecord(name, value));
  if (ifDamaged === "rebuild") return parse(tryOrNull(decode)).data ?? null;
  try {
    const parsed = parse(decode());
    if (parsed.success) return parsed.data;
    const [first] = parsed.error.issues; // the error's own message lists all issues as JSON
    throw new Error(`${first?.path.join(".") || "the content"} is invalid (${first?.message})`);
  } catch (error) {
    // The message of JSON.parse quotes the file, which may hold a password.
    const cause = error instanceof SyntaxError ? new Error("the content is not valid JSON") : error;
    throw new DamagedRecordError(`reading ${file}, which records ${ifDamaged.description}`, {
      cause,
      next: ifDamaged.next,
    });
  }
}

/** Returns the path of a state record in the state directory `root`. */
export const getRecordFile = (root: string, name: string) => join(root, `${name}.json`);

/** Tries to acquire the lock behind the operation lease. Returns the holder's record if the lease is taken. */
export function tryLockLease(paths: StatePaths, request: LeaseRequest, now: number): FileLock | LockRecord {
  return (request.kind === "repair" ? tryLockRepair : tryLockOperation)(paths, request, now);
}

/**
 * Tries to acquire the operation lock. Fails while the supervisor is still running a repair that it started
 * alongside a waiting operation.
 */
function tryLockOperation(paths: StatePaths, operation: LeaseRequest, now: number): FileLock | LockRecord {
  const lock = tryAcquireLock(
    paths.lockDir("operation"),
    operation.name,
    now,
    operation.kind,
    operation.remote,
  );
  const repair = getLockHolder(paths.lockDir("repair"));
  if (!isLockAcquired(lock) || repair === null) return lock;
  lock.release();
  return repair;
}

/**
 * Tries to acquire the operation lock for a repair, or the separate repair lock if the current operation is
 * only waiting.
 *
 * A waiting operation clears its flag before it checks for repairs, and the repair rechecks the flag after
 * acquiring its lock. In a race, at least one of them yields.
 */
function tryLockRepair(paths: StatePaths, repair: LeaseRequest, now: number): FileLock | LockRecord {
  const waiting = getLockHolder(paths.lockDir("operation"));
  if (waiting?.waiting !== true) return tryLockOperation(paths, repair, now);
  const lock = tryAcquireLock(paths.lockDir("repair"), repair.name, now, repair.kind, repair.remote);
  if (!isLockAcquired(lock)) return lock;
  const current = getLockHolder(paths.lockDir("operation"));
  if (current?.token === waiting.token && current.waiting === true) return lock;
  lock.release();
  return current ?? waiting;
}

function createLease(
  topology: Topology,
  paths: StatePaths,
  name: string,
  clock: Clock,
  lock: FileLock,
): Lease {
  return {
    token: lock.token,
    release: async () => lock.release(),
    whileWaiting: async (work) => {
      lock.setWaiting(true);
      const result = await work().finally(() => lock.setWaiting(false));
      const getRepair = () => getLockHolder(paths.lockDir("repair"));
      const isRepairDone = async () => getRepair() === null;
      const unfinished = (await pollUntil(isRepairDone, { timeoutMs: REPAIR_WAIT_TIMEOUT_MS, clock }))
        ? null
        : getRepair();
      if (unfinished !== null) throw createBusyError(topology, name, unfinished);
      return result;
    },
  };
}

function createBusyError({ name }: Topology, operation: string, holder: LockRecord): VedetteError {
  return new VedetteError(
    `starting ${operation}: \`${holder.name}\` (pid ${holder.pid}) is in progress on cluster ${name}`,
    {
      code: "LEASE_HELD",
      next: "wait for that operation to finish, or stop it; only one operation can run at a time",
    },
  );
}

/**
 * Describes the lease holder if it justifies a long wait: background work that finishes by itself and that
 * the user may not know about. Otherwise returns null.
 */
function describeBackgroundHolder(holder: LockRecord, paths: StatePaths): string | null {
  // The supervisor retries soon anyway and must not block on another of its own tasks.
  if (holder.pid === process.pid) return null;
  return holder.pid === getSupervisorLock(paths)?.pid ? `the supervisor (in progress: ${holder.name})` : null;
}
