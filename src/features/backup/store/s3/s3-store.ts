import { Readable } from "node:stream";
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  type ListMultipartUploadsCommandOutput,
  type ListObjectsV2CommandOutput,
  ListObjectVersionsCommand,
  type ListObjectVersionsCommandOutput,
} from "@aws-sdk/client-s3";
import { readBoundedText } from "../../../../base/bounded-text.ts";
import type { Clock } from "../../../../base/clock.ts";
import { VedetteError } from "../../../../base/errors.ts";
import { DAY_MS } from "../../../../base/units.ts";
import {
  getFileStem,
  mapStreamErrors,
  requireStoreFileName,
  StoreAccessError,
  StoreFileMissingError,
  isValidStoreFileName,
  MAX_MANIFEST_BYTES,
  type BackupStore,
  type BackupFileDeleteOutcome,
  type BackupStoreFile,
  type BackupStoreWriteOptions,
} from "../backup-store.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { isS3NoSuchKeyError, isS3NotFoundError, isS3UnsupportedError } from "./s3-errors.ts";
import { abortMultipartUpload, createPutCommand, startMultipartUpload, uploadObject } from "./s3-upload.ts";

/**
 * The maximum number of pages in a listing, so that an endless listing cannot exhaust memory. An archive that
 * is extended every second has about 600,000 files per week.
 */
const MAX_LIST_PAGES = 2_000;
/**
 * The maximum number of pages of incomplete uploads to clean up at once. The next backup handles the rest.
 */
const MAX_UPLOAD_LIST_PAGES = 10;
/** The name of the upload that tests write access. It is aborted immediately and never becomes an object. */
const PROBE_NAME = ".vedette-probe";

/** A backup store in an S3 bucket. */
export class S3Store implements BackupStore {
  constructor(
    private readonly bucket: S3Bucket,
    private readonly partBytes: number,
    private readonly clock: Clock,
    private readonly hidden: ReadonlyMap<string, DeleteMarkedS3Version> = new Map(),
  ) {}

  get location(): string {
    return this.bucket.location;
  }

  async prepare(): Promise<void> {
    // Avoid HeadBucket: its errors have no body that gives the reason, and credentials that are limited to
    // one folder may not call it.
    await this.listPage({ MaxKeys: 1 });
    // Test write access without creating an object. Backups need multipart uploads anyway.
    await abortMultipartUpload(this.bucket, await startMultipartUpload(this.bucket, PROBE_NAME));
    // Backups work without permission to abort old uploads, and the bucket's lifecycle rules can clean them
    // up instead.
    await this.abortStaleUploads().catch(() => {});
  }

  /** Returns null, because a bucket has no known capacity. */
  async getFreeBytes(): Promise<null> {
    return null;
  }

