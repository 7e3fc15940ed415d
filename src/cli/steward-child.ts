import { execFile, type StdioOptions } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { errorCode } from "../errors.ts";
import { spawnDetached } from "../runtimes/state/detached-process.ts";
import { packageFile } from "../runtimes/state/package-root.ts";
import type { Topology } from "../topology/model.ts";

/** Which cluster a command is about. */
type Whose = Pick<Topology, "file" | "runtime" | "baseDir">;

const LONGEST = 300;
const MOST_BYTES = 10_000_000;

/**
 * A command of ours in a process of its own, which goes on should the steward end: what it says goes to a file. Null when it
 * ended well, else why not.
 */
export async function runVedette(
  topology: Topology,
  log: string,
  ...command: string[]
): Promise<string | null> {
  const said = openSync(log, "w", 0o600);
  const stdio = ["ignore", "ignore", said] satisfies StdioOptions;
  const options = { cwd: topology.baseDir, stdio, env: { ...process.env, VEDETTE_VIA: "steward" } };
  const child = spawnDetached(process.execPath, commandLine(topology, command), options);
  closeSync(said);
  const ending = await new Promise<string | null>((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("close", (code, signal) => {
      resolve(signal === null ? (code === 0 ? null : `exit code ${code}`) : `ended by ${signal}`);
    });
  });
  return ending === null ? null : (ownWords(log) ?? ending);
}

/** Whether this command was begun so. */
export function isBySteward(): boolean {
  return process.env["VEDETTE_VIA"] === "steward";
}

/**
 * The same for a short question, with its answer, which may be that something is wrong with the cluster. Throws when there is none.
 */
export async function askVedette(topology: Whose, ...command: string[]): Promise<string> {
  const options = { cwd: topology.baseDir, maxBuffer: MOST_BYTES };
  try {
    return (await promisify(execFile)(process.execPath, commandLine(topology, command), options)).stdout;
  } catch (error) {
    const said = error instanceof Error && "stdout" in error ? error.stdout : "";
    if (typeof said === "string" && said !== "") return said;
    throw error;
  }
}

/** The arguments that run this command for the topology, behind the path of Node. */
export function commandLine({ file, runtime }: Whose, command: readonly string[]): string[] {
  const where = file === null ? [] : ["-f", file];
  return [packageFile("dist/vedette.js"), ...where, "--runtime", runtime, ...command];
}

/** The command's own words about its failure. */
function ownWords(log: string): string | null {
  try {
    const lines = readFileSync(log, "utf8").split("\n");
    const own = lines.find((line) => line.startsWith("vedette: "))?.replace("vedette: ", "");
    return (own ?? lines.findLast((line) => line.trim() !== "")?.trim())?.slice(0, LONGEST) ?? null;
  } catch (error) {
    if (errorCode(error) === null) throw error;
    return null;
  }
}
