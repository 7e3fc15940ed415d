import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { runVedetteInProcess } from "../../test/support/cli.ts";
import { loadTopology } from "../config/load-topology.ts";
import { writeStateDirMarker } from "../state/state-marker.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { COMMANDS } from "./commands.ts";

let root: string;
let app: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "vedette-missing-")));
  app = join(root, "app", "src");
  mkdirSync(app, { recursive: true });
  // The real handlers would connect to the default ports.
  for (const spec of COMMANDS) vi.spyOn(spec, "load").mockResolvedValue(async ({ io }) => (io.out("ran"), 0));
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(root, { recursive: true });
});

const run = (line: string) => runVedetteInProcess(app, ...line.split(" "));
const RAN = { code: 0, out: expect.stringContaining("ran") };

it.each(["status", "status --watch", "health", "sentinel-status"])(
  "reports no health for `%s` without a file or a default cluster",
  async (line) => {
    expect(await run(line)).toEqual({
      code: 1,
      out: "",
      err: expect.stringMatching(/has no vedette.yaml.*\n.*`vedette up`/),
    });
    expect(readdirSync(app)).toEqual([]);
  },
);

it.each(["vedette.yaml", "vedette.yml"])(
  "names a %s in a parent directory, and does not use it",
  async (name) => {
    writeFileSync(join(root, name), "not: [valid");
    for (const line of ["status", "backup list", "up"])
      expect((await run(line)).err, line).toContain(`-f ${join(root, name)}`);
  },
);

it.each(["status --json", "health --wait 1m", "status --runtime docker", "doctor", "down"])(
  "only warns about the missing file in `%s`",
  async (line) => {
    expect(await run(line)).toEqual({
      ...RAN,
      err: expect.stringMatching(/^warning: .*has no vedette.yaml/),
    });
  },
);

it("says only in `up` that an existing default cluster has no file", async () => {
  expect(await run("up")).toEqual({ ...RAN, err: expect.stringContaining("uses the built-in defaults") });
  const { topology } = loadTopology(null, app);
  writeStateDirMarker(topology, getStatePaths(topology));
  expect(await run("up")).toEqual({ ...RAN, err: expect.stringContaining("uses the built-in defaults") });
  expect(await run("status")).toEqual({ ...RAN, err: "" });
});

it("says nothing if the command has a file or needs none", async () => {
  writeFileSync(join(root, "vedette.yaml"), "name: shop");
  for (const line of [
    `status -f ${root}/vedette.yaml`,
    "backup list --store s3://backups",
    "init",
    "version",
  ])
    expect(await run(line), line).toEqual({ ...RAN, err: "" });
});
