import { closeSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import type { Topology } from "../topology/model.ts";
import { namesIn } from "./file-reads.ts";
import { spawnDetached } from "./state/detached-process.ts";
import { makeDir, readJson, readText, replaceJson } from "./state/files.ts";
import { identify, isAlive } from "./state/identity.ts";

/** An order that was given, whether its command still runs or not. */
export interface OrderSeen extends Omit<z.infer<typeof Written>, "process"> {
  id: string;
  /** `cut`: its command was killed, or the machine went. */
  state: "running" | "done" | "failed" | "cut";
  /** The end of what the command has said. */
  said: string;
}

/** Orders whose end can still be read. */
const KEPT = 50;
/** Of what a command has said: characters. */
const SHOWN = 20_000;

/** Runs a command, and writes down how it ended for whoever comes to ask. */
const RUN = 'end=$0; "$@"; echo $? >"$end.new" && mv -f "$end.new" "$end"';

const Written = z.object({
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
export class OrderFiles {
  private readonly dir: string;

  constructor(protected readonly topology: Topology) {
    this.dir = join(topology.stateDir, "console", "orders");
  }

  /** Runs Node with `args`; returns the id of the order. */
  protected spawn(
    order: Pick<OrderSeen, "words" | "by" | "reason">,
    args: string[],
    env: NodeJS.ProcessEnv,
  ): string {
    makeDir(this.dir);
    this.forgetOld();
    const at = Date.now();
    const id = `${at}-${order.words[0]}`;
    const file = join(this.dir, id);
    const log = openSync(`${file}.log`, "wx", 0o600);
    const child = spawnDetached("sh", ["-c", RUN, `${file}.end`, process.execPath, ...args], {
      cwd: this.topology.baseDir,
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    child.on("error", () => {}); // there is no sh: the order is one that was cut short
    child.unref();
    const own = identify(child.pid ?? 0) ?? { pid: 0, start: "", boot: "" };
    replaceJson(`${file}.json`, { ...order, at, process: own } satisfies z.infer<typeof Written>);
    return id;
  }

  find(id: string): OrderSeen | null {
    if (!/^\d+-[a-z]+$/.test(id)) return null;
    const file = join(this.dir, id);
    const written = Written.safeParse(readJson(`${file}.json`)).data;
    if (written === undefined) return null;
    const { process: own, ...order } = written;
    const runs = isAlive(own); // before its end is looked for, which it writes before it goes
    const end = readText(`${file}.end`)?.trim() ?? null;
    const state = end === null ? (runs ? "running" : "cut") : end === "0" ? "done" : "failed";
    return { id, ...order, state, said: (readText(`${file}.log`) ?? "").slice(-SHOWN) };
  }

  last(): OrderSeen[] {
    return this.ids().flatMap((id) => this.find(id) ?? []);
  }

  /** The newest first. */
  private ids(): string[] {
    const names = namesIn(this.dir).filter((name) => name.endsWith(".json"));
    return names.map((name) => name.slice(0, -".json".length)).toSorted((a, b) => (a < b ? 1 : -1));
  }

  private forgetOld(): void {
    for (const id of this.ids().slice(KEPT - 1))
      for (const part of ["json", "log", "end"]) rmSync(join(this.dir, `${id}.${part}`), { force: true });
  }
}
