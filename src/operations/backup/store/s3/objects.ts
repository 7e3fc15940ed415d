import { Readable } from "node:stream";
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type ListMultipartUploadsCommandOutput,
  type ListObjectsV2CommandOutput,
} from "@aws-sdk/client-s3";
import type { Clock } from "../../../../clock.ts";
import { VedetteError } from "../../../../errors.ts";
import { readBoundedText } from "../../../../runtimes/text-within.ts";
import {
  requireStoreFileName,
  isValidStoreFileName,
  MAX_MANIFEST_BYTES,
  type BackupStore,
  type DeleteOutcome,
  type StoredFile,
  type StoreWriteOptions,
} from "../store.ts";
import { getContentMd5Param, type S3Bucket } from "./bucket.ts";
import { isS3NotFoundError, isS3UnsupportedError } from "./failures.ts";
import { abortMultipartUpload, startMultipartUpload, uploadMultipart } from "./upload.ts";
import { listHiddenVersions, type HiddenVersion } from "./versions.ts";
import { DAY_MS } from "../../../../topology/units.ts";

/**
 * Of what a list tells, so much is believed: a server that goes on for ever would fill our memory. An archive that grows every second
 * has 600,000 files a week.
 */
const MAX_LIST_PAGES = 2_000;
/** Of uploads that nobody has completed: the next backup goes on with them. */
const MAX_UPLOAD_LIST_PAGES = 10;
/** Never an object: what is begun with this name is abandoned at once. */
const PROBE_NAME = ".vedette-probe";

export class S3Store implements BackupStore {
  constructor(
    private readonly bucket: S3Bucket,
    private readonly partBytes: number,
    private readonly clock: Clock,
    private readonly hidden: ReadonlyMap<string, HiddenVersion> = new Map(),
  ) {}

  get place(): string {
    return this.bucket.location;
  }

  async prepare(): Promise<void> {
    // Not HeadBucket: its refusals have no body that would tell why, and who may see one folder only may not ask it.
    await this.listPage({ MaxKeys: 1 });
    // Proves that we may write, and leaves less than an object would: servers without it cannot take backups anyway.
    await abortMultipartUpload(this.bucket, await startMultipartUpload(this.bucket, PROBE_NAME));
    // A user who may not abandon old uploads may back up all the same, and the bucket's own rules are a second net.
    await this.abortStaleUploads().catch(() => {});
  }

  /** Nobody can tell how much a bucket takes. */
  async getFreeBytes(): Promise<null> {
    return null;
  }

  async list(): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    let token: string | undefined;
    for (let pages = 1; pages === 1 || token !== undefined; pages += 1) {
      const page = await this.listPage({ ContinuationToken: token });
      const next = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      if (pages === MAX_LIST_PAGES || (next !== undefined && next === token))
        throw this.createEndlessListError();
      token = next;
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        // Consoles make an object of the folder itself.
        const name = Key.slice(this.bucket.prefix.length);
        if (isValidStoreFileName(name) && !this.hidden.has(name)) files.push({ name, bytes: Size });
      }
    }
    for (const [name, { bytes }] of this.hidden) files.push({ name, bytes, isHidden: true });
    return files.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async includeHidden(prefix: string): Promise<BackupStore> {
    return new S3Store(
      this.bucket,
      this.partBytes,
      this.clock,
      await listHiddenVersions(this.bucket, prefix),
    );
  }

  read(name: string, maxBytes = MAX_MANIFEST_BYTES): Promise<string | null> {
    const object = this.getReadParams(name);
    return this.bucket.sendOrNull(`reading ${name}`, isS3NotFoundError, async (client, options) => {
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
        if (!isS3NotFoundError(error)) throw error;
        throw new VedetteError(`${action} (${this.place}): there is no such file`, { cause: error });
      }
    });
    if (!(Body instanceof Readable)) throw new Error("the S3 client gave no stream");
    return Readable.from(this.translateStreamErrors(action, Body), { objectMode: false });
  }

  async create(name: string, content: Readable, { signal }: StoreWriteOptions): Promise<boolean> {
    // Asked first, since a server that does not know `If-None-Match` would overwrite.
    if (await this.hasObject(this.getObjectParams("storing", name))) return false;
    return uploadMultipart(this.bucket, name, content, { signal, partBytes: this.partBytes });
  }

  async replace(name: string, text: string): Promise<void> {
    const Body = Buffer.from(text);
    const input = {
      ...this.getObjectParams("storing", name),
      Body,
      ContentLength: Body.length,
      ...getContentMd5Param(Body),
    };
    await this.bucket.sendWithTimeout(`storing ${name}`, (client, options) =>
      client.send(new PutObjectCommand(input), options),
    );
  }

  async delete(name: string): Promise<DeleteOutcome> {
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
    return this.bucket.getObjectParams(requireStoreFileName(name, action, this.place));
  }

  private createEndlessListError(): VedetteError {
    return new VedetteError(`listing (${this.place}): the list has no end`, {
      next: "give the backups a folder of their own; or see what kind of server that is",
    });
  }

  private async hasObject(object: { Bucket: string; Key: string }): Promise<boolean> {
    const head = await this.bucket.sendOrNull(
      `looking for ${object.Key}`,
      isS3NotFoundError,
      (client, options) => client.send(new HeadObjectCommand(object), options),
    );
    return head !== null;
  }

  private listPage(params: {
    MaxKeys?: number;
    ContinuationToken?: string | undefined;
  }): Promise<ListObjectsV2CommandOutput> {
    const input = { Bucket: this.bucket.name, Prefix: this.bucket.prefix, Delimiter: "/", ...params };
    return this.bucket.sendWithTimeout("listing", (client, options) =>
      client.send(new ListObjectsV2Command(input), options),
    );
  }

  private async *translateStreamErrors(action: string, body: Readable): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of body) yield chunk;
    } catch (error) {
      throw this.bucket.createError(action, error);
    }
  }

  /**
   * Deletes what killed backups have left, whatever their cluster: keys do not tell it. Only what is older than a day,
   * because another cluster's backup into the same folder may be on its way now.
   */
  private async abortStaleUploads(): Promise<void> {
    for (const { Key, UploadId, Initiated } of await this.listUploads()) {
      if (Key === undefined || UploadId === undefined || Initiated === undefined) continue;
      if (this.clock.now() - Initiated.getTime() < DAY_MS) continue;
      await abortMultipartUpload(this.bucket, { Bucket: this.bucket.name, Key, UploadId }).catch(() => {});
    }
  }

  private async listUploads(): Promise<NonNullable<ListMultipartUploadsCommandOutput["Uploads"]>> {
    const uploads = [];
    let marker = {};
    for (let pages = 1; pages <= MAX_UPLOAD_LIST_PAGES; pages += 1) {
      const page = await this.listUploadsPage(marker);
      uploads.push(...(page?.Uploads ?? []));
      if (page?.IsTruncated !== true) break;
      marker = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
    return uploads;
  }

  private listUploadsPage(marker: object): Promise<ListMultipartUploadsCommandOutput | null> {
    const input = { Bucket: this.bucket.name, Prefix: this.bucket.prefix, Delimiter: "/", ...marker };
    return this.bucket.sendOrNull(
      "looking for what killed backups have left",
      isS3UnsupportedError,
      (client, options) => client.send(new ListMultipartUploadsCommand(input), options),
    );
  }
}
