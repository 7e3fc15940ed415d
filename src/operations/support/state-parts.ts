import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { explain } from "../../errors.ts";
import type { Gathered, Missing, Part } from "./part.ts";

/** What Vedette itself has written down, and what lies in its directory. */

const MOST_BYTES = 256 * 1024;
const MOST_ENTRIES = 2_000;

/** Notes for people, hints and journals; none of them holds a secret or data. */
const NOTES =
  /^(?:[\w-]+\.json|run\/[\w-]+\.(?:json|wait|hold|force)|plans\/[\w-]+\.json|docker\/(?:made\.json|run\/[\w-]+\/\w+))$/;

export function stateParts(stateDir: string): Gathered {
  const missing: Missing[] = [];
  const names = namesBelow(stateDir, "", missing);
  if (names.length === 0 && missing.length > 0) return { parts: [], missing };
  const parts = names.filter((name) => NOTES.test(name)).flatMap((name) => note(stateDir, name, missing));
  return { parts: [listing(stateDir, names), ...parts], missing };
}

/** Relative, in order. A directory that cannot be entered hides no other. */
function namesBelow(stateDir: string, dir: string, missing: Missing[]): string[] {
  try {
    const entries = readdirSync(join(stateDir, dir), { withFileTypes: true });
    return entries
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
      .flatMap((entry) => {
        const name = dir === "" ? entry.name : `${dir}/${entry.name}`;
        return [name, ...(entry.isDirectory() ? namesBelow(stateDir, name, missing) : [])];
      });
  } catch (error) {
    missing.push({ part: dir === "" ? "state" : `state/${dir}`, why: explain(error) });
    return [];
  }
}

function note(stateDir: string, name: string, missing: Missing[]): Part[] {
  try {
    const file = join(stateDir, name);
    if (!statSync(file).isFile()) return [];
    const content = readFileSync(file);
    const part = { name: `state/${name}`, what: "as Vedette has written it down", content };
    if (content.length <= MOST_BYTES) return [part];
    missing.push({ part: part.name, why: `it is larger (${content.length} bytes) than a note ever is` });
  } catch (error) {
    missing.push({ part: `state/${name}`, why: explain(error) });
  }
  return [];
}

/** Names, sizes and rights: what is missing or belongs to somebody else is the cause of many a failure. */
function listing(stateDir: string, names: readonly string[]): Part {
  const shown = names.slice(0, MOST_ENTRIES);
  const content = shown.map((name) => `${entry(join(stateDir, name))}  ${name}\n`).join("");
  const part = {
    name: "state/files.txt",
    what: "the state directory: rights, owner, bytes, changed, name",
    content,
  };
  return names.length > shown.length
    ? { ...part, cut: `the first ${MOST_ENTRIES} of ${names.length} entries` }
    : part;
}

function entry(path: string): string {
  try {
    const { mode, uid, gid, size, mtime } = statSync(path);
    const rights = (mode & 0o7777).toString(8).padStart(4, "0");
    return `${rights} ${uid}:${gid} ${String(size).padStart(12)} ${mtime.toISOString()}`;
  } catch {
    return "(gone or unreadable)";
  }
}
