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
import { textWithin } from "../../../../runtimes/text-within.ts";
import {
  fileName,
  isFileName,
  MANIFEST_BYTES,
  type BackupStore,
  type DeleteOutcome,
  type StoredFile,
  type Storing,
} from "../store.ts";
import { checksumOf, type Bucket } from "./bucket.ts";
import { isMissing, isUnknownToServer } from "./failures.ts";
import { abandon, begin, upload } from "./upload.ts";
import { listHiddenVersions, type HiddenVersion } from "./versions.ts";
import { DAY_MS } from "../../../../topology/units.ts";

/**
 * Of what a list tells, so much is believed: a server that goes on for ever would fill our memory. An archive that grows every second
 * has 600,000 files a week.
 */
const MOST_PAGES = 2_000;
/** Of uploads that nobody has completed: the next backup goes on with them. */
const MOST_PAGES_OF_UPLOADS = 10;
/** Never an object: what is begun with this name is abandoned at once. */
const PROBE = ".vedette-probe";

export class S3Store implements BackupStore {
  constructor(
    private readonly bucket: Bucket,
    private readonly partBytes: number,
    private readonly clock: Clock,
    private readonly hidden: ReadonlyMap<string, HiddenVersion> = new Map(),
  ) {}

  get place(): string {
    return this.bucket.place;
  }

  async prepare(): Promise<void> {
    // Not HeadBucket: its refusals have no body that would tell why, and who may see one folder only may not ask it.
    await this.page({ MaxKeys: 1 });
    // Proves that we may write, and leaves less than an object would: servers without it cannot take backups anyway.
    await abandon(this.bucket, await begin(this.bucket, PROBE));
    // A user who may not abandon old uploads may back up all the same, and the bucket's own rules are a second net.
    await this.abandonOld().catch(() => {});
  }

  /** Nobody can tell how much a bucket takes. */
  async room(): Promise<null> {
    return null;
  }

  async list(): Promise<StoredFile[]> {
    const found: StoredFile[] = [];
    let token: string | undefined;
    for (let pages = 1; pages === 1 || token !== undefined; pages += 1) {
      const page = await this.page({ ContinuationToken: token });
      const next = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      if (pages === MOST_PAGES || (next !== undefined && next === token)) throw this.endless();
      token = next;
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        // Consoles make an object of the folder itself.
        const name = Key.slice(this.bucket.prefix.length);
        if (isFileName(name) && !this.hidden.has(name)) found.push({ name, bytes: Size });
      }
    }
    for (const [name, { bytes }] of this.hidden) found.push({ name, bytes, isHidden: true });
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async includeHidden(prefix: string): Promise<BackupStore> {
    return new S3Store(
      this.bucket,
      this.partBytes,
      this.clock,
      await listHiddenVersions(this.bucket, prefix),
    );
  }

  read(name: string, mostBytes = MANIFEST_BYTES): Promise<string | null> {
    const object = this.versionToRead(name);
    return this.bucket.askOrNull(`reading ${name}`, isMissing, async (client, how) => {
      const { Body } = await client.send(new GetObjectCommand(object), how);
      return Body instanceof Readable ? textWithin(Body, mostBytes) : "";
    });
  }

  async open(name: string): Promise<Readable> {
    const doing = `reading ${name}`;
    const object = this.versionToRead(name);
    const { Body } = await this.bucket.send(doing, async (client) => {
      try {
        return await client.send(new GetObjectCommand(object));
      } catch (error) {
        if (!isMissing(error)) throw error;
        throw new VedetteError(`${doing} (${this.place}): there is no such file`, { cause: error });
      }
    });
    if (!(Body instanceof Readable)) throw new Error("the S3 client gave no stream");
    return Readable.from(this.explained(doing, Body), { objectMode: false });
  }

  async create(name: string, content: Readable, { signal }: Storing): Promise<boolean> {
    // Asked first, since a server that does not know `If-None-Match` would overwrite.
    if (await this.has(this.object("storing", name))) return false;
    return upload(this.bucket, name, content, { signal, partBytes: this.partBytes });
  }

  async replace(name: string, text: string): Promise<void> {
    const Body = Buffer.from(text);
    const input = { ...this.object("storing", name), Body, ContentLength: Body.length, ...checksumOf(Body) };
    await this.bucket.ask(`storing ${name}`, (client, how) => client.send(new PutObjectCommand(input), how));
  }

  async delete(name: string): Promise<DeleteOutcome> {
    const object = this.object("deleting", name);
    const { DeleteMarker } = await this.bucket.ask(`deleting ${name}`, (client, how) =>
      client.send(new DeleteObjectCommand(object), how),
    );
    return DeleteMarker === true ? "hidden" : "deleted";
  }

  private versionToRead(name: string): { Bucket: string; Key: string; VersionId: string | undefined } {
    return { ...this.object("reading", name), VersionId: this.hidden.get(name)?.versionId };
  }

  private object(doing: string, name: string): { Bucket: string; Key: string } {
    return this.bucket.object(fileName(name, doing, this.place));
  }

  private endless(): VedetteError {
    return new VedetteError(`listing (${this.place}): the list has no end`, {
      next: "give the backups a folder of their own; or see what kind of server that is",
    });
  }

  private async has(object: { Bucket: string; Key: string }): Promise<boolean> {
    const head = await this.bucket.askOrNull(`looking for ${object.Key}`, isMissing, (client, how) =>
      client.send(new HeadObjectCommand(object), how),
    );
    return head !== null;
  }

  private page(which: {
    MaxKeys?: number;
    ContinuationToken?: string | undefined;
  }): Promise<ListObjectsV2CommandOutput> {
    const input = { Bucket: this.bucket.name, Prefix: this.bucket.prefix, Delimiter: "/", ...which };
    return this.bucket.ask("listing", (client, how) => client.send(new ListObjectsV2Command(input), how));
  }

  private async *explained(doing: string, body: Readable): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of body) yield chunk;
    } catch (error) {
      throw this.bucket.failure(doing, error);
    }
  }

  /**
   * Deletes what killed backups have left, whatever their cluster: keys do not tell it. Only what is older than a day,
   * because another cluster's backup into the same folder may be on its way now.
   */
  private async abandonOld(): Promise<void> {
    for (const { Key, UploadId, Initiated } of await this.uploads()) {
      if (Key === undefined || UploadId === undefined || Initiated === undefined) continue;
      if (this.clock.now() - Initiated.getTime() < DAY_MS) continue;
      await abandon(this.bucket, { Bucket: this.bucket.name, Key, UploadId }).catch(() => {});
    }
  }

  private async uploads(): Promise<NonNullable<ListMultipartUploadsCommandOutput["Uploads"]>> {
    const found = [];
    let marker = {};
    for (let pages = 1; pages <= MOST_PAGES_OF_UPLOADS; pages += 1) {
      const page = await this.uploadsPage(marker);
      found.push(...(page?.Uploads ?? []));
      if (page?.IsTruncated !== true) break;
      marker = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
    return found;
  }

  private uploadsPage(marker: object): Promise<ListMultipartUploadsCommandOutput | null> {
    const input = { Bucket: this.bucket.name, Prefix: this.bucket.prefix, Delimiter: "/", ...marker };
    return this.bucket.askOrNull(
      "looking for what killed backups have left",
      isUnknownToServer,
      (client, how) => client.send(new ListMultipartUploadsCommand(input), how),
    );
  }
}
