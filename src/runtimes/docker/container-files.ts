import { dirname } from "node:path/posix";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { extract, pack } from "tar-stream";
import { FILE_HEAD_BYTES } from "../shared/node-data/data-format.ts";
import type { FileContents, NodeDiskAccess } from "../shared/node-config/node-files.ts";
import { nullIfNotFound, type DockerEngine } from "./docker-engine.ts";

/** The owner of files that Vedette writes to a volume: the server's user in the official images. */
export const SERVER_FILE_OWNER = { uid: 999, gid: 999 };

/** Returns access to the disk of a node's container, which may be running or stopped. */
export function createContainerDiskAccess(engine: DockerEngine, container: string): NodeDiskAccess {
  return {
    readFiles: (dir, names) => readFiles(engine, container, dir, names),
    write: (dir, files) => writeContainerFiles(engine, container, dir, files),
    hasContent: (path) => hasContent(engine, container, path),
    readHead: (path) => readHead(engine, container, path),
  };
}

/** Reads the files in `names` that exist in a directory of a running or stopped container. */
async function readFiles(
  engine: DockerEngine,
  container: string,
  dir: string,
  names: readonly string[],
): Promise<FileContents> {
  const files: FileContents = new Map();
  for await (const { name, entry } of iterateFiles(engine, container, dir)) {
    if (names.includes(name))
      files.set(name, (await buffer(entry as AsyncIterable<Buffer>)).toString("utf8"));
  }
  return files;
}

async function hasContent(engine: DockerEngine, container: string, path: string): Promise<boolean> {
  for await (const { entry } of iterateFiles(engine, container, path))
    if ((entry.header.size ?? 0) > 0) return true;
  return false;
}

async function readHead(engine: DockerEngine, container: string, path: string): Promise<string> {
  const file = await openContainerFile(engine, container, path);
  if (file === null) return "";
  // returning closes the stream
  for await (const chunk of file) return (chunk as Buffer).toString("latin1", 0, FILE_HEAD_BYTES);
  return "";
}

/** Opens a file in a running or stopped container as a stream. Returns null if it does not exist. */
export async function openContainerFile(
  engine: DockerEngine,
  container: string,
  path: string,
): Promise<Readable | null> {
  const files = iterateFiles(engine, container, path);
  const { value, done } = await files.next();
  if (done === true) return null;
  // Finish the generator, which closes the engine's response, once the entry is fully read or abandoned.
  const entry = Readable.from(value.entry as AsyncIterable<Buffer>, { objectMode: false });
  entry.once("close", () => void files.return(undefined));
  return entry;
}

/** A file in a tar stream. Its content is readable only until the next entry is requested. */
interface TarEntry extends AsyncIterable<unknown> {
  header: { size?: number | undefined };
}

/**
 * Yields one entry for a file, one entry per file for a directory, and nothing if the path does not exist.
 */
async function* iterateFiles(
  engine: DockerEngine,
  container: string,
  dir: string,
): AsyncGenerator<{ name: string; entry: TarEntry }> {
  const action = `reading ${dir} in ${container}`;
  const request = { action, query: { path: dir } };
  const tar = await nullIfNotFound(engine.stream("GET", `/containers/${container}/archive`, request));
  if (tar === null) return;
  const entries = extract();
  tar.pipe(entries);
  tar.once("error", (error) => entries.destroy(error));
  try {
    for await (const entry of entries) {
      const { name, type } = entry.header;
      if (type === "file") yield { name: name.slice(name.indexOf("/") + 1), entry };
      entry.resume();
    }
  } finally {
    tar.destroy(); // the reader may stop early, and the rest can be gigabytes
  }
}

/**
 * Writes files to a directory of a running or stopped container, each atomically. The parent directory must
 * exist. Names may be relative paths.
 *
 * The archive API cannot delete files, so an empty file is treated as missing.
 */
export async function writeContainerFiles(
  engine: DockerEngine,
  container: string,
  dir: string,
  files: FileContents,
): Promise<void> {
  const lastSlash = dir.lastIndexOf("/");
  const parent = dir.slice(0, lastSlash) || "/";
  const name = dir.slice(lastSlash + 1);
  const tar = pack();
  tar.entry({ name: `${name}/`, type: "directory", mode: 0o700, ...SERVER_FILE_OWNER });
  for (const subdir of new Set([...files.keys()].filter((file) => file.includes("/")).map(dirname)))
    tar.entry({ name: `${name}/${subdir}/`, type: "directory", mode: 0o700, ...SERVER_FILE_OWNER });
  for (const [file, content] of files)
    tar.entry({ name: `${name}/${file}`, mode: 0o600, ...SERVER_FILE_OWNER }, content);
  tar.finalize();
  const action = `writing ${dir} in ${container}`;
  const response = await engine.stream("PUT", `/containers/${container}/archive`, {
    action,
    query: { path: parent },
    archive: await buffer(tar),
  });
  await buffer(response);
}
