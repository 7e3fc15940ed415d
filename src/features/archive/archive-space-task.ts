import { isDeepStrictEqual } from "node:util";
import { hasElapsed } from "../../base/time-window.ts";
import { isArchiveLate } from "../../cluster/checks/backup-checks.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { ARCHIVE_SPACE_RECORD } from "../../state/state-records.ts";
import { isLowOnSpace } from "../../data/archive/write/held-files.ts";

/** The interval between listings, in ms. Listing runs a command in each container. */
const LIST_INTERVAL_MS = 5_000;

/** Creates the supervisor task that records, while the archive is late, which nodes cannot hold its files much longer. */
export function createArchiveSpaceTask(ctx: Context): SupervisorTask {
  let listedAt = 0;
  return {
    name: "archive-space",
    timeoutMs: 60_000,
    async run(snapshot) {
      if (!hasElapsed(listedAt, LIST_INTERVAL_MS, snapshot.observedAt)) return;
      listedAt = snapshot.observedAt;
      const known = snapshot.archiveLowSpaceNodes ?? [];
      const nodes = isArchiveLate(ctx.topology.backup, snapshot) ? snapshot.nodes : [];
      const flags = await Promise.all(
        nodes.map(
          async ({ node, state }) =>
            state === "up" && isLowOnSpace(ctx, node).catch(() => known.includes(node)),
        ),
      );
      const low = nodes.filter((_, index) => flags[index]).map(({ node }) => node);
      if (!isDeepStrictEqual(low, known)) await ctx.runtime.store.write(ARCHIVE_SPACE_RECORD, low);
    },
  };
}
