/** A bucket for backups, and how to reach it. Credentials are not in here: the S3 client finds them by itself. */
export interface S3Settings {
  bucket: string;
  /** The folder inside the bucket, without slashes at its ends; "" for the bucket itself. */
  prefix: string;
  /** An http(s) URL of a server other than Amazon's; null for what the environment says, or Amazon. */
  endpoint: string | null;
  /** Null for what the environment or the profile says. */
  region: string | null;
  /** `endpoint/bucket/…` instead of `bucket.endpoint/…`: most servers other than Amazon's need it. */
  pathStyle: boolean;
}

/** For people, and for `--to`. */
export function formatS3Url({ bucket, prefix }: Pick<S3Settings, "bucket" | "prefix">): string {
  return `s3://${bucket}${prefix === "" ? "" : `/${prefix}`}`;
}

// The bucket names that S3 itself allows; a dot at an end or two in a row would be no host name.
const BUCKET_NAME = /^(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;

/** `s3://bucket` or `s3://bucket/some/folder`; null for anything else. */
export function parseS3Url(url: string): Pick<S3Settings, "bucket" | "prefix"> | null {
  const [, bucket, path] = /^s3:\/\/([^/]*)(?:\/(.*))?$/.exec(url) ?? [];
  if (bucket === undefined || !BUCKET_NAME.test(bucket)) return null;
  const prefix = (path ?? "").replace(/\/$/, "");
  const folders = prefix === "" ? [] : prefix.split("/");
  // Servers and proxies disagree about what an empty folder, `.` and `..` are.
  if (folders.some((folder) => ["", ".", ".."].includes(folder))) return null;
  return { bucket, prefix };
}
