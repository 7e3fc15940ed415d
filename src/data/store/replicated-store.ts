import { PassThrough, type Readable } from "node:stream";
import prettyBytes from "pretty-bytes";
import { RESERVED_DISK_BYTES } from "../../base/disk-space.ts";
import { classifyError, describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import type { BackupFileCopy, BackupHost } from "../../runtimes/interface/backup-hosts.ts";
import {
  getFileStem,
  mapStreamErrors,
  MAX_MANIFEST_BYTES,
  requireStoreFileName,
  StoreAccessError,
  StoreFileMissingError,
  type BackupFileDeleteOutcome,
  type BackupStore,
  type BackupStoreFile,
  type BackupStoreWriteOptions,
} from "./backup-store.ts";
import { isManifest, TOMBSTONE_SUFFIX } from "./host-backup-files.ts";

type HostCopy = BackupFileCopy & { host: BackupHost };

/** A write fails unless this many hosts store it, or all reachable hosts if there are fewer. */
const MIN_COPIES = 2;

/** What the reachable hosts have of one file. */
interface FileCopies {
  /** The copies that were not deleted, the best one first. */
  valid: HostCopy[];
  deleted: HostCopy[];
  tombstones: HostCopy[];
}

/** Manifests and heartbeats are the only files that are replaced. */
const isReplaceable = (name: string): boolean => isManifest(name) || name.endsWith(".heartbeat");

/**
 * A backup store that keeps a copy of every file on each data host, and lists the union of the reachable hosts.
 *
 * An unreachable host hides only the files that no other host has. That is safe for pruning, which deletes a backup
 * only in favor of one that it can see. `repair` updates a host that has missed changes.
 */
export class ReplicatedBackupStore implements BackupStore {
  private readonly warnings = new Set<string>();
  private hasMissedHost = false;

  /** @param hosts the data hosts; reads prefer the earlier ones */
  constructor(
    readonly location: string,
    private readonly hosts: readonly BackupHost[],
    private readonly onWarning: (line: string) => void,
  ) {}

  async prepare(cluster: string): Promise<void> {
    const { reachable } = await this.scan([]);
    const errors = await callEach(reachable, ({ backups }) => backups.prepare(cluster));
    this.assertEnoughCopies("writing", reachable, errors);
  }

  /** Returns the size of the largest file that enough hosts have room for. */
  async getFreeBytes(): Promise<number> {
    const { reachable } = await this.scan([]);
    return (await sortByFreeSpace(reachable)).slice(0, MIN_COPIES).at(-1)?.freeBytes ?? 0;
  }

  async list(prefix = ""): Promise<BackupStoreFile[]> {
    const { files } = await this.scan(prefix === "" ? undefined : prefix);
    return [...files.values()]
      .flatMap(({ valid: [best] }) =>
        best === undefined ? [] : [{ name: best.name, bytes: best.bytes, modifiedAt: best.version }],
      )
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  async listStems(prefix: string): Promise<string[]> {
    const replies = [...(await this.askHosts(({ backups }) => backups.listStems(prefix))).values()];
    const stems = new Set(replies.flatMap(({ files }) => files));
    // A host that has missed a deletion still has the files.
    for (const stem of new Set(replies.flatMap(({ tombstones }) => tombstones)))
      if (stems.has(stem) && !(await this.list(stem)).some(({ name }) => getFileStem(name) === stem))
        stems.delete(stem);
    return [...stems].sort();
  }

  async isListingComplete(): Promise<boolean> {
    return !this.hasMissedHost;
  }

  async read(name: string, maxBytes = MAX_MANIFEST_BYTES): Promise<string | null> {
    const [best] = (await this.scanFile(name)).valid;
    if (best === undefined) return null;
    // The host checks this too, but its error would count as a failure of the store.
    if (best.bytes > maxBytes)
      throw new VedetteError(
        `reading ${name} from ${this.location}: the content exceeds the size limit of ${prettyBytes(maxBytes)}`,
      );
    return best.host.backups.read(name, maxBytes).catch(rethrowHostError);
  }

  async open(name: string): Promise<Readable> {
    const { reachable, valid, tombstones } = await this.scanFile(name);
    const [best] = valid;
    if (best !== undefined) {
      const content = await best.host.backups.open(name).catch(rethrowHostError);
      const action = `reading ${name} from host ${best.host.name}`;
      return mapStreamErrors(content, (cause) => new StoreAccessError(action, { cause }));
    }
    if (reachable.length === this.hosts.length || tombstones.length > 0)
      throw new StoreFileMissingError(name, this.location);
    throw new StoreAccessError(`reading ${name} from ${this.location}: no reachable host has the file`, {
      next: advise`run ${vedette`status`} to check the hosts`,
    });
  }

  /** Streams the content to the host with the most free space, and then copies the file to the other hosts. */
  async create(name: string, content: Readable, options: BackupStoreWriteOptions): Promise<boolean> {
    // Listen before the first `await`, because the content may fail at any time.
    content.on("error", () => {});
    const { reachable, valid, deleted, version } = await this.scanFile(name);
    if (valid.length > 0) return false;
    await callEach(deleted, ({ host }) => host.backups.delete(name));
    const [first] = await sortByFreeSpace(reachable);
    if (first === undefined || !(await upload(first.host, name, version, content, options))) return false;
    try {
      const [created] = await first.host.backups.list([name]).catch(rethrowHostError);
      const source = { name, version, bytes: created?.bytes ?? 0, host: first.host };
      const others = reachable.filter((host) => host !== first.host);
      const errors = await callEach(others, (host) => copyFile(source, host, options));
      options.signal.throwIfAborted();
      this.assertEnoughCopies(`writing ${name}`, reachable, errors);
      return true;
    } catch (error) {
      await callEach(reachable, ({ backups }) => backups.delete(name));
      throw error;
    }
  }

  async replace(name: string, text: string): Promise<void> {
    const { reachable, version } = await this.scanFile(name);
    const errors = await callEach(reachable, ({ backups }) => backups.replace(name, version, text));
    this.assertEnoughCopies(`writing ${name}`, reachable, errors);
  }

  async delete(name: string): Promise<BackupFileDeleteOutcome> {
    const { reachable, version } = await this.scanFile(name);
    // Delete first, because a full disk has no room for the tombstone.
    const errors = await callEach(reachable, ({ backups }) => backups.delete(name));
    if (reachable.length === this.hosts.length && errors.length === 0) return "deleted";
    const tombstoneErrors = await callEach(reachable, ({ backups }) =>
      backups.replace(name + TOMBSTONE_SUFFIX, version, ""),
    );
    this.assertEnoughCopies(`deleting ${name}`, reachable, tombstoneErrors);
    return "deleted";
  }

  /** Copies the files that a reachable host lacks, and deletes those whose deletion it has missed. */
  async repair(options: BackupStoreWriteOptions): Promise<void> {
    // Only the stems that differ are listed, because an archive has hundreds of thousands of files.
    const replies = await this.askHosts(async ({ backups }) => new Map(await backups.getStemChecksums()));
    const checksums = [...replies.values()];
    const differing = checksums.flatMap((own) =>
      [...own].filter(([stem, sum]) => sum === null || checksums.some((other) => other.get(stem) !== sum)),
    );
    // Each listing reads the whole directory, so the many backups, which have two files each, share one.
    const prefixes = new Set(differing.map(([stem]) => (stem.startsWith("dump-") ? "dump-" : stem)));
    for (const prefix of [...prefixes].toSorted().toReversed()) await this.repairFiles(prefix, options);
  }

  private async repairFiles(prefix: string, options: BackupStoreWriteOptions): Promise<void> {
    const { reachable, files } = await this.scan(prefix);
    // The newest backups come first, in case a host has no room for all.
    for (const [name, copies] of [...files].toSorted(([a], [b]) => (a < b ? 1 : -1))) {
      options.signal.throwIfAborted();
      const [best] = copies.valid;
      const errors = await callEach(copies.deleted, ({ host }) => host.backups.delete(name));
      if (errors.length === 0 && reachable.length === this.hosts.length)
        await callEach(copies.tombstones, (tombstone) => tombstone.host.backups.delete(tombstone.name));
      if (best !== undefined) {
        const isCurrent = ({ version }: HostCopy) => !isManifest(name) || version === best.version;
        const current = copies.valid.filter(isCurrent).map(({ host }) => host);
        const outdated = reachable.filter((host) => !current.includes(host));
        errors.push(...(await callEach(outdated, (host) => copyFile(best, host, options))));
      }
      for (const error of errors) this.warn(`not every host has every backup: ${describeError(error)}`);
    }
  }

  /**
   * Finds the copies of one file on the reachable hosts. `version` is the version number to give the file or its
   * tombstone in the next write: the current time (Unix ms), or higher if a copy or tombstone has a later one.
   */
  private async scanFile(name: string): Promise<FileCopies & { reachable: BackupHost[]; version: number }> {
    requireStoreFileName(name, "looking up", this.location);
    const { reachable, files } = await this.scan([name, name + TOMBSTONE_SUFFIX]);
    const copies = files.get(name) ?? { valid: [], deleted: [], tombstones: [] };
    const versions = [...copies.valid, ...copies.tombstones].map(({ version }) => version + 1);
    return { ...copies, reachable, version: Math.max(Date.now(), ...versions) };
  }

  /** Lists all files, those with a prefix, or the given ones, on every host. Throws if no host replies. */
  private async scan(
    names?: string | readonly string[],
  ): Promise<{ reachable: BackupHost[]; files: Map<string, FileCopies> }> {
    const listings = await this.askHosts(({ backups }) => backups.list(names));
    const reachable = this.hosts.filter((host) => listings.has(host));
    const copies = reachable.flatMap((host) => (listings.get(host) ?? []).map((copy) => ({ ...copy, host })));
    return { reachable, files: groupCopiesByFile(copies) };
  }

  /** Returns the listings of the hosts that reply, and warns about the others. Throws if no host replies. */
  private async askHosts<T>(list: (host: BackupHost) => Promise<T>): Promise<Map<BackupHost, T>> {
    const listings = new Map<BackupHost, T>();
    const errors = await callEach(this.hosts, async (host) => listings.set(host, await list(host)));
    this.hasMissedHost ||= errors.length > 0;
    const reachable = this.hosts.filter((host) => listings.has(host));
    if (reachable.length === 0) throw this.createError("listing the files", errors);
    for (const host of this.hosts.filter((each) => !listings.has(each)))
      this.warn(
        `the backups on host ${host.name} are unavailable; using only those on ${reachable.map(({ name }) => name).join(", ")}`,
      );
    return listings;
  }

  /** Throws if a change has failed on too many hosts. Otherwise reports the errors as warnings. */
  private assertEnoughCopies(action: string, reachable: readonly BackupHost[], errors: unknown[]): void {
    if (reachable.length - errors.length < Math.min(MIN_COPIES, reachable.length))
      throw this.createError(action, errors);
    for (const error of errors) this.warn(`not every host has every backup: ${describeError(error)}`);
  }

  private createError(action: string, errors: readonly unknown[]): VedetteError {
    const [first] = errors;
    return new StoreAccessError(`${action} in ${this.location}: ${errors.map(describeError).join("; ")}`, {
      next: first instanceof VedetteError ? first.remedy : null,
      isRefusal: errors.every(isPermissionError),
    });
  }

  private warn(message: string): void {
    if (!this.warnings.has(message)) this.onWarning(`warning: ${message}`);
    this.warnings.add(message);
  }
}

const isPermissionError = (error: unknown): boolean => classifyError(error) === "PERMISSION_DENIED";

/** Rethrows the error of a call to a host as a store error. The transport does not keep an error's class. */
function rethrowHostError(cause: unknown): never {
  throw new StoreAccessError(describeError(cause), {
    cause,
    next: cause instanceof VedetteError ? cause.remedy : null,
    isRefusal: isPermissionError(cause),
  });
}

/**
 * Groups the hosts' copies by file. The best copy of a replaceable file is the newest. That of another file has the size
 * that most hosts agree on, so that a truncated copy does not hide the intact ones.
 */
function groupCopiesByFile(all: readonly HostCopy[]): Map<string, FileCopies> {
  const byName = new Map<string, HostCopy[]>();
  for (const copy of all) {
    const name = copy.name.endsWith(TOMBSTONE_SUFFIX)
      ? copy.name.slice(0, -TOMBSTONE_SUFFIX.length)
      : copy.name;
    byName.set(name, [...(byName.get(name) ?? []), copy]);
  }
  const classify = (name: string, entries: HostCopy[]): FileCopies => {
    const tombstones = entries.filter((entry) => entry.name !== name);
    const deletedAt = Math.max(-Infinity, ...tombstones.map(({ version }) => version));
    const copies = entries.filter((entry) => entry.name === name);
    const valid = copies.filter(({ version }) => version > deletedAt);
    const countSameSize = (copy: HostCopy) => valid.filter(({ bytes }) => bytes === copy.bytes).length;
    return {
      valid: valid.toSorted((a, b) =>
        isReplaceable(name)
          ? b.version - a.version
          : countSameSize(b) - countSameSize(a) || b.bytes - a.bytes,
      ),
      deleted: copies.filter(({ version }) => version <= deletedAt),
      tombstones,
    };
  };
  return new Map([...byName].map(([name, entries]) => [name, classify(name, entries)]));
}

/** Calls `work` for all items concurrently, and returns the errors. */
async function callEach<T>(items: readonly T[], work: (item: T) => Promise<unknown>): Promise<unknown[]> {
  const results = await Promise.allSettled(items.map(work));
  return results.flatMap((result): unknown[] => (result.status === "rejected" ? [result.reason] : []));
}

/** Returns the hosts with their free space, the largest first. A host whose space is unknown has none. */
async function sortByFreeSpace(
  hosts: readonly BackupHost[],
): Promise<{ host: BackupHost; freeBytes: number }[]> {
  const measure = async (host: BackupHost) => ({
    host,
    freeBytes: await host.backups.getFreeBytes().catch(() => 0),
  });
  return (await Promise.all(hosts.map(measure))).toSorted((a, b) => b.freeBytes - a.freeBytes);
}

/** Copies a file to another host. Refuses to fill that host's disk, which its data node may share. */
async function copyFile(source: HostCopy, to: BackupHost, options: BackupStoreWriteOptions): Promise<void> {
  const { name, version, bytes, host } = source;
  const freeBytes = await to.backups.getFreeBytes();
  if (freeBytes < bytes + (options.reservedBytes ?? RESERVED_DISK_BYTES))
    throw new VedetteError(`host ${to.name} has only ${prettyBytes(freeBytes)} of free disk space`, {
      next: advise`free up disk space on host ${to.name}, or run ${vedette`backup prune`} or ${vedette`backup delete ID`}`,
    });
  // A name that is taken is not an error: the hosts may share a network file system.
  if (!isManifest(name))
    return void (await upload(to, name, version, await host.backups.open(name), options));
  const text = await host.backups.read(name, bytes);
  if (text === null) return; // deleted since it was listed
  if (tryParseJson(text) == null) throw new VedetteError(`${name} is damaged on host ${host.name}`);
  await to.backups.replace(name, version, text);
}

/** Creates a file on one host. If `content` fails, throws its error, which the transport would blame on the host. */
async function upload(
  { backups }: BackupHost,
  name: string,
  version: number,
  content: Readable,
  { cluster, signal }: BackupStoreWriteOptions,
): Promise<boolean> {
  if (content.errored !== null) throw content.errored;
  const body = new PassThrough({ signal }).on("error", () => {});
  content.on("error", (error) => body.destroy(error)).pipe(body);
  try {
    return await backups.create(name, version, cluster, body);
  } catch (error) {
    signal.throwIfAborted();
    throw content.errored ?? rethrowHostError(error);
  } finally {
    body.destroy();
    content.destroy();
  }
}
