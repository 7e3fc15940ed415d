import { ListObjectVersionsCommand, type ListObjectVersionsCommandOutput } from "@aws-sdk/client-s3";
import { isValidStoreFileName, type BackupStoreFile } from "../backup-store.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { isS3UnsupportedError } from "./s3-errors.ts";
import { paginate, type PageMarker } from "./s3-pages.ts";
import { getMarkerAfterStem, listKeys, toStems } from "./s3-stems.ts";

/** The page size when only the newest version of one file matters. A manifest gets thousands of versions a day. */
const LOOKUP_PAGE_SIZE = 10;
const ACTION = "listing object versions";

type VersionPage = Pick<ListObjectVersionsCommandOutput, "Versions" | "DeleteMarkers">;
type NewestVersion = BackupStoreFile & { versionId: string | undefined };

/** Finds the files behind delete markers on demand, and remembers their versions. */
export class HiddenS3Files {
  private readonly versionIds = new Map<string, string>();

  private constructor(
    private readonly bucket: S3Bucket,
    private readonly prefixes: readonly string[],
  ) {}

  /** Returns null on a server without S3's versioning. Throws if the credentials may not list versions. */
  static async open(bucket: S3Bucket, prefixes: readonly string[]): Promise<HiddenS3Files | null> {
    // Only an entry shows the server's format, so list the whole folder.
    const input = { Bucket: bucket.name, Prefix: bucket.prefix, MaxKeys: 1 };
    const page = await bucket.sendOrNull(ACTION, isS3UnsupportedError, (client, options) =>
      client.send(new ListObjectVersionsCommand(input), options),
    );
    return page !== null && isS3VersionListing(page) ? new HiddenS3Files(bucket, prefixes) : null;
  }

  /** Returns true if this object finds all hidden files whose names start with `prefix`. */
  covers(prefix: string): boolean {
    return this.prefixes.some((each) => prefix.startsWith(each));
  }

  /** Returns the version of a file that an earlier call has found behind a delete marker. */
  getVersionId(name: string): string | undefined {
    return this.versionIds.get(name);
  }

  /** Looks up one file. Returns its newest version if it is hidden. */
  async findVersionId(name: string): Promise<string | undefined> {
    if (!this.covers(name)) return undefined;
    // The name itself sorts before all longer ones.
    for await (const _ of this.listNewest(name, LOOKUP_PAGE_SIZE)) break;
    return this.getVersionId(name);
  }

  /** Lists the visible and the hidden files that start with `prefix` and are covered. */
  async list(prefix: string): Promise<BackupStoreFile[]> {
    const files: BackupStoreFile[] = [];
    for (const each of this.narrow(prefix))
      for await (const { versionId: _, ...file } of this.listNewest(each)) files.push(file);
    return files;
  }

  /** Lists the covered stems that have a version or a delete marker, in any order and with repetitions. */
  async listStems(prefix: string): Promise<string[]> {
    // OpenStack Swift fails with status 500 for this delimiter. Without it, each chain costs a request.
    const listOne = (each: string): Promise<string[]> =>
      this.listStemsBy(each, ".").catch(() => this.listStemsBy(each, "/"));
    return (await Promise.all(this.narrow(prefix).map(listOne))).flat();
  }

  private async listStemsBy(prefix: string, delimiter: string): Promise<string[]> {
    const folder = this.bucket.prefix;
    const getKeys = ({
      Versions = [],
      DeleteMarkers = [],
      CommonPrefixes,
    }: ListObjectVersionsCommandOutput) => listKeys([...Versions, ...DeleteMarkers], CommonPrefixes);
    const skipStem = (page: ListObjectVersionsCommandOutput): PageMarker => {
      const KeyMarker = getMarkerAfterStem(folder, getKeys(page));
      return KeyMarker === null ? skipOlderVersions(page) : { KeyMarker };
    };
    const stems: string[] = [];
    for await (const page of this.listPages(prefix, { Delimiter: delimiter }, skipStem)) {
      stems.push(...toStems(folder, getKeys(page)));
      if (prefix.includes(".") && stems.length > 0) break; // all further names have the same stem
    }
    return stems;
  }

