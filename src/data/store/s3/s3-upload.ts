import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  PutObjectCommand,
  UploadPartCommand,
  type CompletedPart,
} from "@aws-sdk/client-s3";
import { PassThrough, pipeline, type Readable } from "node:stream";
import { getContentMd5Param, type S3Bucket } from "./s3-bucket.ts";
import { isS3ConflictError, isS3UnsupportedError } from "./s3-errors.ts";

// This module does not use `Upload` from @aws-sdk/lib-storage. When aborted, that class returns immediately,
// keeps sending the current parts, and cleans up in the background, or never if its stream stalls. A process
// that then exits leaves parts that cost money.

/** Identifies an incomplete multipart upload, which is visible only in the list of uploads. */
export interface MultipartUpload {
  Bucket: string;
  Key: string;
  UploadId: string | undefined;
}

interface UploadContent {
  chunks: AsyncIterable<Buffer>;
  /** The stream behind `chunks`. Destroying it interrupts a pending read. */
  source: Readable;
}

interface UploadOptions {
  signal: AbortSignal;
  partBytes: number;
  mayReplace: boolean;
}

/**
 * Uploads `content` in parts of `partBytes`. Returns false if another writer has taken the name in the
 * meantime. With `mayReplace`, it overwrites instead, and sends content that fits in one part as one PUT.
 *
 * On failure, aborts the upload and destroys `content`. Errors from `content` and `signal` are rethrown unchanged.
 */
export async function uploadObject(
  bucket: S3Bucket,
  name: string,
  content: Readable,
  options: UploadOptions,
): Promise<boolean> {
  const { signal, partBytes, mayReplace } = options;
  // Destroying `content` may never finish (for example, a blocked generator), but a PassThrough is destroyed
  // immediately.
  const source = new PassThrough();
  pipeline(content, source, () => {});
  const stop = () => source.destroy(new Error("aborted"));
  signal.addEventListener("abort", stop);
  try {
    signal.throwIfAborted();
    const chunks: AsyncIterableIterator<Buffer> = source[Symbol.asyncIterator]();
    const head: Buffer[] = [];
    if (!mayReplace || !(await readUpTo(chunks, partBytes, head)))
      return await uploadMultipart(bucket, name, { source, chunks: prepend(head, chunks) }, options);
    const command = createPutCommand(bucket.getObjectParams(name), Buffer.concat(head));
    await bucket.send(`storing ${name}`, (client) => client.send(command, { abortSignal: signal }));
    return true;
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    source.destroy();
    signal.removeEventListener("abort", stop);
  }
}

/** Creates the request that stores a whole object. */
export function createPutCommand(object: { Bucket: string; Key: string }, Body: Buffer): PutObjectCommand {
  return new PutObjectCommand({ ...object, Body, ContentLength: Body.length, ...getContentMd5Param(Body) });
}

/** Moves chunks to `head` until it exceeds `maxBytes`. Returns true if the stream has ended before that. */
async function readUpTo(chunks: AsyncIterator<Buffer>, maxBytes: number, head: Buffer[]): Promise<boolean> {
  for (let bytes = 0; bytes <= maxBytes;) {
    const next = await chunks.next();
    if (next.done === true) return true;
    head.push(next.value);
    bytes += next.value.length;
  }
  return false;
}

/** Yields `head`, which it empties to free the memory, and then `rest`. */
async function* prepend(head: Buffer[], rest: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield* head.splice(0);
  yield* rest;
}

async function uploadMultipart(
  bucket: S3Bucket,
  name: string,
  content: UploadContent,
  options: UploadOptions,
): Promise<boolean> {
  const target = await startMultipartUpload(bucket, name);
  try {
    const parts = await sendAllParts(bucket, target, content, options);
    options.signal.throwIfAborted();
    const stored = await completeUpload(bucket, target, parts, options.mayReplace);
    if (!stored) await abortMultipartUpload(bucket, target);
    return stored;
  } catch (error) {
    // Report the original error even if aborting the upload also fails.
    await abortMultipartUpload(bucket, target).catch(() => {});
    throw error;
  }
}

