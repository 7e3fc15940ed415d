import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { collectDeleteMarkedS3Versions } from "./s3-store.ts";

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
  expect(await collectDeleteMarkedS3Versions(Readable.from(pages), "redis/")).toEqual(
    new Map([["removed", { versionId: "2", bytes: 7 }]]),
  );
});
