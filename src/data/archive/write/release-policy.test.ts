import { expect, it } from "vitest";
import { selectReleasableFiles } from "./release-policy.ts";

/** The incremental files are numbered ten higher than the bases. Base N got its label at N minutes. */
function createFiles(bases: number[], labels = bases) {
  const names = bases.flatMap((number) => [`a.${number}.base.rdb`, `a.${number + 10}.incr.aof`]);
  return [
    ...[...names, "a.manifest", "low-on-space"].map((name) => ({ name, bytes: 1, modifiedAtMs: 0 })),
    ...labels.map((number) => ({
      name: `${number}-${number + 10}.info`,
      bytes: 1,
      modifiedAtMs: number * 60_000,
    })),
  ];
}

const release = (files: ReturnType<typeof createFiles>, seconds: number, neededFiles: string[] = []) =>
  selectReleasableFiles(files, { archivedUntil: seconds * 1000, neededFiles }).toSorted();

it("keeps the newest base that overlaps the archive, and all later files", () => {
  const files = createFiles([1, 2, 3]);
  expect(release(files, 0)).toEqual([]);
  expect(release(files, 124)).toEqual([]);
  expect(release(files, 125)).toEqual(["1-11.info", "a.1.base.rdb", "a.11.incr.aof"]);
  expect(release(files, 999)).toHaveLength(6);
});

it("keeps the files that a chain still needs", () => {
  expect(release(createFiles([1, 2, 3]), 999, ["a.11.incr.aof", "a.2.base.rdb"])).toEqual([
    "1-11.info",
    "a.1.base.rdb",
  ]);
});

it("keeps only the newest files if no base has a label", () => {
  expect(release(createFiles([9, 10], []), 0)).toEqual(["a.19.incr.aof", "a.9.base.rdb"]);
});

it("does not keep files for a base that the node has released", () => {
  const files = createFiles([1, 2]).filter(({ name }) => name !== "a.1.base.rdb");
  expect(release(files, 70)).toEqual(["1-11.info", "a.11.incr.aof"]);
});
