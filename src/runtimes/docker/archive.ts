import { dirname } from "node:path/posix";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { extract, pack } from "tar-stream";
import { HEAD_BYTES } from "../data-format.ts";
import type { Files, NodeDisk } from "../node-files.ts";
import { unlessMissing, type Engine } from "./engine.ts";

/** The owner of files that we put into a volume: the server's user in the official images. */
export const SERVER = { uid: 999, gid: 999 };

/** The disk of a node whose container this is, running or not. */
export function diskOf(engine: Engine, container: string): NodeDisk {
  return {
    files: (dir, names) => readFiles(engine, container, dir, names),
    write: (dir, files) => writeFiles(engine, container, dir, files),
    holdsSomething: (path) => holdsSomething(engine, container, path),
    beginningOf: (path) => beginningOf(engine, container, path),
  };
}

/** Of the files of a directory in a container, running or not: those in `names`, with what they hold. */
async function readFiles(
  engine: Engine,
  container: string,
  dir: string,
  names: readonly string[],
): Promise<Files> {
  const files: Files = new Map();
  for await (const { name, entry } of filesOf(engine, container, dir)) {
    if (names.includes(name))
      files.set(name, (await buffer(entry as AsyncIterable<Buffer>)).toString("utf8"));
  }
  return files;
}

async function holdsSomething(engine: Engine, container: string, path: string): Promise<boolean> {
  for await (const { entry } of filesOf(engine, container, path))
    if ((entry.header.size ?? 0) > 0) return true;
  return false;
}

async function beginningOf(engine: Engine, container: string, path: string): Promise<string> {
  const file = await openFile(engine, container, path);
  if (file === null) return "";
  for await (const chunk of file) return (chunk as Buffer).toString("latin1", 0, HEAD_BYTES); // ends the stream
  return "";
}

/** One file of a container, running or not, as a stream; null when it is not there. */
export async function openFile(engine: Engine, container: string, path: string): Promise<Readable | null> {
  const files = filesOf(engine, container, path);
  const { value, done } = await files.next();
  if (done === true) return null;
  // The generator goes on, and so ends the engine's answer, once the entry was read to its end or given up.
  const entry = Readable.from(value.entry as AsyncIterable<Buffer>, { objectMode: false });
  entry.once("close", () => void files.return(undefined));
  return entry;
}

/** One file as it comes by: its bytes are there until the next one is asked for. */
interface Entry extends AsyncIterable<unknown> {
  header: { size?: number | undefined };
}

/** A file by itself comes as one entry, a directory as one for each file; nothing there, none. */
async function* filesOf(
  engine: Engine,
  container: string,
  dir: string,
): AsyncGenerator<{ name: string; entry: Entry }> {
  const doing = `reading ${dir} of ${container}`;
  const ask = { doing, query: { path: dir } };
  const tar = await unlessMissing(engine.stream("GET", `/containers/${container}/archive`, ask));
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
export async function writeFiles(
  engine: Engine,
  container: string,
  dir: string,
  files: Files,
): Promise<void> {
  const at = dir.lastIndexOf("/");
  const above = dir.slice(0, at) || "/";
  const name = dir.slice(at + 1);
  const tar = pack();
  tar.entry({ name: `${name}/`, type: "directory", mode: 0o700, ...SERVER });
  for (const below of new Set([...files.keys()].filter((file) => file.includes("/")).map(dirname)))
    tar.entry({ name: `${name}/${below}/`, type: "directory", mode: 0o700, ...SERVER });
  for (const [file, content] of files)
    tar.entry({ name: `${name}/${file}`, mode: 0o600, ...SERVER }, content);
  tar.finalize();
  const doing = `writing ${dir} of ${container}`;
  const answer = await engine.stream("PUT", `/containers/${container}/archive`, {
    doing,
    query: { path: above },
    archive: await buffer(tar),
  });
  await buffer(answer);
}
