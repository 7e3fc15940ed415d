import { VedetteError } from "../../base/errors.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { listAllNodes, type NodeId } from "../../config/topology.ts";
import { createBackup } from "../backup/create-backup.ts";
import { loadBackupOwnerIdentity } from "../../data/catalog/backup-ownership.ts";
import { hasPassedVerification } from "../../data/catalog/backup-manifest.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { DirectoryBackupStore } from "../../data/store/directory-store.ts";
import { withPrivateTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { prepareRestoreSource } from "../restore/prepare-restore-source.ts";
import { planRestore, executeRestore } from "../restore/restore.ts";
import { deletePreRestoreData } from "../restore/finish-restore.ts";
import { DRILL_KEY_PREFIX } from "../lost-writes/written-keys.ts";

const CATCH_UP_TIMEOUT_MS = 10_000;

/** Simulates the loss of all data and restores it from a backup. Use it only on a disposable cluster. */
export class DisasterRecoveryDrill {
  private backupId: string | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly operation: { lease: Lease; signal: AbortSignal },
    private readonly recordEvent: (kind: "fault" | "heal", text: string) => void,
  ) {}

  /**
   * Creates a verified backup. Returns the time up to which all acknowledged writes are in it (monotonic
   * clock, in ms).
   */
  async backUp(): Promise<number> {
    const { ctx } = this;
    const before = ctx.clock.monotonic();
    const master = (await observeCluster(ctx)).master?.node;
    // Any replica may be the backup source.
    if (master != null) await waitForReplicasToCatchUp(ctx, master);
    const request = { store: this.createStore(), from: null, full: false, holdsLease: true };
    const manifest = await createBackup(ctx, request, this.operation.signal);
    if (!hasPassedVerification(manifest))
      throw new VedetteError(`backing up ${ctx.topology.name}: backup ${manifest.id} failed verification`);
    this.backupId = manifest.id;
    return before;
  }

  async destroy(): Promise<void> {
    const { runtime, topology } = this.ctx;
    await runtime.supervisor.kill();
    await Promise.all(
      listAllNodes(topology).map(({ id }) => runtime.control.stop(id, "kill", CATCH_UP_TIMEOUT_MS)),
    );
    for (const { id } of topology.redis.nodes) await runtime.data.deleteCurrent(id);
    this.recordEvent("fault", "all processes killed, and the data of all nodes deleted");
  }

  async restore(): Promise<void> {
    const { ctx, backupId } = this;
    const { signal, lease } = this.operation;
    if (backupId === null) throw new VedetteError("restoring: no backup was created");
    const action = `restoring ${backupId}`;
    await withPrivateTempDir(ctx.topology, "backup", async (dir) => {
      const source = await prepareRestoreSource({
        ctx,
        store: this.createStore(),
        owner: await loadBackupOwnerIdentity(ctx),
        source: backupId,
        identities: readAgeIdentities(ctx.topology),
        keepExpired: false,
        force: false,
        dir,
        cwd: ctx.topology.baseDir,
        action,
        signal,
        onBytes: () => {},
      });
      const { record } = await planRestore(ctx, source, { node: null, keepExpired: false });
      const { problems, durationMs } = await executeRestore(ctx, lease, { record, source, signal });
      if (problems.length > 0) throw new VedetteError(`${action}: ${problems.join("; ")}`);
      this.recordEvent("heal", `data restored from the backup in ${durationMs} ms`);
      await deletePreRestoreData(ctx, record);
    });
  }

  private createStore(): DirectoryBackupStore {
    return new DirectoryBackupStore(this.ctx.topology.backup.dir);
  }
}

/** Waits until every replica has all writes that the master has acknowledged so far, or until a timeout. */
export async function waitForReplicasToCatchUp(ctx: Context, master: NodeId): Promise<void> {
  const replicas = ctx.topology.redis.nodes.length - 1;
  await withNodeConnection(ctx, master, async (redis) => {
    // WAIT covers only the replication stream up to this connection's last write (redis.io/commands/wait).
    await redis.call("SET", `${DRILL_KEY_PREFIX}drill:backup`, "");
    await redis.callWithTimeout(2 * CATCH_UP_TIMEOUT_MS, "WAIT", replicas, CATCH_UP_TIMEOUT_MS);
  });
}
