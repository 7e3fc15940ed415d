import { matchesGlob } from "node:path";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { readRepoFile, repoFiles } from "./repo-files.ts";
import { SEPARATE_SUITES, TEST_AREAS } from "./test-areas.ts";
import { TEST_START_ORDER } from "./test-order.ts";

const listMatches = (glob: string) => repoFiles.filter((path) => matchesGlob(path, glob));

it("runs every test file in exactly one area or separate suite", () => {
  const inAreas = Object.values(TEST_AREAS)
    .filter(({ server, setupFile }) => server === undefined && setupFile === undefined)
    .flatMap(({ include, exclude = [] }) => {
      const excluded = exclude.flatMap(listMatches);
      return include.flatMap(listMatches).filter((path) => !excluded.includes(path));
    });
  const selected = [...inAreas, ...Object.values(SEPARATE_SUITES).flatMap(listMatches)];
  expect(selected.toSorted()).toEqual(repoFiles.filter((path) => path.endsWith(".test.ts")).toSorted());
});

it("finds a file for every pattern of an area and every entry of the start order", () => {
  const globs = [...Object.values(TEST_AREAS).flatMap(({ include }) => include), ...TEST_START_ORDER];
  expect(globs.filter((glob) => listMatches(glob).length === 0)).toEqual([]);
});

it("runs every area in the CI workflow", () => {
  const { jobs } = parse(readRepoFile(".github/workflows/ci.yml")) as {
    jobs: { gate: { with: { command: string } }; area: { strategy: { matrix: { area: string[] } } } };
  };
  expect(jobs.gate.with.command).toBe(".ci/run");
  expect(["gate", ...jobs.area.strategy.matrix.area]).toEqual(Object.keys(TEST_AREAS));
});
