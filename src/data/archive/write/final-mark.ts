import { canBeRunning } from "../../../cluster/status/host-status.ts";
import { loadBackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import type { ArchiveChain } from "../format/archive-chain.ts";
import { readAofChainCatalog, writeAofChainManifest } from "../format/chain-store.ts";
import type { AofArchiveRunContext } from "./extend-chain.ts";

/**
 * Returns true if a chain is final, and the cluster is stopped or still stopping. The supervisor's archiver can run
 * between the mark and the stop, and must then leave the chain unchanged.
 */
export async function shouldStayFinal(
  { ctx, snapshot }: AofArchiveRunContext,
  chain: ArchiveChain,
): Promise<boolean> {
  if (chain.isFinal !== true || chain.ended !== null) return false;
  const { nodes, operation } = snapshot;
  const hasRestarted = nodes.some(
    ({ node, runId }) => node === chain.node && runId !== null && runId !== chain.runId,
  );
  if (hasRestarted || nodes.some(({ role, fenced }) => role === "master" && !fenced)) return false;
  if (operation?.kind === "stop" || !nodes.some(canBeRunning)) return true;
  return ctx.runtime.holds.isHeld(chain.node).catch(() => false);
}

/**
 * Removes `isFinal` from this cluster's active chains, so that a running cluster never looks shut down. It must be a run's
 * first change to the store.
 *
 * @param active the chain of the previous run. Without one, any chain in the store may have the mark.
 * @returns `active` without the mark
 */
export async function clearFinalMarks(
  { ctx, store, origin }: AofArchiveRunContext,
  active: ArchiveChain | null,
): Promise<ArchiveChain | null> {
  const chains =
    active?.ended === null
      ? [active]
      : (await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx))).own;
  for (const chain of chains)
    if (chain.isFinal === true && chain.ended === null && chain.origin?.id === origin?.id)
      await writeAofChainManifest(store, { ...chain, isFinal: undefined });
  return active && { ...active, isFinal: undefined };
}
