import { dirname } from "node:path/posix";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { extract, pack } from "tar-stream";
import { FILE_HEAD_BYTES } from "../data-format.ts";
import type { FileContents, NodeDisk } from "../node-files.ts";
import { nullIfNotFound, type DockerEngine } from "./engine.ts";

/** The owner of files that we put into a volume: the server's user in the official images. */
export const SERVER_FILE_OWNER = { uid: 999, gid: 999 };

/** The disk of a node whose container this is, running or not. */
export function createContainerDisk(engine: DockerEngine, container: string): NodeDisk {
  return {
    readFiles: (dir, names) => readFiles(engine, container, dir, names),
    write: (dir, files) => writeContainerFiles(engine, container, dir, files),
    hasContent: (path) => hasContent(engine, container, path),
    readHead: (path) => readHead(engine, container, path),
  };
}

/** Of the files of a directory in a container, running or not: those in `names`, with what they hold. */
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
  for await (const chunk of file) return (chunk as Buffer).toString("latin1", 0, FILE_HEAD_BYTES); // ends the stream
  return "";
}

/** One file of a container, running or not, as a stream; null when it is not there. */
export async function openContainerFile(
  engine: DockerEngine,
  container: string,
  path: string,
): Promise<Readable | null> {
  const files = iterateFiles(engine, container, path);
  const { value, done } = await files.next();
  if (done === true) return null;
  // The generator goes on, and so ends the engine's answer, once the entry was read to its end or given up.
  const entry = Readable.from(value.entry as AsyncIterable<Buffer>, { objectMode: false });
  entry.once("close", () => void files.return(undefined));
  return entry;
}

/** One file as it comes by: its bytes are there until the next one is asked for. */
interface TarEntry extends AsyncIterable<unknown> {
  header: { size?: number | undefined };
}

/** A file by itself comes as one entry, a directory as one for each file; nothing there, none. */
async function* iterateFiles(
  engine: DockerEngine,
  container: string,
  dir: string,
): AsyncGenerator<{ name: string; entry: TarEntry }> {
  const action = `reading ${dir} of ${container}`;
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
    tar.destroy(); // a reader that has seen enough leaves the rest, which may be gigabytes
  }
}

/**
 * Puts files into a directory of a container, running or not: each appears whole. The directory above must exist. Names may be paths
 * below it.
 *
 * A file cannot be taken away so; an empty one counts as none.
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
  const action = `writing ${dir} of ${container}`;
  const response = await engine.stream("PUT", `/containers/${container}/archive`, {
    action,
    query: { path: parent },
    archive: await buffer(tar),
  });
  await buffer(response);
}
