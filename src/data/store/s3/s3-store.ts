import { Readable } from "node:stream";
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  type ListObjectsV2CommandInput,
  type ListObjectsV2CommandOutput,
  type MultipartUpload,
} from "@aws-sdk/client-s3";
import { readBoundedText } from "../../../base/bounded-text.ts";
import type { Clock } from "../../../base/clock.ts";
import { DAY_MS } from "../../../base/units.ts";
import {
  mapStreamErrors,
  requireStoreFileName,
  StoreFileMissingError,
  isValidStoreFileName,
  MAX_MANIFEST_BYTES,
  type BackupStore,
  type BackupFileDeleteOutcome,
  type BackupStoreFile,
  type BackupStoreWriteOptions,
} from "../backup-store.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { isS3NoSuchKeyError, isS3NotFoundError } from "./s3-errors.ts";
import { paginate } from "./s3-pages.ts";
import { getMarkerAfterStem, listKeys, toStems } from "./s3-stems.ts";
import { abortMultipartUpload, createPutCommand, startMultipartUpload, uploadObject } from "./s3-upload.ts";
import { HiddenS3Files } from "./s3-versions.ts";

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
    private readonly hidden: HiddenS3Files | null = null,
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
    const files = (await this.hidden?.list(prefix)) ?? [];
    for await (const page of this.hidden?.covers(prefix) ? [] : this.listPages(prefix, "/"))
      for (const { Key = "", Size = 0, LastModified } of page.Contents ?? []) {
        // Web consoles create an object for the folder itself, which is not a valid file name.
        const name = Key.slice(this.bucket.prefix.length);
        if (isValidStoreFileName(name) && !this.hidden?.covers(name))
          files.push({ name, bytes: Size, ...(LastModified && { modifiedAt: LastModified.getTime() }) });
      }
    return files.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async listStems(prefix: string): Promise<string[]> {
    const stems = new Set(await this.hidden?.listStems(prefix));
    for await (const { Contents, CommonPrefixes } of this.hidden?.covers(prefix)
      ? []
      : this.listPages(prefix, "."))
      for (const stem of toStems(this.bucket.prefix, listKeys(Contents, CommonPrefixes))) stems.add(stem);
    return [...stems].sort();
  }

  async includeHidden(...prefixes: string[]): Promise<BackupStore> {
    const hidden = await HiddenS3Files.open(this.bucket, prefixes);
    return new S3Store(this.bucket, this.partBytes, this.clock, hidden);
  }

  isHidden(name: string): boolean {
    return this.hidden?.getVersionId(name) !== undefined;
  }

  read(name: string, maxBytes = MAX_MANIFEST_BYTES): Promise<string | null> {
    return this.getNewestVersion(name, (command) =>
      this.bucket.sendOrNull(`reading ${name}`, isS3NoSuchKeyError, async (client, options) => {
        const { Body } = await client.send(command, options);
        return Body instanceof Readable ? readBoundedText(Body, maxBytes) : "";
      }),
    );
  }

  async open(name: string): Promise<Readable> {
    const action = `reading ${name}`;
    const object = await this.getNewestVersion(name, (command) =>
      this.bucket.send(action, (client) =>
        client.send(command).catch((error: unknown) => {
          if (isS3NoSuchKeyError(error)) return null;
          throw error;
        }),
      ),
    );
    if (object === null) throw new StoreFileMissingError(name, this.location);
    const { Body } = object;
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

  /** Calls `get`, which returns null for a missing object, and calls it again if the file turns out to be hidden. */
  private async getNewestVersion<T>(
    name: string,
    get: (command: GetObjectCommand) => Promise<T | null>,
  ): Promise<T | null> {
    const object = this.getObjectParams("reading", name);
    const known = this.hidden?.getVersionId(name);
    const result = await get(new GetObjectCommand({ ...object, VersionId: known }));
    if (result !== null || known !== undefined) return result;
    const VersionId = await this.hidden?.findVersionId(name);
    return VersionId === undefined ? null : get(new GetObjectCommand({ ...object, VersionId }));
  }

  private getObjectParams(action: string, name: string): { Bucket: string; Key: string } {
    return this.bucket.getObjectParams(requireStoreFileName(name, action, this.location));
  }

  private async hasObject(object: { Bucket: string; Key: string }): Promise<boolean> {
    const head = await this.bucket.sendOrNull(
      `looking up ${object.Key}`,
      isS3NotFoundError,
      (client, options) => client.send(new HeadObjectCommand(object), options),
    );
    return head !== null;
  }

  /** With the delimiter ".", each page starts after the last stem of the previous one. */
  private listPages(prefix: string, Delimiter: "/" | "."): AsyncGenerator<ListObjectsV2CommandOutput> {
    const folder = this.bucket.prefix;
    return paginate(
      `listing objects (${this.location})`,
      (marker) => this.listPage({ Prefix: folder + prefix, Delimiter, ...marker }),
      ({ Contents, CommonPrefixes, NextContinuationToken }) => {
        const StartAfter =
          Delimiter === "." ? getMarkerAfterStem(folder, listKeys(Contents, CommonPrefixes)) : null;
        return StartAfter === null ? { ContinuationToken: NextContinuationToken } : { StartAfter };
      },
    );
  }

  private listPage(params: Partial<ListObjectsV2CommandInput>): Promise<ListObjectsV2CommandOutput> {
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

  /** Lists incomplete uploads until a request fails, because a partial cleanup is still useful. */
  private async listUploads(filter: object): Promise<MultipartUpload[]> {
    const action = "listing incomplete multipart uploads";
    const pages = paginate(
      action,
      (marker) =>
        this.bucket.sendWithTimeout(action, (client, options) =>
          client.send(
            new ListMultipartUploadsCommand({ Bucket: this.bucket.name, ...filter, ...marker }),
            options,
          ),
        ),
      (page) => ({ KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker }),
    );
    const listed: MultipartUpload[][] = [];
    try {
      for await (const { Uploads = [] } of pages) if (listed.push(Uploads) === MAX_UPLOAD_LIST_PAGES) break;
    } catch (error) {
      if (listed.length === 0) throw error;
    }
    return listed.flat();
  }
}
