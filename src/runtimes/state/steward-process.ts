import { createHash } from "node:crypto";
import { until } from "../../clock.ts";
import { VedetteError, errorCode, orNull } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { Secrets } from "../secrets.ts";
import { currentClaim, endClaim, type ClaimRecord } from "./claims.ts";
import { lookUp, withPrograms } from "./binaries.ts";
import { lastingEnvironment, outwardEnvironment, stewardEnvironment } from "./environment.ts";
import { readText } from "./files.ts";
import { isOfOriginal } from "./other-clusters.ts";
import { packageFile } from "./package-root.ts";
import type { StatePaths } from "./paths.ts";
import { spawnLogged, exitWords } from "./detached-process.ts";

const START_DEADLINE_MS = 10_000;

/** A small heap and one semi-space: the steward holds a few kilobytes, and V8 would otherwise keep what it can. */
const NODE_FLAGS = ["--max-old-space-size=48", "--max-semi-space-size=1"];

const PROGRAM = "dist/steward.js";

/**
 * The steward's claim carries the topology, the secrets and the programs it works with, and what it finds a bucket or an engine by, so
 * that `up` replaces one that works for an older topology, would let old passwords in again, is older than this Vedette, has a key that
 * was renewed since, or was started by a Node that an upgrade has moved away.
 */
export function stewardName(topology: Topology, secrets: Secrets): string {
  const entryPoint = readText(packageFile(PROGRAM)); // contains the hash of the bundle
  const programs = [
    process.execPath,
    orNull(() => lookUp("redis-server", withPrograms(topology))),
    lookUp("docker", process.env),
  ];
  const finds = {
    ...lastingEnvironment(topology.runtime === "docker"),
    ...outwardEnvironment(topology),
  };
  const sorted = Object.entries(finds).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const mark = JSON.stringify([topology, secrets, entryPoint, programs, sorted]);
  return `steward ${createHash("sha256").update(mark).digest("hex").slice(0, 16)}`;
}

/** The steward of this state directory, or null; not that of another one, of which this is a copy. */
export function stewardClaim(paths: StatePaths): ClaimRecord | null {
  const held = currentClaim(paths.claims("steward"));
  return held !== null && isOfOriginal(held.pid, paths.root) ? null : held;
}

/** Starts the steward for this topology unless one runs, replacing one that works for an older topology. */
export async function startStewardProcess(
  topology: Topology,
  secrets: Secrets,
  paths: StatePaths,
): Promise<{ pid: number; already: boolean }> {
  const held = stewardClaim(paths);
  if (held !== null && held.name === stewardName(topology, secrets)) return { pid: held.pid, already: true };
  if (held !== null) await stopStewardProcess(paths, START_DEADLINE_MS);
  // The steward of the original would keep that of its copy out.
  const copied = currentClaim(paths.claims("steward"));
  if (copied !== null && isOfOriginal(copied.pid, paths.root)) endClaim(paths.claims("steward"), copied);
  const end = launch(topology, paths);
  const claimed = await until(async () => stewardClaim(paths)?.pid ?? (end.text === null ? null : -1), {
    deadlineMs: START_DEADLINE_MS,
    everyMs: 20,
  });
  if (claimed !== null && claimed > 0) return { pid: claimed, already: false };
  const log = (readText(`${paths.logs}/steward.log`) ?? "").trimEnd().split("\n").slice(-5).join("\n  ");
  throw new VedetteError(
    `starting Vedette's supervisor (steward): ${end.text ?? "it did not claim the cluster"}\n  ${log}`,
    {
      next: `look at ${paths.logs}/steward.log; the cluster itself runs without a steward`,
    },
  );
}

export async function stopStewardProcess(paths: StatePaths, deadlineMs: number): Promise<void> {
  const held = stewardClaim(paths);
  if (held === null) return;
  const gone = async () => stewardClaim(paths) === null;
  send(held.pid, "SIGTERM");
  if (await until(gone, { deadlineMs, everyMs: 20 })) return;
  send(held.pid, "SIGKILL");
  if (await until(gone, { deadlineMs, everyMs: 20 })) return;
  throw new VedetteError(`stopping the steward: pid ${held.pid} survived SIGKILL for ${deadlineMs} ms`);
}

/** Ends it as a crash would. */
export async function killStewardProcess(paths: StatePaths): Promise<void> {
  const held = stewardClaim(paths);
  if (held === null) return;
  send(held.pid, "SIGKILL");
  const gone = async () => stewardClaim(paths) === null;
  if (await until(gone, { deadlineMs: START_DEADLINE_MS, everyMs: 5 })) return;
  throw new VedetteError(`killing the steward: pid ${held.pid} survived SIGKILL for ${START_DEADLINE_MS} ms`);
}

function launch(topology: Topology, paths: StatePaths): { text: string | null } {
  const file = topology.file === null ? [] : ["-f", topology.file];
  const where = [...file, "--runtime", topology.runtime];
  const child = spawnLogged(process.execPath, [...NODE_FLAGS, packageFile(PROGRAM), ...where], {
    cwd: topology.baseDir,
    log: paths.log("steward"),
    env: stewardEnvironment(topology),
  });
  const end: { text: string | null } = { text: null };
  child.once("error", (error) => (end.text = error.message));
  child.once("exit", (code, signal) => (end.text = exitWords(code, signal)));
  return end;
}

function send(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (errorCode(error) !== "ESRCH") throw error;
  }
}
