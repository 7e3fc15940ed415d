import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

// Finds the receipts of writes in data files. Only this module knows where Vedette keeps data. The patterns also work
// with `grep -E`.

/** An RDB file, a part of an AOF or a saved replication stream, at any depth and with any prefix. */
const DATA_FILE = /\.(rdb|aof|incr|stream)$/;
/**
 * The output of a save or a rewrite that has not ended, which Redis never loads, and the files that a node holds until
 * the next archive run.
 */
const TRANSIENT_FILE = /[/]temp-(rewriteaof-[^/]*|[^/]*\.rdb)$|[/]held[/]archive[/]/;
/** Redis compresses no string of up to 20 bytes (`rdbSaveRawString`), so the raw bytes have a receipt in every format. */
const TOKEN = /write:[0-9]+;|MULTI|EXEC/g;

/** The directories of a cluster on one host. */
export interface ClusterDirs {
  stateDir: string;
  serverRoot: string;
}

/** Omits the backups, which are no excuse for destroying a copy. */
function listDataDirs({ stateDir, serverRoot }: ClusterDirs): string[] {
  return [join(serverRoot, "redis"), join(stateDir, "lost-writes")];
}

/** Returns the receipts in the files of this machine. Skips a file that a running cluster deletes meanwhile. */
export async function searchLocalFiles(dirs: ClusterDirs): Promise<string[]> {
  const files = (await Promise.all(listDataDirs(dirs).map(listFiles))).flat();
  const searches = files
    .filter((file) => DATA_FILE.test(file) && !TRANSIENT_FILE.test(file))
    .map(async (file) => selectReceipts((await readFile(file, "latin1").catch(() => "")).match(TOKEN) ?? []));
  return (await Promise.all(searches)).flat();
}

/** Does the same as `searchLocalFiles` on the host on which `runScript` runs a shell script and returns its output. */
export async function searchRemoteFiles(
  dirs: ClusterDirs,
  runScript: (script: string) => Promise<string>,
): Promise<string[]> {
  const output = await runScript(
    `find ${listDataDirs(dirs).join(" ")} -type f | grep -E '${DATA_FILE.source}' | grep -vE '${TRANSIENT_FILE.source}' |
      xargs -r grep -aohE '${TOKEN.source}' || true`,
  );
  return selectReceipts(output.split("\n"));
}

/** Omits a transaction that a power cut has left incomplete, because Redis does not load it. */
function selectReceipts(tokens: readonly string[]): string[] {
  return tokens.filter(
    (token, index) =>
      token.startsWith("write:") && (tokens[index - 1] !== "MULTI" || tokens[index + 1] === "EXEC"),
  );
}

async function listFiles(dir: string): Promise<string[]> {
  const entries = await readdir(dir, { withFileTypes: true }).catch(() => []);
  const lists = entries.map(async (entry) =>
    entry.isDirectory() ? listFiles(join(dir, entry.name)) : [join(dir, entry.name)],
  );
  return (await Promise.all(lists)).flat();
}
