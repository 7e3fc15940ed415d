import type { SwitchoverRecord } from "../failover/switchover/switchover-record.ts";
import type { MasterChange, MasterChangeWriteLoss } from "./record-divergence.ts";

/**
 * How long after its start a switchover may delay reading the backlog, in ms. The backlog is overwritten
 * during the wait.
 */
const SWITCHOVER_WAIT_MS = 10_000;

/**
 * Decides from the last switchover's record whether a change of master can have lost writes.
 *
 * @param now Unix time in ms
 * @returns `undecided` while a switchover from that master has not recorded its result yet
 */
export function classifyMasterChangeWriteLoss(
  record: SwitchoverRecord | null,
  move: MasterChange,
  now: number,
): MasterChangeWriteLoss {
  if (record?.from !== move.from) return "may-have-lost";
  const { moved, state, startedAt } = record;
  if (!moved) {
    const isRecent = Math.abs(now - startedAt) < SWITCHOVER_WAIT_MS;
    return state === "running" && isRecent ? "undecided" : "may-have-lost";
  }
  const isSameMove = moved.epoch === move.epoch && moved.promoted === move.to;
  return isSameMove && moved.lost === 0 && move.offset >= moved.offset ? "lossless" : "may-have-lost";
}
