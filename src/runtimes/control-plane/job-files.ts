import { closeSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import type { Topology } from "../../config/topology.ts";
import { tryReadDir } from "../../base/file-reads.ts";
import { spawnDetached } from "./processes/detached-process.ts";
import { createPrivateDir, readJson, readText, replaceJson } from "../../state/state-files.ts";
import { getProcessIdentity, isProcessAlive } from "../../state/process-identity.ts";

/** The status of a console job, running or finished. */
export interface ConsoleJobStatus extends Omit<z.infer<typeof jobFileSchema>, "process"> {
  id: string;
  /** `interrupted` means that the job's command was killed or the host went down. */
  state: "running" | "done" | "failed" | "interrupted";
  /** The end of the command's stderr: its progress and any error. */
  log: string;
  /** The command's stdout. */
  result: string;
}

/** The number of jobs whose results are kept. */
const MAX_KEPT_JOBS = 50;
/** The maximum number of log characters to return for a job. */
const MAX_LOG_CHARS = 20_000;

/** Runs a command and atomically writes its exit code to the file `$0`. */
const RUN_JOB_SCRIPT = 'end=$0; "$@"; echo $? >"$end.new" && mv -f "$end.new" "$end"';

const jobFileSchema = z.object({
  /** The command-line arguments after `vedette`. */
  argv: z.array(z.string()),
  by: z.string(),
  reason: z.string(),
  /** The steps of the plan that the user confirmed. */
  steps: z.array(z.string()).default([]),
  /** When the job was submitted (Unix ms). */
  at: z.number(),
  process: z.object({ pid: z.number(), start: z.string(), boot: z.string() }),
});

/**
 * Stores console jobs as files: `ID.json` is the request, `ID.out` stdout, `ID.log` stderr, and `ID.end` the
 * exit code. A job's command runs detached, so it survives a console restart. Jobs are local processes and are
 * therefore not kept in the cluster store.
 */
export class ConsoleJobFileStore {
  private readonly dir: string;

  constructor(protected readonly topology: Topology) {
    this.dir = join(topology.stateDir, "console", "jobs");
  }

  /** Runs Node.js with `args` as a detached job and returns the job ID. */
  protected spawn(
    job: Pick<ConsoleJobStatus, "argv" | "by" | "reason" | "steps">,
    args: string[],
    env: NodeJS.ProcessEnv,
  ): string {
    createPrivateDir(this.dir);
    this.pruneOldJobs();
    const at = Date.now();
    const id = `${at}-${job.argv[0]}`;
    const file = join(this.dir, id);
    const out = openSync(`${file}.out`, "wx", 0o600);
    const log = openSync(`${file}.log`, "wx", 0o600);
    const child = spawnDetached("sh", ["-c", RUN_JOB_SCRIPT, `${file}.end`, process.execPath, ...args], {
      cwd: this.topology.baseDir,
      stdio: ["ignore", out, log],
      env: { ...process.env, ...env },
    });
    closeSync(out);
    closeSync(log);
    child.on("error", () => {}); // if `sh` is missing, the job is reported as interrupted
    child.unref();
    const identity = getProcessIdentity(child.pid ?? 0) ?? { pid: 0, start: "", boot: "" };
    replaceJson(`${file}.json`, { ...job, at, process: identity } satisfies z.infer<typeof jobFileSchema>);
    return id;
  }

  find(id: string): ConsoleJobStatus | null {
    if (!/^\d+-[a-z]+$/.test(id)) return null;
    const file = join(this.dir, id);
    const stored = jobFileSchema.safeParse(readJson(`${file}.json`)).data;
    if (stored === undefined) return null;
    const { process: identity, ...job } = stored;
    const isRunning = isProcessAlive(identity); // check first, because the job writes its exit code before it exits
    const exitCode = readText(`${file}.end`)?.trim() ?? null;
    const state =
      exitCode === null ? (isRunning ? "running" : "interrupted") : exitCode === "0" ? "done" : "failed";
    const log = (readText(`${file}.log`) ?? "").slice(-MAX_LOG_CHARS);
    return { id, ...job, state, log, result: readText(`${file}.out`) ?? "" };
  }

  listRecent(): ConsoleJobStatus[] {
    return this.listIds().flatMap((id) => this.find(id) ?? []);
  }

  /** Returns the job IDs, newest first. */
  private listIds(): string[] {
    const names = tryReadDir(this.dir).filter((name) => name.endsWith(".json"));
    return names.map((name) => name.slice(0, -".json".length)).toSorted((a, b) => (a < b ? 1 : -1));
  }

  private pruneOldJobs(): void {
    for (const id of this.listIds().slice(MAX_KEPT_JOBS - 1))
      for (const extension of ["json", "out", "log", "end"])
        rmSync(join(this.dir, `${id}.${extension}`), { force: true });
  }
}
