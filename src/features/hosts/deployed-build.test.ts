import { expect, it } from "vitest";
import { STATE_FORMAT_VERSION } from "../../state/state-format.ts";
import {
  assertWorkstationReadsState,
  BUILD_FILE,
  BUILD_FILE_CONTENT,
  checkDowngrade,
  FORMAT_VARIABLE,
} from "./deployed-build.ts";

const OWN = "0.2.0+20270102000000.bb";

const toHosts = (...files: (string | undefined)[]) =>
  files.map((file, index) => ({ name: `h${index}`, facts: { contents: { [BUILD_FILE]: file } } }));
const toFile = (build: string, format = STATE_FORMAT_VERSION) => JSON.stringify({ build, format });

it("finds no downgrade from the first release, an earlier build or the same one", () => {
  expect(checkDowngrade(toHosts(undefined, toFile("0.2.0+20270101000000.aa"), toFile(OWN)), OWN)).toBeNull();
});

it("names the downgrade if one host has a later build", () => {
  expect(checkDowngrade(toHosts(BUILD_FILE_CONTENT, toFile("0.2.0+20270103000000.cc")), OWN)).toBe(
    "this downgrades Vedette from 0.2.0+20270103000000.cc to 0.2.0+20270102000000.bb",
  );
});

it("refuses a host with a later state format", () => {
  expect(() => checkDowngrade(toHosts(undefined, toFile("0.3.0", STATE_FORMAT_VERSION + 1)))).toThrow(
    "host h1: a later version of Vedette",
  );
});

it("refuses a workstation that names no format, and accepts this one and a later one", () => {
  expect(() => assertWorkstationReadsState({})).toThrow("refusing a downgrade");
  for (const format of [STATE_FORMAT_VERSION, STATE_FORMAT_VERSION + 1])
    expect(() => assertWorkstationReadsState({ [FORMAT_VARIABLE]: String(format) })).not.toThrow();
});
