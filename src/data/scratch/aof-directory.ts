import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { formatAofManifest } from "../../redis/aof-manifest.ts";

const AOF_DIR_NAME = "appendonlydir";

const AOF_NAME = "appendonly.aof";

const BASE_FILE_NAME = `${AOF_NAME}.1.base.rdb`;

const INCREMENT_FILE_NAME = `${AOF_NAME}.1.incr.aof`;

/** The paths of an AOF directory and its two files, and the names with which a scratch server loads it. */
export interface AofDirectory {
  path: string;
  base: string;
  increment: string;
  names: { dir: string; file: string };
}

/** Creates an AOF directory in `dir`, with an empty base file and an empty incremental file. */
export async function createAofDirectory(dir: string): Promise<AofDirectory> {
  const path = join(dir, AOF_DIR_NAME);
  await rm(path, { recursive: true, force: true }); // left by an earlier attempt
  await mkdir(path, { mode: 0o700 });
  const files = {
    [BASE_FILE_NAME]: "",
    [INCREMENT_FILE_NAME]: "",
    [`${AOF_NAME}.manifest`]: formatAofManifest({ base: BASE_FILE_NAME, increments: [INCREMENT_FILE_NAME] }),
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(path, name), text, { mode: 0o600 });
  const names = { dir: AOF_DIR_NAME, file: AOF_NAME };
  return { path, base: join(path, BASE_FILE_NAME), increment: join(path, INCREMENT_FILE_NAME), names };
}
