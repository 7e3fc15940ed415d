import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";

/** Runs `record_final_offset` for a master with the replication ID `aa`. The arguments are the lines of its next INFO. */
const SCRIPT = String.raw`
  . assets/lib/shutdown-switchover.sh
  fields=$*
  send_to_self() { printf '%s\r\n' $fields; }
  mkdir -p "$DATA_DIR/held/switchover"
  record_final_offset "$(printf 'master_replid:aa\r\nmaster_repl_offset:1\r\n')"`;

it.each([
  ["is demoted", ["aa.7"], "role:slave master_replid:aa master_repl_offset:7"],
  [
    "has done a partial resync",
    ["aa.5000000000000"],
    "role:slave master_replid:bb master_replid2:aa master_repl_offset:5000000000099 second_repl_offset:5000000000001",
  ],
  ["has done a full resync", [], "role:slave master_replid:bb master_replid2:00 second_repl_offset:-1"],
  ["is still master", [], "role:master master_replid:aa master_repl_offset:7"],
  ["does not reply", [], ""],
])("if the old master %s, the shutdown hook leaves the markers %j", (_, expected, info) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-marker-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  execFileSync("sh", ["-uc", SCRIPT, "sh", info], { env: { ...process.env, DATA_DIR: dir } });
  expect(readdirSync(join(dir, "held/switchover"))).toEqual(expected);
});
