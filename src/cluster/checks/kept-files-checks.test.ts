import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";
import { checkKeptFiles } from "./kept-files-checks.ts";

it.runIf(process.platform === "linux")("copies only regular files from a host's server user", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kept-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [planted, stateDir] = [join(dir, "planted"), join(dir, "state's dir")];
  for (const each of [planted, stateDir]) mkdirSync(each);
  writeFileSync(join(planted, "dump.rdb"), "data");
  symlinkSync(stateDir, join(planted, "link"));
  const { topology, snapshot } = buildDefaultCluster();
  const node = topology.redis.nodes[0].id;
  const keptFiles = [{ node, dir: "held/unclean-stop/1", rdbFile: null, lastWriteAt: 0, verdict: "newer" }];
  const [finding] = checkKeptFiles(
    createSnapshotWithTopology({ ...topology, runtime: "hosts", stateDir }, {
      ...snapshot,
      keptFiles,
    } as never),
  );
  const [command = ""] = (finding?.remedy ?? []).flatMap((part) =>
    typeof part !== "string" && part.type === "shell" ? [part.line] : [],
  );
  // The server user can replace the first command's output with any archive.
  const extract = command.slice(command.indexOf("|")).replace("sudo -u vedette ", "");
  execFileSync("sh", ["-c", `tar -c . ${extract}`], { cwd: planted });
  const copy = join(stateDir, "transfers", "files", `kept-${node}`);
  expect(readdirSync(copy)).toEqual(["dump.rdb"]);
  expect(readFileSync(join(copy, "dump.rdb"), "utf8")).toBe("data");
});
