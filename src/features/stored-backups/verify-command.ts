import { describeError, UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import {
  hasFailedVerification,
  getBackupOwnershipFields,
  hasPassedVerification,
  toBackupListJson,
  type BackupManifest,
} from "../../data/catalog/backup-manifest.ts";
import {
  listBackupsWithoutData,
  readBackupCatalog,
  type BackupCatalog,
  type BackupRepository,
} from "../../data/catalog/backup-catalog.ts";
import {
  formatOriginName,
  isBackupOwnedBy,
  selectRestoreCandidates,
  type BackupOwnerIdentity,
} from "../../data/catalog/backup-ownership.ts";
import { assertInBackupStore, findSourceBackup, openSourceBackups } from "../restore/open-source-backups.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { openLowPriorityBackupContext } from "../../terminal/recovery/open-backups.ts";
import { renderBackupTable } from "../backup/render-backups.ts";
import { findSafetyCopies, isSafetyCopyId } from "../../data/copies/copy-catalog.ts";
import { toSafetyCopyJson, type VerifiedCopy } from "../../data/copies/copy-state.ts";
import { renderSafetyCopyTable } from "../safety-copies/render-copies.ts";
import { toReadOnlyStore } from "../../data/store/read-only-store.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { readAofChainCatalog } from "../../data/archive/format/chain-store.ts";
import { renderArchiveCheck } from "../archive/render-archive.ts";
import { toArchiveCheckJson } from "../../data/archive/check/check-archive.ts";
import { checkArchiveForCommand, MAX_LISTED_SEGMENTS } from "./read-archive.ts";
import { verifySafetyCopy } from "./verify-copy.ts";
import { pinIncidentBackups } from "../backup/retention/key-drop-pinning.ts";
import { verifyBackups } from "../backup/verify-backups.ts";
import type { BackupCatalogJson } from "./list-command.ts";
import { refuseEmptyVerificationOnStandby } from "./standby-refusal.ts";

/**
 * Implements `vedette backup verify`. Returns 1 if any backup or safety copy fails verification or is unreadable, and with `--all`
 * also unless the archive is intact.
 */
export async function runBackupVerifyCommand({ io, args, options }: Invocation): Promise<number> {
  if (args.length === 0 && options.all !== true)
    throw new UsageError("verifying backups: no backup was specified", {
      next: advise`pass backup IDs (see ${vedette`backup list`}), \`latest\` or --all`,
    });
  for (const id of args) assertInBackupStore(id, options);
  const { ctx, store, owner } = await openSourceBackups(io, options, openLowPriorityBackupContext);
  const { topology } = ctx;
  const backups: BackupManifest[] = [];
  const catalog = options.all === true ? await readBackupCatalog(store, owner) : null;
  if (catalog !== null) backups.push(...selectAllBackups(owner, catalog));
  else
    for (const id of args.filter((each) => !isSafetyCopyId(each)))
      backups.push(await findSourceBackup({ store, owner }, id, `verifying ${id}`));
  const namedCopies = await findSafetyCopies(ctx, args, "verifying safety copies");
  const identities = readAgeIdentities(topology, options.identity ?? null);
  const request = {
    store: withoutForeignResults({ store, owner }, backups),
    backups,
    identities,
    full: options.full === true,
  };
  const signal = createInterruptAbortSignal(io, "verifying backups");
  const verified = await verifyBackups(ctx, request, signal);
  if (verified.some(hasFailedVerification))
    await pinIncidentBackups(ctx, store).catch((error: unknown) =>
      ctx.report(`could not select another backup for the open incidents: ${describeError(error)}`),
    );
  for (const backup of catalog === null ? [] : listBackupsWithoutData(owner, catalog)) {
    ctx.report(`verifying ${backup.id}: its data file ${backup.file} is missing`);
    verified.push(backup);
  }
  const copies: VerifiedCopy[] = [];
  for (const copy of namedCopies) copies.push(await verifySafetyCopy(ctx, { store, owner }, copy, signal));
  const chains = await readAofChainCatalog(store, owner);
  const check = await checkArchiveForCommand(
    { ctx, store, owner },
    { ...chains, own: [...selectRestoreCandidates(owner, chains.own, chains.others)] },
    catalog === null
      ? { depth: "listing", maxSegments: MAX_LISTED_SEGMENTS, signal }
      : { depth: "content", signal },
  );
  const unreadable = catalog === null ? [] : [...catalog.unreadable, ...chains.unreadable];
  const isEmpty =
    verified.length + copies.length + unreadable.length + check.chains.length + check.damage.length === 0;
  if (isEmpty && owner.source === undefined) await refuseEmptyVerificationOnStandby(ctx);
  const isArchiveOk = catalog === null || check.damage.length + check.unchecked.length === 0;
  const hasBackupTable = copies.length === 0 || verified.length + unreadable.length > 0;
  const tables = [
    hasBackupTable && renderBackupTable(verified, store.location, ctx.clock.now(), io.colors, unreadable),
    renderSafetyCopyTable(copies, ctx.clock.now(), io.colors),
  ];
  const safetyCopies = copies.map(toSafetyCopyJson);
  if (options.json)
    printJson(io, {
      ...toBackupListJson(verified, store.location),
      cluster: owner.cluster,
      unreadable,
      safetyCopies,
      ...toArchiveCheckJson(check),
    } satisfies BackupCatalogJson);
  else {
    const hasReadArchive = catalog !== null && isArchiveOk && check.chains.length > 0;
    const archive = hasReadArchive ? "\narchive: every file matches its checksum" : renderArchiveCheck(check);
    io.out(tables.filter(Boolean).join("\n\n") + archive);
  }
  const isOk =
    verified.every(hasPassedVerification) && safetyCopies.every(({ state }) => state === "verified");
  return isOk && isArchiveOk && unreadable.length === 0 ? 0 : 1;
}

/** Returns a view of the store that saves a verification result only in the manifests that the cluster owns. */
function withoutForeignResults(
  { store, owner }: BackupRepository,
  backups: readonly BackupManifest[],
): BackupStore {
  const owned = backups.filter(
    (backup) => owner.source === undefined && isBackupOwnedBy(owner, getBackupOwnershipFields(backup)),
  );
  return {
    ...toReadOnlyStore(store),
    replace: async (name, text) => {
      if (owned.some(({ id }) => name === `${id}.json`)) await store.replace(name, text);
    },
  };
}

/** Returns the backups for `--all`. Throws if it would check nothing, although the store has backups of other clusters. */
function selectAllBackups(
  owner: BackupOwnerIdentity,
  { backups, others }: BackupCatalog,
): readonly BackupManifest[] {
  const selected = selectRestoreCandidates(owner, backups, others);
  if (selected.length > 0 || others.length === 0 || owner.origin !== null || owner.source !== undefined)
    return selected;
  throw new UsageError("verifying backups: it is unclear which cluster's backups are meant", {
    next: `add --from-cluster with one of ${[...new Set(others.map(formatOriginName))].join(", ")}`,
  });
}