/**
 * Starts a multipart upload. It takes no abort signal, because the ID of an upload that had already started
 * would be lost.
 */
export async function startMultipartUpload(bucket: S3Bucket, name: string): Promise<MultipartUpload> {
  const object = bucket.getObjectParams(name);
  const { UploadId } = await bucket.sendWithTimeout(`starting the upload of ${name}`, (client, options) =>
    client.send(new CreateMultipartUploadCommand(object), options),
  );
  return { ...object, UploadId };
}

/** Aborts a multipart upload. Succeeds if the upload no longer exists. */
export async function abortMultipartUpload(bucket: S3Bucket, target: MultipartUpload): Promise<void> {
  const isGone = (error: unknown) => error instanceof Error && error.name === "NoSuchUpload";
  await bucket.sendOrNull(`aborting the upload of ${target.Key}`, isGone, (client, options) =>
    client.send(new AbortMultipartUploadCommand(target), options),
  );
}

/** Uploads all parts in order. One part is sent while the next one is filled. */
async function sendAllParts(
  bucket: S3Bucket,
  target: MultipartUpload,
  { source, chunks }: UploadContent,
  { signal, partBytes }: { signal: AbortSignal; partBytes: number },
): Promise<CompletedPart[]> {
  const partController = new AbortController();
  const abortSignal = AbortSignal.any([signal, partController.signal]);
  const completedParts: CompletedPart[] = [];
  let sending = Promise.resolve();
  try {
    for await (const body of splitIntoParts(chunks, partBytes)) {
      await sending;
      sending = sendPart(bucket, target, body, completedParts, abortSignal);
      sending.catch((error: Error) => source.destroy(error));
    }
    await sending;
    return completedParts;
  } finally {
    // Wait for the in-flight part, because a part that arrives after the upload is aborted would stay stored.
    partController.abort();
    await Promise.allSettled([sending]);
  }
}

async function sendPart(
  bucket: S3Bucket,
  target: MultipartUpload,
  Body: Buffer,
  completedParts: CompletedPart[],
  abortSignal: AbortSignal,
): Promise<void> {
  const PartNumber = completedParts.length + 1;
  const { ETag } = await bucket.send(`uploading part ${PartNumber} of ${target.Key}`, (client) =>
    client.send(new UploadPartCommand({ ...target, PartNumber, Body, ...getContentMd5Param(Body) }), {
      abortSignal,
    }),
  );
  completedParts.push({ PartNumber, ETag });
}

/**
 * Splits a stream into parts, alternating between two buffers. A yielded part is overwritten when the second
 * part after it is requested.
 */
async function* splitIntoParts(content: AsyncIterable<Buffer>, partBytes: number): AsyncGenerator<Buffer> {
  let [filling, other] = [Buffer.allocUnsafeSlow(partBytes), Buffer.allocUnsafeSlow(partBytes)];
  let filled = 0;
  let isFirst = true;
  for await (const chunk of content) {
    const bytes = Buffer.from(chunk);
    for (let from = 0; from < bytes.length;) {
      const copied = bytes.copy(filling, filled, from);
      [filled, from] = [filled + copied, from + copied];
      if (filled < partBytes) continue;
      yield filling;
      [filling, other, filled, isFirst] = [other, filling, 0, false];
    }
  }
  if (filled > 0 || isFirst) yield filling.subarray(0, filled);
}

async function completeUpload(
  bucket: S3Bucket,
  target: MultipartUpload,
  Parts: CompletedPart[],
  mayReplace: boolean,
): Promise<boolean> {
  const finish = (condition: { IfNoneMatch?: string }) =>
    bucket.send(`completing the upload of ${target.Key}`, async (client) => {
      const input = { ...target, ...condition, MultipartUpload: { Parts } };
      await client.send(new CompleteMultipartUploadCommand(input));
    });
  try {
    await finish(mayReplace ? {} : { IfNoneMatch: "*" });
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    if (isS3ConflictError(cause)) return false;
    if (!isS3UnsupportedError(cause)) throw error;
    await finish({});
  }
  return true;
}
