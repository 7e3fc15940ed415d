import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { collectHiddenVersions } from "./versions.ts";

const entry = (name: string, VersionId: string, IsLatest = false) => ({
  Key: `redis/${name}`,
  VersionId,
  IsLatest,
  Size: 7,
});

it("finds the newest version behind a current delete marker, also on the next page", async () => {
  const pages = [
    {
      Versions: [entry("recreated", "3", true), entry("recreated", "1")],
      DeleteMarkers: [entry("expired", "2", true), entry("recreated", "2"), entry("removed", "4", true)],
    },
    {
      Versions: [
        entry("removed", "2"),
        entry("removed", "1"),
        entry("sub/other", "1"),
        entry("visible", "1", true),
      ],
      DeleteMarkers: [entry("removed", "3"), entry("sub/other", "2", true)],
    },
  ];
  expect(await collectHiddenVersions(Readable.from(pages), "redis/")).toEqual(
    new Map([["removed", { versionId: "2", bytes: 7 }]]),
  );
});