  async list(prefix = ""): Promise<BackupStoreFile[]> {
    const files: BackupStoreFile[] = [];
    for await (const page of this.listPages(prefix, "/"))
      for (const { Key = "", Size = 0, LastModified } of page.Contents ?? []) {
        // Web consoles create an object for the folder itself, which is not a valid file name.
        const name = Key.slice(this.bucket.prefix.length);
        if (isValidStoreFileName(name) && !this.hidden.has(name))
          files.push({ name, bytes: Size, ...(LastModified && { modifiedAt: LastModified.getTime() }) });
      }
    for (const [name, { versionId: _, ...file }] of this.hidden)
      if (name.startsWith(prefix)) files.push({ name, ...file, isHidden: true });
    return files.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async listStems(prefix: string): Promise<string[]> {
    const stems = new Set([...this.hidden.keys()].filter((name) => name.startsWith(prefix)).map(getFileStem));
    // A server that ignores the delimiter returns every key in `Contents`.
    for await (const { Contents = [], CommonPrefixes = [] } of this.listPages(prefix, "."))
      for (const key of [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map(({ Prefix }) => Prefix)]) {
        const name = key?.slice(this.bucket.prefix.length) ?? "";
        if (isValidStoreFileName(name)) stems.add(getFileStem(name));
      }
    return [...stems].sort();
  }

  async includeHidden(...prefixes: string[]): Promise<BackupStore> {
    const listings = await Promise.all(
      prefixes.map((prefix) => listDeleteMarkedS3Versions(this.bucket, prefix)),
    );
    return new S3Store(
      this.bucket,
      this.partBytes,
      this.clock,
      new Map(listings.flatMap((each) => [...each])),
    );
  }

  read(name: string, maxBytes = MAX_MANIFEST_BYTES): Promise<string | null> {
    const object = this.getReadParams(name);
    return this.bucket.sendOrNull(`reading ${name}`, isS3NoSuchKeyError, async (client, options) => {
      const { Body } = await client.send(new GetObjectCommand(object), options);
      return Body instanceof Readable ? readBoundedText(Body, maxBytes) : "";
    });
  }

  async open(name: string): Promise<Readable> {
    const action = `reading ${name}`;
    const object = this.getReadParams(name);
    const { Body } = await this.bucket.send(action, async (client) => {
      try {
        return await client.send(new GetObjectCommand(object));
      } catch (error) {
        throw isS3NoSuchKeyError(error) ? new StoreFileMissingError(name, this.location) : error;
      }
    });
    if (!(Body instanceof Readable)) throw new Error("the S3 client did not return a stream");
    return mapStreamErrors(Body, (cause) => this.bucket.createError(action, cause));
  }

  async create(name: string, content: Readable, options: BackupStoreWriteOptions): Promise<boolean> {
    const { signal, mayReplace = false } = options;
    const object = this.getObjectParams("storing", name);
    // An unhandled stream error would crash the process before reading starts. The reader still receives the
    // error later.
    content.on("error", () => {});
    // Check first, because a server that ignores `If-None-Match` would overwrite the object.
    if (!mayReplace && (await this.hasObject(object))) return false;
    return uploadObject(this.bucket, name, content, { signal, partBytes: this.partBytes, mayReplace });
  }

  async replace(name: string, text: string): Promise<void> {
    const command = createPutCommand(this.getObjectParams("storing", name), Buffer.from(text));
    await this.bucket.sendWithTimeout(`storing ${name}`, (client, options) => client.send(command, options));
  }

  async delete(name: string): Promise<BackupFileDeleteOutcome> {
    const object = this.getObjectParams("deleting", name);
    const { DeleteMarker } = await this.bucket.sendWithTimeout(`deleting ${name}`, (client, options) =>
      client.send(new DeleteObjectCommand(object), options),
    );
    return DeleteMarker === true ? "hidden" : "deleted";
  }

  private getReadParams(name: string): { Bucket: string; Key: string; VersionId: string | undefined } {
    return { ...this.getObjectParams("reading", name), VersionId: this.hidden.get(name)?.versionId };
  }

  private getObjectParams(action: string, name: string): { Bucket: string; Key: string } {
    return this.bucket.getObjectParams(requireStoreFileName(name, action, this.location));
  }

  private createEndlessListError(): VedetteError {
    return new StoreAccessError(
      `listing objects (${this.location}): the listing repeats a page or has reached the limit of ${MAX_LIST_PAGES} pages`,
      {
        next: "store the backups in a dedicated folder, or check that the server implements S3 pagination correctly",
      },
    );
  }

  private async hasObject(object: { Bucket: string; Key: string }): Promise<boolean> {
    const head = await this.bucket.sendOrNull(
      `looking up ${object.Key}`,
      isS3NotFoundError,
      (client, options) => client.send(new HeadObjectCommand(object), options),
    );
    return head !== null;
  }

  private async *listPages(prefix: string, Delimiter: string): AsyncGenerator<ListObjectsV2CommandOutput> {
    const Prefix = this.bucket.prefix + prefix;
    let token: string | undefined;
    for (let pages = 1; pages === 1 || token !== undefined; pages += 1) {
      const page = await this.listPage({ Prefix, Delimiter, ContinuationToken: token });
      const next = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      if (pages === MAX_LIST_PAGES || (page.IsTruncated === true && (next ?? token) === token))
        throw this.createEndlessListError();
      token = next;
      yield page;
    }
  }

  private listPage(params: {
    Delimiter?: string;
    MaxKeys?: number;
    Prefix?: string;
    ContinuationToken?: string | undefined;
  }): Promise<ListObjectsV2CommandOutput> {
    const input = { Bucket: this.bucket.name, Prefix: this.bucket.prefix, Delimiter: "/", ...params };
    return this.bucket.sendWithTimeout("listing objects", (client, options) =>
      client.send(new ListObjectsV2Command(input), options),
    );
  }

  /**
   * Aborts the incomplete uploads of killed backups. Keys do not identify the cluster, so only uploads older
   * than a day are aborted: another cluster may be uploading to the same folder.
   */
  private async abortStaleUploads(): Promise<void> {
    const { prefix } = this.bucket;
    const inFolder = await this.listUploads({ Prefix: prefix, Delimiter: "/" });
    // MinIO takes the prefix for a complete key, so only a listing of the whole bucket finds its uploads.
    for (const { Key, UploadId, Initiated } of inFolder.length > 0 ? inFolder : await this.listUploads({})) {
      if (Key === undefined || UploadId === undefined || Initiated === undefined) continue;
      if (!Key.startsWith(prefix) || Key.includes("/", prefix.length)) continue;
      if (this.clock.now() - Initiated.getTime() < DAY_MS) continue;
      await abortMultipartUpload(this.bucket, { Bucket: this.bucket.name, Key, UploadId }).catch(() => {});
    }
  }

  private async listUploads(
    filter: object,
  ): Promise<NonNullable<ListMultipartUploadsCommandOutput["Uploads"]>> {
    const uploads = [];
    let marker = {};
    for (let pages = 1; pages <= MAX_UPLOAD_LIST_PAGES; pages += 1) {
      const page = await this.listUploadsPage({ ...filter, ...marker });
      uploads.push(...(page?.Uploads ?? []));
      if (page?.IsTruncated !== true) break;
      marker = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
    return uploads;
  }

  private listUploadsPage(options: object): Promise<ListMultipartUploadsCommandOutput | null> {
    const input = { Bucket: this.bucket.name, ...options };
    return this.bucket.sendOrNull(
      "listing incomplete multipart uploads",
      isS3UnsupportedError,
      (client, options) => client.send(new ListMultipartUploadsCommand(input), options),
    );
  }
}

/** Limits the time and memory that a listing takes. A page has up to 1,000 entries. */
const MAX_PAGES = 2_000;

/** The newest version of an object whose current version is a delete marker. */
interface DeleteMarkedS3Version {
  versionId: string;
  bytes: number;
  modifiedAt?: number;
}

type VersionPage = Pick<ListObjectVersionsCommandOutput, "Versions" | "DeleteMarkers">;

/**
 * Returns the hidden objects whose file name starts with `prefix`, keyed by file name. Returns an empty map
 * on a server without versioning.
 */
function listDeleteMarkedS3Versions(
  bucket: S3Bucket,
  prefix: string,
): Promise<Map<string, DeleteMarkedS3Version>> {
  return collectDeleteMarkedS3Versions(listVersionPages(bucket, prefix), bucket.prefix);
}

/** Finds the hidden objects in the pages of ListObjectVersions, which lists the versions of a key from newest to oldest. */
export async function collectDeleteMarkedS3Versions(
  pages: AsyncIterable<VersionPage>,
  folder: string,
): Promise<Map<string, DeleteMarkedS3Version>> {
  const deleted = new Set<string | undefined>();
  const hidden = new Map<string, DeleteMarkedS3Version>();
  for await (const { Versions = [], DeleteMarkers = [] } of pages) {
    for (const { Key, IsLatest } of DeleteMarkers) if (IsLatest === true) deleted.add(Key);
    for (const { Key = "", VersionId, Size = 0, LastModified } of Versions) {
      const name = Key.slice(folder.length);
      if (deleted.delete(Key) && VersionId !== undefined && isValidStoreFileName(name))
        hidden.set(name, {
          versionId: VersionId,
          bytes: Size,
          ...(LastModified && { modifiedAt: LastModified.getTime() }),
        });
    }
  }
  return hidden;
}

async function* listVersionPages(bucket: S3Bucket, prefix: string): AsyncGenerator<VersionPage> {
  const action = "listing object versions";
  let marker = {};
  for (let count = 0; count < MAX_PAGES; count += 1) {
    const input = { Bucket: bucket.name, Prefix: bucket.prefix + prefix, Delimiter: "/", ...marker };
    const page = await bucket.sendOrNull(action, isS3UnsupportedError, (client, options) =>
      client.send(new ListObjectVersionsCommand(input), options),
    );
    if (page === null) return;
    yield page;
    if (page.IsTruncated !== true) return;
    marker = { KeyMarker: page.NextKeyMarker, VersionIdMarker: chooseVersionMarker(page) };
  }
  throw new VedetteError(`${action} (${bucket.location}): there are more than ${MAX_PAGES} pages`);
}

/**
 * Returns the version after which the next page starts, or undefined to skip the older versions of the last
 * key.
 *
 * Prefers the entries of the page to `NextVersionIdMarker`, which OpenStack Swift always sets to "null".
 */
function chooseVersionMarker(page: ListObjectVersionsCommandOutput): string | undefined {
  const { Versions = [], DeleteMarkers = [], NextKeyMarker: key, NextVersionIdMarker } = page;
  if (key?.endsWith("/") === true || Versions.some(({ Key }) => Key === key)) return undefined;
  return DeleteMarkers.findLast(({ Key }) => Key === key)?.VersionId ?? NextVersionIdMarker;
}
