import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  UploadPartCommand,
  type CompletedPart,
} from "@aws-sdk/client-s3";
import { PassThrough, pipeline, type Readable } from "node:stream";
import { getContentMd5Param, type S3Bucket } from "./bucket.ts";
import { isS3ConflictError, isS3UnsupportedError } from "./failures.ts";

// Not the Upload of @aws-sdk/lib-storage: when it is aborted it returns at once, lets the parts on their way go on, and
// cleans up behind our back, or never while its stream is silent. Whoever then exits leaves parts that cost money.

/** An upload that is not complete: nobody sees it but who lists uploads. */
export interface MultipartUpload {
  Bucket: string;
  Key: string;
  UploadId: string | undefined;
}

/**
 * Stores `content` under a name in parts of `partBytes`; false when somebody else has stored under it meanwhile. When
 * it fails, nothing is left, and `content` is destroyed if it was read from; what `content` or `signal` fail with is passed on as it is.
 */
export async function uploadMultipart(
  bucket: S3Bucket,
  name: string,
  content: Readable,
  { signal, partBytes }: { signal: AbortSignal; partBytes: number },
): Promise<boolean> {
  // A stream that fails while nobody reads it yet would end the process; whoever reads it later is told all the same.
  content.on("error", () => {});
  const target = await startMultipartUpload(bucket, name);
  // `content` may never be done with being destroyed (a generator that waits, say); a stream of ours is at once.
  const source = new PassThrough();
  pipeline(content, source, () => {});
  const stop = () => source.destroy(new Error("aborted"));
  signal.addEventListener("abort", stop);
  try {
    signal.throwIfAborted();
    const parts = await sendAllParts(bucket, target, source, { signal, partBytes });
    signal.throwIfAborted();
    const stored = await completeUpload(bucket, target, parts);
    if (!stored) await abortMultipartUpload(bucket, target);
    return stored;
  } catch (error) {
    // The first error is worth more than the news that the bucket is gone for this too.
    await abortMultipartUpload(bucket, target).catch(() => {});
    signal.throwIfAborted();
    throw error;
  } finally {
    source.destroy();
    signal.removeEventListener("abort", stop);
  }
}

/** Never aborted: nobody would know the id of what has begun. */
export async function startMultipartUpload(bucket: S3Bucket, name: string): Promise<MultipartUpload> {
  const object = bucket.getObjectParams(name);
  const { UploadId } = await bucket.sendWithTimeout(`beginning to store ${name}`, (client, options) =>
    client.send(new CreateMultipartUploadCommand(object), options),
  );
  return { ...object, UploadId };
}

/** Fine when it is gone already. */
export async function abortMultipartUpload(bucket: S3Bucket, target: MultipartUpload): Promise<void> {
  const isGone = (error: unknown) => error instanceof Error && error.name === "NoSuchUpload";
  await bucket.sendOrNull(`deleting what is stored of ${target.Key}`, isGone, (client, options) =>
    client.send(new AbortMultipartUploadCommand(target), options),
  );
}

/** One part is on its way while the next one fills. */
async function sendAllParts(
  bucket: S3Bucket,
  target: MultipartUpload,
  content: Readable,
  { signal, partBytes }: { signal: AbortSignal; partBytes: number },
): Promise<CompletedPart[]> {
  const partController = new AbortController();
  const abortSignal = AbortSignal.any([signal, partController.signal]);
  const completedParts: CompletedPart[] = [];
  let sending = Promise.resolve();
  try {
    for await (const body of splitIntoParts(content, partBytes)) {
      await sending;
      sending = sendPart(bucket, target, body, completedParts, abortSignal);
      sending.catch((error: Error) => content.destroy(error));
    }
    await sending;
    return completedParts;
  } finally {
    // A part that arrives after its upload was aborted would stay.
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
  const { ETag } = await bucket.send(`storing part ${PartNumber} of ${target.Key}`, (client) =>
    client.send(new UploadPartCommand({ ...target, PartNumber, Body, ...getContentMd5Param(Body) }), {
      abortSignal,
    }),
  );
  completedParts.push({ PartNumber, ETag });
}

/** Two buffers in turn: what was given is overwritten when the one after the next is asked for. */
async function* splitIntoParts(content: Readable, partBytes: number): AsyncGenerator<Buffer> {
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
): Promise<boolean> {
  const finish = (condition: { IfNoneMatch?: string }) =>
    bucket.send(`completing ${target.Key}`, async (client) => {
      const input = { ...target, ...condition, MultipartUpload: { Parts } };
      await client.send(new CompleteMultipartUploadCommand(input));
    });
  try {
    await finish({ IfNoneMatch: "*" });
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    if (isS3ConflictError(cause)) return false;
    if (!isS3UnsupportedError(cause)) throw error;
    await finish({});
  }
  return true;
}
