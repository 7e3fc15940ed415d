import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import { listUnknownLosses } from "./unknown-losses.ts";
import { createFailoverEntry, type FailoverEntry } from "../state/failover-entries.ts";

const { snapshot } = buildDefaultCluster();
const STOPPED = { supervisor: { ...snapshot.supervisor, running: false } };
const RUNNING = { supervisor: { ...snapshot.supervisor, running: true } };
const SWITCHOVER = {} as NonNullable<Snapshot["operation"]>;
const LOSSLESS = { kind: "switchover", epoch: 1, lossless: true } as HistoryEvent;

it.each<[number, string, Partial<Snapshot>, Partial<FailoverEntry> | null, HistoryEvent[]]>([
  [1, "no supervisor is running to log the epoch", STOPPED, null, []],
  [1, "the supervisor started after the failover", RUNNING, { isUnobserved: true }, []],
  [1, "the check found no proof", RUNNING, { state: "open" }, []],
  [0, "the supervisor has yet to log the epoch", RUNNING, null, []],
  [0, "the supervisor has yet to check an observed failover", RUNNING, {}, []],
  [0, "a switchover is running without a supervisor", { ...STOPPED, operation: SWITCHOVER }, null, []],
  [0, "a switchover has verified the epoch", STOPPED, null, [LOSSLESS]],
  [0, "the operator has closed the entry", STOPPED, { state: "closed", isUnobserved: true }, []],
])("lists %i unknown losses if %s", async (count, _, state, fields, history) => {
  const log = fields === null ? [] : [createFailoverEntry("epoch-1", 0, { epoch: 1, ...fields })];
  const store = { readHistory: async () => history };
  expect(await listUnknownLosses(store, log, { ...snapshot, epoch: 1, ...state })).toHaveLength(count);
});
