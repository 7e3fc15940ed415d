import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { DOCTOR_CODES } from "../src/cluster/doctor/diagnosis.ts";
import { FINDING_CODES } from "../src/cluster/finding.ts";

/** Findings that no test makes on a real cluster, with the reason. What they say is in findings.test.ts of the cluster. */
const NOT_MADE: Record<string, string> = {
  NO_MASTER: "three Sentinels with three opinions: safe start would have to be kept from helping",
  FAILOVER_IN_PROGRESS: "over within a second",
  NODE_WAITING: "safe-start.test.ts has the state in all its cases",
  REPLICA_SYNCING: "over within a second with so little data; SYNC_LOOP stays",
  AOF_FAILING: "the drill disk-full has it; Redis ends where appendfsync is always",
  VERSION_MIX: "there is one version here",
  SENTINEL_SEES_DOWN: "a way that only a Sentinel lacks needs a network of its own",
  FOREIGN_SENTINEL: "to have it forgotten takes half a minute for each Sentinel",
  SENTINELS_TOGETHER: "it takes several machines",
  NODES_TOGETHER: "it takes several machines",
  PRUNE_FAILED:
    "a store that refuses to delete: steward-schedule.test.ts and delete-backups.test.ts have both halves",
  DRILL_FAILED: "a drill by schedule that fails: scheduled-backup.test.ts has the same note of a backup",
};

it("every finding is made on a real cluster, seen, and gone after its advice, or it says here why not", () => {
  const dirs = ["live", "docker"].map((dir) => new URL(`${dir}/`, import.meta.url));
  const text = dirs
    .flatMap((dir) => readdirSync(dir).map((name) => readFileSync(new URL(name, dir), "utf8")))
    .join("\n");
  const unmade = [...FINDING_CODES, ...DOCTOR_CODES].filter(
    (code) => !new RegExp(`\\b${code}\\b`).test(text),
  );
  expect(unmade.toSorted()).toEqual(Object.keys(NOT_MADE).toSorted());
});
