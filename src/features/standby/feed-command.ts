import { DAY_MS } from "../../base/units.ts";
import { requireNode } from "../../engine/context.ts";
import { withPrivateTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";
import { openContext, withRunningAddresses } from "../../terminal/open-context.ts";
import { withArchiveLock } from "../../data/archive/write/archive-run.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import type { FeedSource } from "./feed-session.ts";
import { Feeder } from "./feeder.ts";
import { openSourceStore, SourceArchive } from "./source-archive.ts";

/**
 * Implements the hidden command `feed-standby NODE`, which the supervisor runs. Each line of its output is for the
 * supervisor's log. It ends with standard input, and after a day, so that its successor reads renewed certificates.
 */
export async function runFeedCommand({ io, options, args: [id = ""] }: Invocation): Promise<number> {
  const orphaned = new AbortController();
  process.stdin.once("end", () => orphaned.abort()).resume();
  const signal = AbortSignal.any([createStopAbortSignal(), orphaned.signal, AbortSignal.timeout(DAY_MS)]);
  const ctx = { ...(await withRunningAddresses(openContext(io, options))), report: io.out.bind(io) };
  const node = requireNode(ctx.topology, id);
  try {
    // A standby archives nothing, so the feeder takes the archiver's lock and its directory.
    await withArchiveLock(ctx, signal, async () => {
      const record = await ctx.runtime.store.read(STANDBY_RECORD);
      if (record?.phase !== "following" || node.kind !== "redis") return;
      const store = await openSourceStore(ctx);
      const archive = new SourceArchive(store, record.source, signal);
      // Each transfer reads the keys again, so that a corrected identity file takes effect.
      const getSource = (dir: string): FeedSource => ({
        store,
        dir,
        action: `following ${record.source}`,
        identities: readAgeIdentities(ctx.topology),
      });
      await withPrivateTempDir(ctx.topology, "archive", (dir) =>
        new Feeder(ctx, node, archive, () => getSource(dir)).run(signal),
      );
    });
  } finally {
    process.stdin.destroy();
  }
  return 0;
}
