import { isDeepStrictEqual } from "node:util";
import { isWritableMaster } from "../../../cluster/cluster-view.ts";
import type { KeptFiles } from "../../../cluster/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { KEPT_FILES_RECORD } from "../../../state/state-records.ts";
import type { HistoryOrigin } from "./history-origins.ts";
import { decideAboutKeptSet } from "./kept-files-decision.ts";
import { listStoredSets, readHistoryOrigins, readKeptSet } from "./kept-files-reader.ts";

/** How long after a start or a failover a lack of evidence is not reported (ms). A node records a new history within 3 s. */
const REPORT_DELAY_MS = 10_000;
/** How long after a start or a failover a reported set is compared again (ms). Later checks only see whether it still exists. */
const COMPARISON_PERIOD_MS = 120_000;
/**
 * How often sets are checked again, so that a finding ends once an operator has deleted them (ms). Files that are not known
 * to be newer may stay for long, and a check starts several processes in each container.
 */
const RECHECK_INTERVAL_MS = { unreported: 2_000, newer: 5_000, other: 30_000 };

/**
 * A supervisor task that decides about the files that nodes keep after an unclean stop. It deletes them if the nodes' disks
 * show that the master's data contains them, and otherwise records them for `checkKeptFiles`. The record can only prevent
 * a deletion, so it may be missing or outdated.
 */
export class KeptFilesMonitor implements SupervisorTask {
  readonly name = "kept-files";
  readonly timeoutMs = 60_000;
  /** The server processes and the master's history, and when they last changed. Only that creates sets or evidence. */
  private servers = { key: "", changedAt: 0 };
  private checked = { key: "", at: 0, hasUnreportedSet: false };

  constructor(private readonly runtime: Pick<Runtime, "store" | "data">) {}

  async run({ nodes, master, operation, observedAt, keptFiles, restore }: Snapshot): Promise<void> {
    const { data, store } = this.runtime;
    const running = nodes.filter(({ state }) => state === "up");
    const masterId = running.find((each) => each.node === master?.node && isWritableMaster(each))?.replId;
    if (masterId == null || operation !== null) return;
    const key = [masterId, ...running.map(({ runId }) => runId)].join();
    if (key !== this.servers.key) this.servers = { key, changedAt: observedAt };
    const recorded = keptFiles ?? [];
    if (key === this.checked.key && !this.isRecheckDue(recorded, observedAt)) return;

    const ids = running.map(({ node }) => node);
    const unchangedMs = Math.abs(observedAt - this.servers.changedAt);
    const remaining = recorded.filter(({ node }) => !ids.includes(node));
    let origins: Map<string, HistoryOrigin> | undefined;
    let hasUnreportedSet = false;
    for (const node of ids)
      for (const set of await listStoredSets(data, node)) {
        const earlier = recorded.find((each) => isSameSet(each, set.location));
        // `newer` is final, because the description that it rests on can be replaced or lost with its node.
        if (earlier !== undefined && (earlier.verdict === "newer" || unchangedMs > COMPARISON_PERIOD_MS)) {
          remaining.push({ ...earlier, isSetAside: false });
          continue;
        }
        origins ??= await readHistoryOrigins(data, ids);
        const decision = decideAboutKeptSet(await readKeptSet(data, set), masterId, origins);
        if (decision === "delete") await data.unpinFiles(node, "unclean-stop", [set.name]);
        else if (decision.verdict === "unknown" && earlier === undefined && unchangedMs < REPORT_DELAY_MS)
          hasUnreportedSet = true;
        else remaining.push({ ...set.location, ...decision, isSetAside: false });
      }
    const missing = recorded.filter((each) => !remaining.some((other) => isSameSet(each, other)));
    if (restore) remaining.push(...missing.map((each) => ({ ...each, isSetAside: true })));
    if (!isDeepStrictEqual(remaining, recorded))
      await store.write(KEPT_FILES_RECORD, remaining.length === 0 ? null : remaining);
    this.checked = { key, at: observedAt, hasUnreportedSet };
  }

  private isRecheckDue(recorded: readonly KeptFiles[], now: number): boolean {
    const elapsedMs = Math.abs(now - this.checked.at);
    if (this.checked.hasUnreportedSet) return elapsedMs >= RECHECK_INTERVAL_MS.unreported;
    const hasNewerSet = recorded.some(({ verdict }) => verdict === "newer");
    return recorded.length > 0 && elapsedMs >= RECHECK_INTERVAL_MS[hasNewerSet ? "newer" : "other"];
  }
}

function isSameSet(a: KeptFiles, b: Pick<KeptFiles, "node" | "dir" | "lastWriteAt">): boolean {
  return a.node === b.node && a.dir === b.dir && a.lastWriteAt === b.lastWriteAt;
}
