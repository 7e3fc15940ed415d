import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { systemClock } from "../../../base/clock.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { S3Store } from "./s3-store.ts";
import { selectNewestVersions } from "./s3-versions.ts";

const createEntry = (name: string, VersionId: string, IsLatest = false) => ({
  Key: `redis/${name}`,
  VersionId,
  IsLatest,
  Size: 7,
});

it("finds the newest version behind a current delete marker, even across pages", async () => {
  const pages = [
    {
      Versions: [createEntry("recreated", "3", true), createEntry("recreated", "1")],
      DeleteMarkers: [
        createEntry("expired", "2", true),
        createEntry("recreated", "2"),
        createEntry("removed", "4", true),
      ],
    },
    {
      Versions: [
        createEntry("removed", "2"),
        createEntry("removed", "1"),
        createEntry("sub/other", "1"),
        createEntry("visible", "1", true),
      ],
      DeleteMarkers: [createEntry("removed", "3"), createEntry("sub/other", "2", true)],
    },
  ];
  expect(await Readable.from(selectNewestVersions(Readable.from(pages), "redis/")).toArray()).toEqual([
    { name: "recreated", versionId: "3", bytes: 7 },
    { name: "removed", versionId: "2", bytes: 7, isHidden: true },
    { name: "visible", versionId: "1", bytes: 7 },
  ]);
});

it("aborts only its folder's old uploads if the service lists none for a prefix, as MinIO does", async () => {
  const Uploads = ["redis/old", "redis/sub/old", "other/old"].map((Key) => ({
    Key,
    UploadId: "old",
    Initiated: new Date(0),
  }));
  const aborted: unknown[] = [];
  const client = {
    async send({ input }: { input: Record<string, unknown> }) {
      if (input["UploadId"] === "old") aborted.push(input["Key"]);
      return { UploadId: "probe", Uploads: "Prefix" in input ? [] : Uploads };
    },
  };
  const send = (...args: unknown[]) =>
    (args.findLast((arg) => typeof arg === "function") as (to: object) => unknown)(client);
  const bucket = {
    prefix: "redis/",
    sendWithTimeout: send,
    sendOrNull: send,
    getObjectParams: () => ({}),
  } as unknown as S3Bucket;
  await new S3Store(bucket, 1, systemClock).prepare();
  expect(aborted).toEqual(["redis/old"]);
});
