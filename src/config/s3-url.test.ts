import { describe, expect, test } from "vitest";
import { parseS3Url } from "./s3-url.ts";

describe("parseS3Url", () => {
  test.each([
    ["s3://backups", "backups", ""],
    ["s3://backups/", "backups", ""],
    ["s3://backups/redis", "backups", "redis"],
    ["s3://backups/redis/shop/", "backups", "redis/shop"],
    ["s3://my.bucket-1/a b/ü", "my.bucket-1", "a b/ü"],
  ])("parses %s", (url, bucket, prefix) => {
    expect(parseS3Url(url)).toEqual({ bucket, prefix });
  });

  test.each([
    "",
    "backups",
    "/var/backups",
    "s3:/backups",
    "S3://backups",
    "https://s3.example/backups",
    "s3://",
    "s3:///redis",
    "s3://ab",
    "s3://Backups",
    "s3://back_ups",
    "s3://-backups",
    "s3://back..ups",
    `s3://${"b".repeat(64)}`,
    "s3://backups//redis",
    "s3://backups/redis//",
    "s3://backups/../redis",
    "s3://backups/./redis",
    "s3://backups\n/redis",
    "s3://user:secret@backups/redis",
  ])("rejects %j", (url) => {
    expect(parseS3Url(url)).toBeNull();
  });
});
