import { closeSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import type { Topology } from "../topology/model.ts";
import { tryReadDir } from "./file-reads.ts";
import { spawnDetached } from "./state/detached-process.ts";
import { createPrivateDir, readJson, readText, replaceJson } from "./state/files.ts";
import { getProcessIdentity, isProcessAlive } from "./state/identity.ts";

/** An order that was given, whether its command still runs or not. */
export interface JobStatus extends Omit<z.infer<typeof jobFileSchema>, "process"> {
  id: string;
  /** `cut`: its command was killed, or the machine went. */
  state: "running" | "done" | "failed" | "cut";
  /** The end of what the command has said. */
  output: string;
}

/** Orders whose end can still be read. */
const MAX_KEPT_JOBS = 50;
/** Of what a command has said: characters. */
const MAX_OUTPUT_CHARS = 20_000;

/** Runs a command, and writes down how it ended for whoever comes to ask. */
const RUN_JOB_SCRIPT = 'end=$0; "$@"; echo $? >"$end.new" && mv -f "$end.new" "$end"';

const jobFileSchema = z.object({
  /** The arguments that stood behind `vedette`. */
  words: z.array(z.string()),
  by: z.string(),
  reason: z.string(),
  /** Wall clock ms. */
  at: z.number(),
  process: z.object({ pid: z.number(), start: z.string(), boot: z.string() }),
});

/**
 * The console's orders, as files: `ID.json` is what was ordered, `ID.log` what its command says, `ID.end` its exit code. The command belongs to
 * nobody: a console that ends, or is started again, finds it here. They are processes of this machine, and so not in the cluster's store.
 */
export class JobFiles {
  private readonly dir: string;

  constructor(protected readonly topology: Topology) {
    this.dir = join(topology.stateDir, "console", "orders");
  }

  /** Runs Node with `args`; returns the id of the order. */
  protected spawn(
    job: Pick<JobStatus, "words" | "by" | "reason">,
    args: string[],
    env: NodeJS.ProcessEnv,
  ): string {
    createPrivateDir(this.dir);
    this.pruneOldJobs();
    const at = Date.now();
    const id = `${at}-${job.words[0]}`;
    const file = join(this.dir, id);
    const log = openSync(`${file}.log`, "wx", 0o600);
    const child = spawnDetached("sh", ["-c", RUN_JOB_SCRIPT, `${file}.end`, process.execPath, ...args], {
      cwd: this.topology.baseDir,
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    child.on("error", () => {}); // there is no sh: the order is one that was cut short
    child.unref();
    const identity = getProcessIdentity(child.pid ?? 0) ?? { pid: 0, start: "", boot: "" };
    replaceJson(`${file}.json`, { ...job, at, process: identity } satisfies z.infer<typeof jobFileSchema>);
    return id;
  }

  find(id: string): JobStatus | null {
    if (!/^\d+-[a-z]+$/.test(id)) return null;
    const file = join(this.dir, id);
    const stored = jobFileSchema.safeParse(readJson(`${file}.json`)).data;
    if (stored === undefined) return null;
    const { process: identity, ...job } = stored;
    const isRunning = isProcessAlive(identity); // before its end is looked for, which it writes before it goes
    const exitCode = readText(`${file}.end`)?.trim() ?? null;
    const state = exitCode === null ? (isRunning ? "running" : "cut") : exitCode === "0" ? "done" : "failed";
    return { id, ...job, state, output: (readText(`${file}.log`) ?? "").slice(-MAX_OUTPUT_CHARS) };
  }

  listRecent(): JobStatus[] {
    return this.listIds().flatMap((id) => this.find(id) ?? []);
  }

  /** The newest first. */
  private listIds(): string[] {
    const names = tryReadDir(this.dir).filter((name) => name.endsWith(".json"));
    return names.map((name) => name.slice(0, -".json".length)).toSorted((a, b) => (a < b ? 1 : -1));
  }

  private pruneOldJobs(): void {
    for (const id of this.listIds().slice(MAX_KEPT_JOBS - 1))
      for (const extension of ["json", "log", "end"])
        rmSync(join(this.dir, `${id}.${extension}`), { force: true });
  }
}
