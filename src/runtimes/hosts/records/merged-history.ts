import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Topology } from "../../../config/topology.ts";
import type { HistoryReader } from "../../../state/cluster-store.ts";
import { readHistoryFile, type HistoryEvent } from "../../../state/history-file.ts";
import { followHistoryFile } from "../../control-plane/file-store.ts";
import { HISTORY_FILES } from "./history-copies.ts";
import { getPeerDir, listHostDirs } from "./record-files.ts";

const [OWN_HISTORY, INHERITED_HISTORY] = HISTORY_FILES;

/** Reads the events of all hosts from this host's disk, oldest first. */
export function readMergedHistory(topology: Topology): HistoryEvent[] {
  const files = listHostDirs(topology).flatMap((dir) => HISTORY_FILES.map((name) => join(dir, name)));
  return mergeHostEvents(files.flatMap(readHistoryFile), new Set());
}

/**
 * Returns a reader of the events of all hosts.
 * @param fetchChanges updates this host's copies before each read
 */
export function followMergedHistory(topology: Topology, fetchChanges: () => Promise<void>): HistoryReader {
  const dirs = topology.hosts.map(({ name }) =>
    name === topology.localHost ? topology.stateDir : getPeerDir(topology, name),
  );
  const follow = (name: string) => dirs.map((dir) => followHistoryFile(join(dir, name)));
  const [current, inherited] = [follow(OWN_HISTORY), follow(INHERITED_HISTORY)];
  const seenFailovers = new Set<string>();
  const merge = async (events: Promise<HistoryEvent[]>[]) =>
    mergeHostEvents((await Promise.all(events)).flat(), seenFailovers);
  return {
    async tail(count) {
      await fetchChanges();
      const events = await merge([...current, ...inherited].map((reader) => reader.tail(count)));
      return events.slice(Math.max(0, events.length - count));
    },
    async readNew() {
      await fetchChanges();
      // An inherited event is not new: it has only moved.
      return merge(current.map((reader) => reader.readNew()));
    },
  };
}

/**
 * Sorts the events of several hosts by time, drops repeated ones, and keeps one event per failover. After a crash, the
 * supervisors of the old and the new master both record it. The event of the one that requested it has more detail,
 * and is preferred.
 *
 * @param seenFailovers identifies the failovers that earlier calls returned; this call adds to it
 */
export function mergeHostEvents(events: readonly HistoryEvent[], seenFailovers: Set<string>): HistoryEvent[] {
  const isRequested = ({ requestedAt }: HistoryEvent) => Number(requestedAt !== undefined);
  const isFirstReport = ({ kind, by, from, to, epoch, time }: HistoryEvent) => {
    if (kind !== "failover" || by !== "supervisor") return true;
    // A restore resets the epoch, so the same failover can occur again later.
    const minute = Math.floor(time / 60_000);
    const getKey = (offset: number) => `${from} ${to} ${epoch} ${minute + offset}`;
    if ([-1, 0, 1].some((offset) => seenFailovers.has(getKey(offset)))) return false;
    seenFailovers.add(getKey(0));
    return true;
  };
  return events
    .toSorted((a, b) => isRequested(b) - isRequested(a))
    .filter(isFirstReport)
    .toSorted((a, b) => a.time - b.time)
    .filter((event, index, sorted) => !isRepeated(event, index, sorted));
}

/** Several hosts inherit the same events. */
function isRepeated(event: HistoryEvent, index: number, sorted: readonly HistoryEvent[]): boolean {
  for (let before = index - 1; sorted[before]?.time === event.time; before -= 1)
    if (isDeepStrictEqual(sorted[before], event)) return true;
  return false;
}
