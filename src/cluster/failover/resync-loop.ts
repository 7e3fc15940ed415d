import { formatList } from "../cluster-view.ts";
import type { Snapshot } from "../snapshot.ts";

/** How many full resyncs a wait allows for each replica that needs one. */
export const MAX_FULL_RESYNCS_PER_NODE = 3;

/** Detects full resyncs that keep starting over. Each attempt looks like progress, so a wait would never time out. */
export class ResyncLoopDetector {
  /** The master's counter when the wait began, and the replicas that have been out of sync since. */
  private start: { runId: string | null; fullResyncs: number; replicas: Set<string> } | null = null;

  /** @param isAwaited selects the replicas whose loop should end the wait */
  constructor(private readonly isAwaited: (id: string) => boolean) {}

  /** Records an observation, and describes the loop if there is one. */
  observe({ nodes, master }: Snapshot): string | null {
    const { runId = null, fullResyncs = null } = nodes.find(({ node }) => node === master?.node) ?? {};
    if (fullResyncs === null) return null;
    if (this.start?.runId !== runId) this.start = { runId, fullResyncs, replicas: new Set() };
    for (const { node, link } of nodes)
      if (node !== master?.node && link !== "up") this.start.replicas.add(node);
    const syncing = nodes.filter(
      ({ node, role, link }) => role === "replica" && link !== "up" && this.isAwaited(node),
    );
    const attempts = fullResyncs - this.start.fullResyncs;
    if (syncing.length === 0 || attempts <= MAX_FULL_RESYNCS_PER_NODE * this.start.replicas.size) return null;
    return `the full resync of ${formatList(syncing.map(({ node }) => node))} keeps starting over (${attempts} attempts), usually because the writes during the transfer exceed client-output-buffer-limit`;
  }
}
