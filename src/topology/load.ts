import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { errorCode, UsageError } from "../errors.ts";
import { parseTopologyText } from "./document.ts";
import type { ResolvedTopology, RuntimeKind } from "./model.ts";
import { Problems, TopologyError } from "./problems.ts";
import { resolveTopology, type CheckedTopology } from "./resolve.ts";
import { checkShape } from "./schema.ts";

const DEFAULT_FILE = "vedette.yaml";
/** The name that others give such a file; the defaults in its place would be another cluster than the one that was meant. */
const OTHER_NAME = "vedette.yml";

/**
 * Loads the topology file at `file`, or `vedette.yaml` (`vedette.yml`) in `cwd`, or the built-in defaults if there is none.
 *
 * @param runtime wins over the file's
 * @throws TopologyError (a UsageError) with every problem of the file; UsageError when it cannot be read
 */
export function loadTopology(file: string | null, cwd: string, runtime?: RuntimeKind): ResolvedTopology {
  return sound(checkTopology(file, cwd, runtime));
}

/** As `loadTopology`, for those who want to look further in spite of problems. */
export function checkTopology(file: string | null, cwd: string, runtime?: RuntimeKind): CheckedTopology {
  const absolute = path.resolve(cwd, file ?? defaultFile(cwd));
  const text = readTopology(absolute, file !== null);
  if (text !== null) return checkText(text, absolute, displayName(absolute, cwd), runtime);
  const sources = { baseDir: path.resolve(cwd), problems: new Problems(DEFAULT_FILE), read: readFile };
  return resolveTopology({}, null, sources, runtime, process.env);
}

/** Loads a topology from text, as if it stood in the file at `absolute`. Reads nothing but files that it includes. */
export function parseTopology(
  text: string,
  absolute: string,
  display: string,
  runtime?: RuntimeKind,
): ResolvedTopology {
  return sound(checkText(text, absolute, display, runtime));
}

function defaultFile(cwd: string): string {
  const [usual, other] = [DEFAULT_FILE, OTHER_NAME].map((name) => existsSync(path.resolve(cwd, name)));
  if (usual === true && other === true)
    throw new UsageError(`choosing the cluster's file: there are ${DEFAULT_FILE} and ${OTHER_NAME}`, {
      next: "delete one of them, or name the one that counts with -f",
    });
  return other === true ? OTHER_NAME : DEFAULT_FILE;
}

function checkText(text: string, absolute: string, display: string, runtime?: RuntimeKind): CheckedTopology {
  const { value, sound: readable, problems } = parseTopologyText(text, display);
  if (!readable) return { resolved: null, errors: problems.errors };
  const raw = checkShape(value, problems);
  const sources = { baseDir: path.dirname(absolute), problems, read: readFile };
  return resolveTopology(raw, absolute, sources, runtime, process.env);
}

function sound({ resolved, errors }: CheckedTopology): ResolvedTopology {
  if (resolved === null || errors.length > 0) throw new TopologyError(errors);
  return resolved;
}

function readFile(file: string): string {
  return readFileSync(file, "utf8");
}

function readTopology(file: string, required: boolean): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch (cause) {
    if (errorCode(cause) === "ENOENT" && !required) return null;
    const next = errorCode(cause) === "ENOENT" ? "Write a commented one with: vedette init" : undefined;
    throw new UsageError(`reading ${file}`, { cause, ...(next === undefined ? {} : { next }) });
  }
}

/** The path as the user would type it. */
export function displayName(absolute: string, cwd: string): string {
  const relative = path.relative(cwd, absolute);
  return relative.startsWith("..") ? absolute : relative;
}
