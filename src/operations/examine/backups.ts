import type { BackupsExamined, BackupSeen } from "../../cluster/doctor/examination.ts";
import { explain } from "../../errors.ts";
import { catalogOf, isAhead } from "../backup/kept/catalog.ts";
import { ownerOf } from "../backup/kept/owner.ts";
import { isGood, type BackupManifest } from "../backup/manifest.ts";
import { periodOf } from "../backup/scheduled.ts";
import { openStore } from "../backup/store/open-store.ts";
import type { Context } from "../context.ts";

/** The newest backup and the newest good one, wherever the topology keeps them. */
export async function examineBackups(ctx: Context): Promise<BackupsExamined> {
  const { topology, clock } = ctx;
  try {
    const store = await openStore(topology, null, topology.baseDir);
    const owner = await ownerOf(ctx);
    const { backups: all } = await catalogOf(store, owner);
    const backups = all.filter((each) => !isAhead(owner, each));
    const good = backups.find((each) => isGood(each));
    return {
      newest: seen(backups[0]),
      newestGood: seen(good),
      ahead: all.slice(backups.length).map(({ id, time }) => ({ id, time: Date.parse(time) })),
      expectedEveryMs: periodOf(topology.backup.schedule, topology.backup.timeZone, clock.now()),
    };
  } catch (error) {
    return { failed: explain(error) };
  }
}

function seen(manifest: BackupManifest | undefined): BackupSeen | null {
  if (manifest === undefined) return null;
  return { time: Date.parse(manifest.time), bytes: manifest.bytes, good: isGood(manifest) };
}
