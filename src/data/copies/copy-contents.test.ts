import { expect, it } from "vitest";
import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import { assessCopyContents } from "./copy-contents.ts";

const LABEL: SafetyCopyLabel = {
  replId: null,
  offset: 0,
  keys: 0,
  role: "replica",
  end: "exited",
  isAhead: false,
  aheadBytes: 0,
  missingKeys: 0,
};
const [BASE, FIRST, SECOND] = ["a.aof.2.base.rdb", "a.aof.9.incr.aof", "a.aof.10.incr.aof"] as const;
const MANIFEST = `file a.aof.1.base.rdb seq 1 type h\nfile ${BASE} seq 2 type b\nfile ${FIRST} seq 9 type i\nfile ${SECOND} seq 10 type i\n`;

function assess(
  names: string[],
  manifest: string | null,
  label: SafetyCopyLabel | null = LABEL,
  format: "aof" | "rdb" = "aof",
) {
  const files = names.map((name) => ({ name, bytes: 1, modifiedAtMs: 0 }));
  const { base, increments, damage, gaps } = assessCopyContents({ format, label, files }, manifest);
  return { loaded: [base ?? [], increments].flat().map(({ name }) => name), damage, gaps };
}

it("loads the files that the manifest lists, and ignores history files", () => {
  expect(assess([SECOND, FIRST, BASE, "a.aof.1.base.rdb", "a.aof.manifest"], MANIFEST)).toEqual({
    loaded: [BASE, FIRST, SECOND],
    damage: [],
    gaps: [],
  });
});

it("loads no file after a missing one", () => {
  expect(assess([BASE, SECOND], MANIFEST)).toMatchObject({ loaded: [BASE], damage: [`${FIRST} is missing`] });
  expect(assess([FIRST, SECOND], MANIFEST)).toMatchObject({ loaded: [], damage: [`${BASE} is missing`] });
});

it.each([null, "", "nonsense"])(
  "reports the manifest %j as damage, and orders the files by their names",
  (manifest) => {
    expect(assess([SECOND, FIRST, BASE], manifest)).toMatchObject({
      loaded: [BASE, FIRST, SECOND],
      damage: ["its AOF manifest is missing or invalid"],
    });
    expect(assess([BASE, "a.aof.1.base.rdb", FIRST], manifest).loaded).toEqual([]);
  },
);

it("reports a missing label or RDB file as damage", () => {
  expect(assess(["dump.rdb"], null, null, "rdb")).toMatchObject({
    loaded: ["dump.rdb"],
    damage: ["its label cannot be read"],
  });
  expect(assess([], null, LABEL, "rdb")).toMatchObject({ loaded: [], damage: ["it has no data file"] });
});

it.each([
  ["a temporary file", ["temp-a.aof.incr"], LABEL],
  ["an unlisted file", ["a.aof.11.incr.aof"], LABEL],
  ["a power cut", [], { ...LABEL, end: "power-cut" as const }],
  ["outdated files", [], { ...LABEL, end: "outdated" as const }],
])("reports a copy with %s as incomplete", (_, names, label) => {
  expect(assess([BASE, FIRST, SECOND, ...names], MANIFEST, label)).toEqual({
    loaded: [BASE, FIRST, SECOND],
    damage: [],
    gaps: [expect.any(String)],
  });
});
