import { execFile } from "node:child_process";
import { existsSync, readFileSync, closeSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import * as z from "zod";
import type { House } from "../console/app.ts";
import type { Desk, Order, OrderSeen, Proposed } from "../console/orders.ts";
import { VedetteError } from "../errors.ts";
import { consolePassword } from "../runtimes/state/companion-files.ts";
import { spawnDetached } from "../runtimes/state/detached-process.ts";
import { readText, makeDir, readJson, replaceJson } from "../runtimes/state/files.ts";
import { identify, isAlive } from "../runtimes/state/identity.ts";
import { packageFile } from "../runtimes/state/package-root.ts";
import { CONSOLE, isPrivate, type ConsoleSettings } from "../topology/console.ts";
import type { Topology } from "../topology/model.ts";
import { tlsFilesOf } from "../topology/security.ts";
import { askVedette, commandLine } from "./steward-child.ts";
import { namesIn } from "../runtimes/file-reads.ts";

/** The surroundings that a console of this cluster works with, wherever it listens. */
export function houseOf(topology: Topology, place: ConsoleSettings): House {
  return {
    place,
    tls: isPrivate(place) ? null : () => certificateOf(topology),
    password: passwordOf(topology),
    desk: new OrderDesk(topology),
    ask: (...words) => askVedette(topology, ...words),
    findings: () => readFileSync(packageFile("docs/findings.md"), "utf8"),
  };
}

/** Made where there is none; but a cluster that was deleted must not come back because somebody asks its console. */
function passwordOf({ stateDir }: Topology): House["password"] {
  let known = consolePassword(stateDir);
  return () => (known = existsSync(stateDir) ? consolePassword(stateDir) : known);
}

function certificateOf({ name, security: { tls } }: Topology): { cert: string; key: string } {
  const files = tls === null ? null : tlsFilesOf(tls, CONSOLE);
  const [cert, key] = files === null ? [null, null] : [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  throw new VedetteError(`serving the console of ${name} to other machines: it has no certificate`, {
    next: "vedette up makes one where the topology says `security: on`",
  });
}

/** Orders whose end can still be read. */
const KEPT = 50;
/** Of what a command has said: characters. */
const SHOWN = 20_000;

/** Runs a command, and writes down how it ended for whoever comes to ask. */
const RUN = 'end=$0; "$@"; echo $? >"$end.new" && mv -f "$end.new" "$end"';

const Written = z.object({
  words: z.array(z.string()),
  by: z.string(),
  reason: z.string(),
  at: z.number(),
  process: z.object({ pid: z.number(), start: z.string(), boot: z.string() }),
});

const Answer = z.object({
  words: z.string(),
  question: z.object({ text: z.string(), answer: z.enum(["yes", "name", "name-by-hand"]) }).nullable(),
});

/**
 * Orders as files: `ID.json` is what was ordered, `ID.log` what its command says, `ID.end` its exit code. The command belongs to nobody:
 * a console that ends, or is started again, finds it here.
 */
export class OrderDesk implements Desk {
  private readonly dir: string;

  constructor(private readonly topology: Topology) {
    this.dir = join(topology.stateDir, "console", "orders");
  }

  async propose({ words }: Order): Promise<Proposed> {
    const { topology } = this;
    const command = commandLine(topology, [...words, "--dry-run", "--json"]);
    try {
      const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: topology.baseDir });
      return Answer.parse(JSON.parse(stdout));
    } catch (cause) {
      const said = (cause as { stderr?: unknown }).stderr;
      if (typeof said !== "string" || !said.includes("vedette: ")) throw cause;
      // Not as the cause: it has the whole command line.
      throw new VedetteError(said.slice(said.indexOf("vedette: ") + "vedette: ".length).trim());
    }
  }

  begin({ words, reason }: Order, by: string, isSure: boolean): string {
    const { topology, dir } = this;
    makeDir(dir);
    this.forgetOld();
    const at = Date.now();
    const id = `${at}-${words[0]}`;
    const file = join(dir, id);
    const log = openSync(`${file}.log`, "wx", 0o600);
    const command = commandLine(topology, [...words, ...(isSure ? ["--yes"] : [])]);
    const isTold = words.some((word) => word.startsWith("--reason="));
    const child = spawnDetached("sh", ["-c", RUN, `${file}.end`, process.execPath, ...command], {
      cwd: topology.baseDir,
      stdio: ["ignore", log, log],
      env: { ...process.env, VEDETTE_FOR: by, ...(!isTold && reason !== "" && { VEDETTE_REASON: reason }) },
    });
    closeSync(log);
    child.on("error", () => {}); // there is no sh: the order is one that was cut short
    child.unref();
    const own = identify(child.pid ?? 0) ?? { pid: 0, start: "", boot: "" };
    replaceJson(`${file}.json`, { words, by, reason, at, process: own } satisfies z.infer<typeof Written>);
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
