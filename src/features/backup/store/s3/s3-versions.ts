import { ListObjectVersionsCommand, type ListObjectVersionsCommandOutput } from "@aws-sdk/client-s3";
import { VedetteError } from "../../../../base/errors.ts";
import { isValidStoreFileName } from "../backup-store.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { isS3UnsupportedError } from "./s3-errors.ts";

/** Limits the time and memory that a listing takes. A page has up to 1,000 entries. */
const MAX_PAGES = 2_000;

/** The newest version of an object whose current version is a delete marker. */
export interface DeleteMarkedS3Version {
  versionId: string;
  bytes: number;
}

type VersionPage = Pick<ListObjectVersionsCommandOutput, "Versions" | "DeleteMarkers">;

/**
 * Returns the hidden objects whose file name starts with `prefix`, keyed by file name. Returns an empty map
 * on a server without versioning.
 */
export function listDeleteMarkedS3Versions(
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
    for (const { Key = "", VersionId, Size = 0 } of Versions) {
      const name = Key.slice(folder.length);
      if (deleted.delete(Key) && VersionId !== undefined && isValidStoreFileName(name))
        hidden.set(name, { versionId: VersionId, bytes: Size });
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
