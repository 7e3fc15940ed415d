import { VedetteError } from "../../errors.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import { allNodes } from "../../topology/model.ts";
import { backup } from "../backup/backup.ts";
import { ownerOf } from "../backup/kept/owner.ts";
import { isGood } from "../backup/manifest.ts";
import { readIdentities } from "../backup/packing/packing.ts";
import { DirectoryStore } from "../backup/store/directory-store.ts";
import { withWorkDir } from "../../runtimes/work-dir.ts";
import { requireNode, withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { bringHere } from "../restore/bring-here.ts";
import { planRestore, restoreLeased } from "../restore/restore.ts";
import { deleteOldData } from "../restore/undo.ts";

const CATCH_UP_MS = 10_000;

/** Everything is lost, and comes back from a backup. Only for a cluster that may be thrown away. */
export class Disaster {
  private id: string | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly under: { lease: Lease; signal: AbortSignal },
    private readonly note: (kind: "fault" | "heal", text: string) => void,
  ) {}

  /** Returns up to when acknowledged writes are certainly in the backup: monotonic ms. */
  async backUp(): Promise<number> {
    const { ctx } = this;
    const before = ctx.clock.monotonic();
    await this.replicasCatchUp();
    const wish = { store: this.store(), from: null, full: false, underLease: true };
    const manifest = await backup(ctx, wish, this.under.signal);
    if (!isGood(manifest))
      throw new VedetteError(`backing up ${ctx.topology.name}: ${manifest.id} is not good`);
    this.id = manifest.id;
    return before;
  }

  async destroy(): Promise<void> {
    const { runtime, topology, clock } = this.ctx;
    await runtime.killSteward();
    await Promise.all(allNodes(topology).map(({ id }) => runtime.stop(id, "kill", CATCH_UP_MS)));
    for (const { id } of topology.redis.nodes) {
      await runtime.data.setAside(id, clock.now());
      await runtime.data.deleteAside(id);
    }
    this.note("fault", "every process is killed, and the data of every node deleted");
  }

  async restore(): Promise<void> {
    const { ctx, id } = this;
    const { signal, lease } = this.under;
    if (id === null) throw new VedetteError("restoring: nothing was backed up");
    const doing = `restoring ${id}`;
    await withWorkDir(ctx.topology, "backup", async (dir) => {
      const source = await bringHere({
        ctx,
        store: this.store(),
        owner: await ownerOf(ctx),
        what: id,
        identities: readIdentities(ctx.topology),
        keepExpired: false,
        force: false,
        dir,
        cwd: ctx.topology.baseDir,
        doing,
        signal,
        onBytes: () => {},
      });
      const { record } = await planRestore(ctx, source, { node: null, parallel: null, keepExpired: false });
      const { problems, ms } = await restoreLeased(ctx, lease, { record, source, signal });
      if (problems.length > 0) throw new VedetteError(`${doing}: ${problems.join("; ")}`);
      this.note("heal", `the data is back from the backup, after ${ms} ms`);
    });
    await deleteOldData(ctx);
  }

  private store(): DirectoryStore {
    return new DirectoryStore(this.ctx.topology.backupDir);
  }

  /** Every write acknowledged so far is on every replica, whichever the backup is taken from. */
  private async replicasCatchUp(): Promise<void> {
    const { topology } = this.ctx;
    const master = (await look(this.ctx)).master?.node;
    if (master == null) return;
    const replicas = topology.redis.nodes.length - 1;
    await withNode(this.ctx, requireNode(topology, master), (redis) =>
      redis.callWithin(2 * CATCH_UP_MS, "WAIT", replicas, CATCH_UP_MS),
    );
  }
}