  private narrow(prefix: string): string[] {
    return this.covers(prefix) ? [prefix] : this.prefixes.filter((each) => each.startsWith(prefix));
  }

  private async *listNewest(prefix: string, MaxKeys?: number): AsyncGenerator<NewestVersion> {
    const pages = this.listPages(prefix, { Delimiter: "/", MaxKeys }, skipOlderVersions);
    for await (const file of selectNewestVersions(pages, this.bucket.prefix)) {
      if (file.isHidden && file.versionId !== undefined) this.versionIds.set(file.name, file.versionId);
      else this.versionIds.delete(file.name);
      yield file;
    }
  }

  private listPages(
    prefix: string,
    params: { Delimiter: string; MaxKeys?: number | undefined },
    getNextMarker: (page: ListObjectVersionsCommandOutput) => PageMarker,
  ): AsyncGenerator<ListObjectVersionsCommandOutput> {
    const { bucket } = this;
    const input = { Bucket: bucket.name, Prefix: bucket.prefix + prefix, ...params };
    const readPage = (marker: PageMarker) =>
      bucket.sendWithTimeout(ACTION, (client, options) =>
        client.send(new ListObjectVersionsCommand({ ...input, ...marker }), options),
      );
    return paginate(`${ACTION} (${bucket.location})`, readPage, getNextMarker);
  }
}

/**
 * Returns false for the format of Google Cloud Storage, which has `Generation` and `NextMarker` instead of `VersionId` and
 * `NextKeyMarker`. It also lists the oldest version first and has no delete markers, so deleted files would look current.
 */
function isS3VersionListing({
  Versions = [],
  IsTruncated,
  NextKeyMarker,
}: ListObjectVersionsCommandOutput): boolean {
  return (
    Versions.every(({ VersionId }) => VersionId !== undefined) &&
    (IsTruncated !== true || NextKeyMarker !== undefined)
  );
}

/** Yields the newest version of each file in the pages of ListObjectVersions, which lists a key's versions from newest to oldest. */
export async function* selectNewestVersions(
  pages: AsyncIterable<VersionPage>,
  folder: string,
): AsyncGenerator<NewestVersion> {
  const deleted = new Set<string | undefined>();
  let previousKey: string | null = null;
  for await (const { Versions = [], DeleteMarkers = [] } of pages) {
    for (const { Key, IsLatest } of DeleteMarkers) if (IsLatest === true) deleted.add(Key);
    for (const { Key = "", VersionId: versionId, Size: bytes = 0, LastModified } of Versions) {
      if (Key === previousKey) continue;
      previousKey = Key;
      const name = Key.slice(folder.length);
      const file = { name, bytes, versionId, ...(LastModified && { modifiedAt: LastModified.getTime() }) };
      if (isValidStoreFileName(name)) yield deleted.delete(Key) ? { ...file, isHidden: true } : file;
    }
  }
}

/**
 * Returns where the next page starts: after the last key if its newest version is known, and otherwise after its last delete marker.
 *
 * Prefers the entries of the page to `NextVersionIdMarker`, which OpenStack Swift always sets to "null".
 */
function skipOlderVersions(page: ListObjectVersionsCommandOutput): PageMarker {
  const { Versions = [], DeleteMarkers = [], NextKeyMarker: KeyMarker, NextVersionIdMarker } = page;
  if (KeyMarker?.endsWith("/") === true || Versions.some(({ Key }) => Key === KeyMarker))
    return { KeyMarker };
  const last = DeleteMarkers.findLast(({ Key }) => Key === KeyMarker);
  return { KeyMarker, VersionIdMarker: last?.VersionId ?? NextVersionIdMarker };
}
