import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";

/** Runs `has_successor_all_writes` for a master with the replication ID `aa`. The arguments are its own INFO and its successor's. */
const SCRIPT = String.raw`
  . assets/lib/shutdown-switchover.sh
  nl='
'
  own=$1 promoted=$2 successor='10.0.0.2 6379' REDIS_NODES=$3
  send_to_self() { printf '%s\r\n' $own; }
  query_server() { cat >/dev/null; printf '%s\r\n' $promoted; }
  has_successor_all_writes "$(printf 'master_replid:aa\r\nmaster_repl_offset:1\r\n')"`;

const DEMOTED = "role:slave master_replid:aa master_repl_offset:5000000000000";
const promote = (firstOffset: number) =>
  `role:master master_replid:bb master_replid2:aa master_repl_offset:5000000000099 second_repl_offset:${firstOffset}`;
const PROMOTED = promote(5_000_000_000_001);

function isLossless(own: string, promoted: string, nodes = "redis-1 10.0.0.2 6379"): boolean {
  const { status, stderr } = spawnSync("sh", ["-uc", SCRIPT, "sh", own, promoted, nodes], {
    encoding: "utf8",
  });
  expect(stderr).toBe("");
  return status === 0;
}

it.each([
  ["the old master is demoted", true, DEMOTED, PROMOTED],
  ["it has done a partial resync", true, PROMOTED.replace("role:master", "role:slave"), PROMOTED],
  ["it has done a full resync", false, "role:slave master_replid:bb master_replid2:00", PROMOTED],
  ["it is still master", false, DEMOTED.replace("slave", "master"), PROMOTED],
  ["it does not reply", false, "", PROMOTED],
  ["the successor was one byte behind", false, DEMOTED, promote(5_000_000_000_000)],
  ["the successor continues another history", false, DEMOTED, PROMOTED.replace(":aa", ":cc")],
  ["the successor does not reply", false, DEMOTED, ""],
])("if %s, the shutdown hook reports a lossless switchover: %s", (_, expected, own, promoted) => {
  expect(isLossless(own, promoted)).toBe(expected);
});

it("does not query a successor outside the cluster", () => {
  expect(isLossless(DEMOTED, PROMOTED, "redis-1 10.0.0.3 6379")).toBe(false);
});
