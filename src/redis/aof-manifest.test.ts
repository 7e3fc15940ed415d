import { expect, it } from "vitest";
import { formatAofManifest, parseAofManifest, parseAofManifestLines } from "./aof-manifest.ts";

it("parses the manifest that it has formatted, also with a space in a name", () => {
  const files = { base: "my data.1.base.rdb", increments: ["first.aof", "my data.1.incr.aof"] };
  expect(parseAofManifest(formatAofManifest(files))).toEqual(files);
});

it("parses the complete lines of a truncated manifest, but not the whole", () => {
  const head = "file a.7.base.rdb seq 7 type b\nfile a.9.incr.aof seq 9 ty";
  expect(parseAofManifestLines(head)).toEqual([{ name: "a.7.base.rdb", sequence: 7, type: "b" }, null]);
  expect(parseAofManifest(head)).toBeNull();
});
