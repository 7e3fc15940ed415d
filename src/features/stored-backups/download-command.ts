import { existsSync } from "node:fs";
import { chmod, mkdtempDisposable, rename } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { UsageError } from "../../base/errors.ts";
import { formatBytes } from "../../base/units.ts";
import { ignoreFileInGit } from "../../state/git-ignore.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";
import { includeHiddenBackup } from "../../data/catalog/backup-catalog.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { fetchRdb } from "../../data/catalog/fetch-rdb.ts";
import { findSourceBackup, openSourceBackups } from "../restore/open-source-backups.ts";

/** Implements `vedette backup download`: writes a backup to a new, plain RDB file, and checks its checksums. */
export async function runBackupDownloadCommand({
  io,
  args: [id = ""],
  options,
}: Invocation): Promise<number> {
  const action = `downloading ${id}`;
  if (options.out === undefined || existsSync(options.out))
    throw new UsageError(
      `${action}: ${options.out === undefined ? "no file was specified" : `${options.out} already exists`}`,
      { next: "pass the name of a new file, such as --out dump.rdb" },
    );
  const file = resolve(options.out);
  const { ctx, ...opened } = await openSourceBackups(io, options);
  const repository = await includeHiddenBackup(opened, id, ctx.report);
  const manifest = await findSourceBackup(repository, id, action);
  const identities = readAgeIdentities(ctx.topology, options.identity ?? null);
  const signal = createInterruptAbortSignal(io, action);
  // The file gets its name only when it is complete.
  await using dir = await mkdtempDisposable(join(dirname(file), ".vedette-download-")).catch(
    (cause: unknown) => {
      throw new UsageError(`writing ${file}`, { cause, next: "specify a file in a writable directory" });
    },
  );
  const partial = join(dir.path, "dump.rdb");
  await fetchRdb({ store: repository.store, manifest, identities, action, signal }, partial);
  await chmod(partial, 0o600);
  await rename(partial, file);
  ignoreFileInGit(file);
  io.out(`wrote ${manifest.id} to ${file} (${formatBytes(manifest.rdb.bytes)}, not encrypted)`);
  return 0;
}
