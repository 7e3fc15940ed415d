/**
 * The location of an S3 bucket for backups. Credentials are not included: the S3 client discovers them
 * itself.
 */
export interface S3Settings {
  bucket: string;
  /** The key prefix, without leading or trailing slashes; empty for the root of the bucket. */
  prefix: string;
  /** The HTTP(S) URL of an S3-compatible server; null to use the environment's endpoint, or AWS. */
  endpoint: string | null;
  /** The region; null to use the one from the environment or the AWS profile. */
  region: string | null;
  /**
   * Whether to use `endpoint/bucket/…` instead of `bucket.endpoint/…`. Most S3-compatible servers require it.
   */
  pathStyle: boolean;
}

/** Formats a bucket and prefix as an `s3://` URL, for display and for `--store`. */
export function formatS3Url({ bucket, prefix }: Pick<S3Settings, "bucket" | "prefix">): string {
  return `s3://${bucket}${prefix === "" ? "" : `/${prefix}`}`;
}

// Matches the bucket names that S3 allows. Leading, trailing or consecutive dots would not form a valid host
// name.
const BUCKET_NAME = /^(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;

/** Parses `s3://bucket` or `s3://bucket/some/folder`. Returns null for any other text. */
export function parseS3Url(url: string): Pick<S3Settings, "bucket" | "prefix"> | null {
  const [, bucket, path] = /^s3:\/\/([^/]*)(?:\/(.*))?$/.exec(url) ?? [];
  if (bucket === undefined || !BUCKET_NAME.test(bucket)) return null;
  const prefix = (path ?? "").replace(/\/$/, "");
  const folders = prefix === "" ? [] : prefix.split("/");
  // Reject empty, `.` and `..` path segments, because servers and proxies interpret them differently.
  if (folders.some((folder) => ["", ".", ".."].includes(folder))) return null;
  return { bucket, prefix };
}
