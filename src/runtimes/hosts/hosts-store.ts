import { rmSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import { tryOrNull, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import {
  BlobUnreachableError,
  type ExclusiveTask,
  type HistoryReader,
  type Lease,
  type LeaseWaitOptions,
  type Lock,
  type StateRecord,
  type StoredBlob,
} from "../../state/cluster-store.ts";
import type { LockRecord } from "../../state/file-locks.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import {
  FileClusterStore,
  getRecordFile,
  LEASE_TIMEOUT_MS,
  parseStateRecord,
  REPAIR_WAIT_TIMEOUT_MS,
  WAIT_NOTICE_DELAY_MS,
} from "../control-plane/file-store.ts";
import { LOCK_TTL_MS } from "./agent-locks.ts";
import { listSecretFiles } from "./cluster-state-file.ts";
import { SECRET_DIRS } from "./cluster-state.ts";
import type { HostAgent, HostGroup } from "./host-group.ts";
import { HostsLease } from "./hosts-lease.ts";
import { HostsLock, type LockEnvironment } from "./hosts-lock.ts";
import {
  avoidAmendments,
  listAmendedFiles,
  listHostRecords,
  readAmendedContent,
  readHostRecord,
  writeAmendment,
  writeHostRecord,
} from "./records/host-records.ts";
import { followMergedHistory, readMergedHistory } from "./records/merged-history.ts";
import { RecordFetcher } from "./records/record-fetcher.ts";

const LOCK_RETRY_INTERVAL_MS = 100;

/** How long a command waits for another one, in ms. If that one was killed, its lock expires within this time. */
const COMMAND_WAIT_MS = LOCK_TTL_MS + LEASE_TIMEOUT_MS;

/**
 * The cluster store on plain hosts. It reads this host's copy of the cluster state, and writes it to all hosts under the
 * lease (see `HostsLease`). Host records and events are written to this host only, and merged by readers (see
 * `RecordExchange`).
 */
export class HostsClusterStore extends FileClusterStore {
  private readonly lockEnvironment: LockEnvironment;
  private readonly fetcher: RecordFetcher;
  private lastLease: HostsLease | null = null;
  private static lastLeaseHolder: HostsClusterStore | null = null;

  /**
   * Returns the store through which this process holds the cluster's lease, or null. An operation that opens the cluster
   * again, as a password rotation does, must continue with that store.
   */
  static findLeaseHolder({ stateDir }: Topology): HostsClusterStore | null {
    const store = HostsClusterStore.lastLeaseHolder;
    return store?.lease != null && store.topology.stateDir === stateDir ? store : null;
  }

  /** @param onLost must stop this process's work; an operation must be recoverable after an exit at any point */
  constructor(
    topology: Topology,
    paths: StatePaths,
    clock: Clock,
    readonly group: HostGroup,
    onLost: (error: VedetteError) => void = exitWithError,
  ) {
    super(topology, paths, clock);
    this.lockEnvironment = { group, clock, onLost };
    this.fetcher = new RecordFetcher(group, clock);
  }

  /** The lease that this process holds. */
  get lease(): HostsLease | null {
    return this.lastLease?.isHeld === true ? this.lastLease : null;
  }

  override async acquireLease(
    name: string,
    kind: OperationKind,
    { onWait, signal }: LeaseWaitOptions = {},
  ): Promise<Lease> {
    const { clock } = this;
    const startedAt = clock.monotonic();
    for (let isReported = false; ;) {
      const result = await HostsLease.tryAcquire(this.lockEnvironment, { name, kind });
      if (result instanceof HostsLease) {
        this.lastLease = result;
        HostsClusterStore.lastLeaseHolder = this;
        return kind === "repair" ? result : this.beginOperation(result);
      }
      const { holder } = result;
      const waitedMs = clock.monotonic() - startedAt;
      const commandWaitMs = holder?.kind === "repair" ? REPAIR_WAIT_TIMEOUT_MS : COMMAND_WAIT_MS;
      if (waitedMs >= (kind === "repair" ? LEASE_TIMEOUT_MS : commandWaitMs))
        throw this.createBusyError(name, holder);
      if (waitedMs >= WAIT_NOTICE_DELAY_MS && !isReported) {
        isReported = true;
        onWait?.(describeHolder(holder));
      }
      await clock.sleep(LOCK_RETRY_INTERVAL_MS, signal);
      signal?.throwIfAborted();
    }
  }

  /** A task needs only this host, so that the last survivor can take a backup. It also locks the peers that reply. */
  override async acquireLock(task: ExclusiveTask): Promise<Lock> {
    const name = `the ${task} task`;
    const lock = new HostsLock(this.lockEnvironment, { name, task }, [this.group.local], this.group.peers);
    const reply = await lock.tryAcquire();
    if (!reply.isGranted) throw this.createBusyError(name, reply.holder);
    await this.fetcher.fetchNow(); // the previous holder may have run on another host
    return { release: () => this.notifyAndRelease(lock) };
  }

  /** A cluster record is read without waiting for a peer, because a crash failover and a write pause read it. */
  override async read<T>(record: StateRecord<T>): Promise<T | null> {
    await (record.scope === "host" ? this.fetcher.fetchUnlessRecent() : this.fetcher.fetchOnce());
    return this.readFromDisk(record);
  }

  /** Under a repair lease, the write of a cluster record is an amendment that belongs to this host. */
  override async write<T>(
    { name, scope }: StateRecord<T>,
    value: T | null,
    { synced } = { synced: true },
  ): Promise<void> {
    const { lease, topology } = this;
    if (scope === "host") return writeHostRecord(topology, name, value, synced);
    if (lease === null) throw new Error(`the cluster record ${name} was written without the lease`);
    const content = formatRecord(value);
    if (lease.kind === "repair") return writeAmendment(topology, name, content);
    await lease.writeFiles({ [`${name}.json`]: content && avoidAmendments(topology, name, content) });
    // An agent that has lost its earlier state does not know that the file belonged to it.
    if (content === null) rmSync(getRecordFile(this.paths.root, name), { force: true });
  }

  override async update<T>(record: StateRecord<T>, change: (before: T | null) => T | null): Promise<void> {
    await this.fetcher.fetchOnce();
    // Do not wait between the read and the write: the write would replace the copies that arrive meanwhile.
    const apply = () => this.write(record, change(this.readFromDisk(record)));
    await (record.scope === "host" ? this.withRecordsLock(record, apply) : apply());
  }

  override async listRecords(folder: string): Promise<string[]> {
    await this.fetcher.fetchUnlessRecent();
    return listHostRecords(this.topology, folder);
  }

  /** Sends this host's passwords and certificates to the others. Call it while holding the lease. */
  async publishSecrets(): Promise<void> {
    const { lease, paths } = this;
    if (lease === null) throw new Error("the secrets were changed without the lease");
    const onDisk = listSecretFiles(paths.root);
    const names = [...onDisk, ...lease.paths.filter((path) => SECRET_DIRS.includes(dirname(path)))];
    await lease.writeFiles(Object.fromEntries(names.map((name) => [name, readText(join(paths.root, name))])));
  }

  /** A blob is too large to replicate. It stays on the host that wrote it, and the others read it from there. */
  override getBlob(name: string): StoredBlob {
    const local = super.getBlob(name);
    const { group, topology } = this;
    const findPeerCopies = async () => {
      const results = await group.observe((api) => api.blobs.exists(name), group.peers);
      const replies = results.filter((result) => "value" in result);
      const checked = [group.local.name, ...replies.map(({ hostName }) => hostName)];
      return {
        holders: replies.filter(({ value }) => value).map(({ hostName }) => group.get(hostName)),
        unchecked: topology.hosts.map((host) => host.name).filter((each) => !checked.includes(each)),
      };
    };
    /** Returns the other hosts that have the blob. Throws if only an unreachable host can have it. */
    const listHolders = async (hasLocalCopy: boolean) => {
      const { holders, unchecked } = await findPeerCopies();
      if (hasLocalCopy || holders.length > 0 || unchecked.length === 0) return holders;
      throw new BlobUnreachableError(
        `looking for ${name}: it may be on host ${unchecked.join(" or ")}, which is unreachable or excluded`,
        {
          next: advise`bring the host back; if it is lost for good, remove it from ${CONFIG_FILE} and run ${vedette`up`}`,
        },
      );
    };
    const deleteOn = async (holders: readonly HostAgent[]) =>
      void (await Promise.all(holders.map((host) => host.callQuickly((api) => api.blobs.delete(name)))));
    return {
      exists: async () => (await local.exists()) || (await listHolders(false)).length > 0,
      async *read() {
        const [peer] = (await local.exists()) ? [] : await listHolders(false);
        yield* peer === undefined ? local.read() : await peer.api.blobs.read(name);
      },
      write: async (chunks, options) => {
        // Delete only the copies that this one replaces. Concurrent writers would otherwise delete each other's.
        const { holders: outdated } = await findPeerCopies();
        await local.write(chunks, options);
        await deleteOn(outdated);
      },
      delete: async () => {
        const hadLocalCopy = await local.exists();
        await local.delete();
        await deleteOn(await listHolders(hadLocalCopy));
      },
    };
  }

  override async readHistory(): Promise<HistoryEvent[]> {
    await this.fetcher.fetchUnlessRecent();
    return readMergedHistory(this.topology);
  }

  override followHistory(): HistoryReader {
    return followMergedHistory(this.topology, () => this.fetcher.fetchUnlessRecent());
  }

  private readFromDisk<T>(record: StateRecord<T>): T | null {
    if (record.scope === "host") return readHostRecord(this.topology, record);
    const content = readAmendedContent(this.topology, record.name);
    const file = getRecordFile(this.paths.root, record.name);
    return content === null ? null : parseStateRecord(record, file, () => JSON.parse(content));
  }

  /** Moves the supervisors' amendments into the cluster state, so that they outlast their hosts. */
  private async beginOperation(lease: HostsLease): Promise<Lease> {
    try {
      await this.fetcher.fetchNow();
      const amended = listAmendedFiles(this.topology);
      if (Object.keys(amended).length > 0) await lease.writeFiles(amended);
    } catch (error) {
      await lease.release();
      throw error;
    }
    return {
      token: lease.token,
      whileWaiting: (work) => lease.whileWaiting(work),
      release: () => this.notifyAndRelease(lease),
    };
  }

  private async notifyAndRelease(lock: Lock): Promise<void> {
    // Notify first. A reader that finds the lock free would take an outdated journal for that of an interrupted operation.
    await this.fetcher.notifyPeers();
    await lock.release();
  }

  private createBusyError(name: string, holder: LockRecord | null): VedetteError {
    return new VedetteError(
      `starting ${name}: ${describeHolder(holder)} is in progress on cluster ${this.topology.name}`,
      {
        code: "LEASE_HELD",
        next: `wait for it to finish, or stop it; if it was killed or its host failed, its lock expires after ${LOCK_TTL_MS / 1000} s`,
      },
    );
  }
}

function formatRecord(value: unknown): string | null {
  return value === null ? null : `${JSON.stringify(value, null, 2)}\n`;
}

function describeHolder(holder: LockRecord | null): string {
  if (holder === null) return "another operation";
  const { name, remoteHolder } = holder;
  return remoteHolder === undefined
    ? `\`${name}\``
    : `\`${name}\` (pid ${remoteHolder.pid} on host ${remoteHolder.hostName})`;
}

/** Exits immediately, because another process may get the lock. systemd restarts a supervisor. */
function exitWithError({ message, next }: VedetteError): never {
  // A buffered write would be lost. The write fails if the workstation's connection is gone.
  tryOrNull(() => writeSync(2, `vedette: ${message}\n  ${next}\n`));
  process.exit(1);
}
