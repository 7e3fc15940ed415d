import { randomBytes } from "node:crypto";
import { createReadStream, createWriteStream, existsSync, readdirSync, statSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { UsageError, VedetteError } from "../../errors.ts";
import { namesPath } from "../../operations/restore/bring-here.ts";
import { POD_STATE } from "../../render/kubernetes/places.ts";
import { STEWARD } from "../../render/kubernetes/steward.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { inPod, podOf, type FromOutside } from "./in-pod.ts";

/** Files that a command names are those of whoever types it: what it reads goes to the steward's pod before, what it writes comes back. */

interface NamedFile {
  /** Null for the argument of `restore`. */
  flag: string | null;
  /** As typed. */
  path: string;
  /** `made`: written, and never in the place of one that is there. */
  use: "read" | "written" | "made";
}

/** A file here, and its place in the pod: a directory for each, so that it keeps its name, by which `restore` tells how it is packed. */
interface Visitor extends NamedFile {
  /** Null where the command chooses it. */
  name: string | null;
  dirHere: string;
  dirThere: string;
}

/** On the steward's disk, since a dump may be larger than a machine has room for beside its images. */
const VISITORS = `${POD_STATE}/visitors`;

/** A command whose caller has gone leaves what it has written: min. */
const KEPT_MINUTES = 24 * 60;

const BUNDLE = /^vedette-support-[\w.-]+\.tar\.gz$/;

type Given = Pick<FromOutside, "args" | "options">;

/**
 * @param visit the directory in the pod for all of them
 * @throws UsageError for a file that could not be written in the end: a drill takes minutes
 */
export function visitorsOf(typed: readonly string[], given: Given, visit: string): Visitor[] {
  return namedFiles(typed, given).map((file, at) => visitorOf(file, `${visit}/${file.use}/${at}`));
}

function namedFiles(typed: readonly string[], { args, options }: Given): NamedFile[] {
  const command = typed.find((word) => !word.startsWith("-"));
  const { output, report, json, identity, from } = options;
  const named: [flag: string | null, path: unknown, use: NamedFile["use"]][] = [
    [null, command === "restore" && args.find(namesPath), "read"],
    ["--identity", identity, "read"],
    ["--from", command === "rotate" && from, "read"],
    ["--output", command === "support-bundle" && (output ?? "./"), "made"],
    ["--output", command === "report" && output, "written"],
    ["--export", options.export, "made"],
    ["--report", report, "written"],
    ["--json", json !== "-" && json, "written"],
  ];
  // What is to be read and is not here may be in the pod, as its backups are.
  return named.flatMap(([flag, path, use]) =>
    typeof path === "string" && (use !== "read" || existsSync(path)) ? [{ flag, path, use }] : [],
  );
}

function visitorOf(file: NamedFile, dirThere: string): Visitor {
  const { flag, path, use } = file;
  const isDir = path.endsWith("/") || statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const choosesName = use === "made" && flag === "--output" && isDir;
  const [name, dirHere] = choosesName
    ? [null, resolve(path)]
    : [basename(resolve(path)), dirname(resolve(path))];
  if (!existsSync(dirHere))
    throw new UsageError(`writing to ${path}: there is no directory ${dirHere}`, {
      next: `mkdir -p ${dirHere}`,
    });
  if (name !== null && use !== "read" && (isDir || (use === "made" && existsSync(path))))
    throw new UsageError(`writing ${path}: it is there already`, { next: "choose another name" });
  return { ...file, name, dirHere, dirThere };
}

/** Of an option that is given twice the last one counts. */
export function typedThere(typed: readonly string[], visitors: readonly Visitor[]): string[] {
  const there = ({ dirThere, name }: Visitor) => `${dirThere}/${name ?? ""}`;
  const end = typed.includes("--") ? typed.indexOf("--") : typed.length;
  const own = typed.slice(0, end).map((word) => {
    const argument = visitors.find(({ flag, path }) => flag === null && path === word);
    return argument === undefined ? word : there(argument);
  });
  const flags = visitors.flatMap((each) => (each.flag === null ? [] : [each.flag, there(each)]));
  return [...own, ...flags, ...typed.slice(end)];
}

/** As `inPod`, for a command that may name files. */
export async function inPodWithFiles(outside: FromOutside, typed: readonly string[]): Promise<number> {
  const visit = `${VISITORS}/${randomBytes(6).toString("hex")}`;
  const visitors = visitorsOf(typed, outside, visit);
  if (visitors.length === 0) return inPod(outside, typed);
  const pod = new PodFiles(outside);
  const asHere = (text: string) =>
    visitors.reduce((said, each) => said.replaceAll(`${each.dirThere}/`, join(each.dirHere, "/")), text);
  await pod.makeRoom(visitors.map(({ dirThere }) => dirThere));
  let code: number;
  try {
    for (const visitor of visitors) if (visitor.use === "read") await pod.send(visitor);
    // Passwords and keys go when the command ends, whatever has become of its caller.
    const forgets = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -rf "$0"; exit $code', `${visit}/read`];
    code = await inPod(outside, typedThere(typed, visitors), forgets, asHere);
  } catch (error) {
    await pod.remove(visit).catch(() => {}); // the first error says why
    throw error;
  }
  for (const visitor of visitors) if (visitor.use !== "read") await pod.fetch(visitor);
  await pod.remove(visit);
  return code;
}

/** By `cat`, and counted: `kubectl cp` takes no pipe such as `<(pass show redis)`, and `kubectl exec` may end early without a word (kubernetes#60140). */
class PodFiles {
  private readonly kubectl: Kubectl;

  constructor(private readonly outside: FromOutside) {
    this.kubectl = new Kubectl(outside.topology.kubernetes);
  }

  async makeRoom(dirs: readonly string[]): Promise<void> {
    const sweep = `find ${VISITORS} -mindepth 1 -maxdepth 1 -mmin +${KEPT_MINUTES} -exec rm -rf {} +`;
    await this.kubectl.run("making room for files", this.shell(`mkdir -p "$@" && ${sweep}`, ...dirs));
  }

  /** A file, or those of an append-only directory. */
  async send({ path, name, dirThere }: Visitor): Promise<void> {
    if (!statSync(path).isDirectory()) return this.sendFile(path, `${dirThere}/${name}`);
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (entry.isFile()) await this.sendFile(join(path, entry.name), `${dirThere}/${name}/${entry.name}`);
  }

  private async sendFile(here: string, there: string): Promise<void> {
    const doing = `sending ${here} to the steward's pod`;
    this.outside.io.note(`  ${doing} ...`);
    const content = createReadStream(here);
    const keep = this.shell('mkdir -p "${1%/*}" && cat >"$1" && wc -c <"$1"', there);
    assertWhole(doing, Number(await this.kubectl.run(doing, keep, content)), content.bytesRead);
  }

  async fetch({ dirThere, dirHere, name: asked }: Visitor): Promise<void> {
    const list =
      'cd "$1" && for file in * .[!.]*; do [ ! -f "$file" ] || stat -c "%a %s %n" -- "$file"; done';
    const said = await this.kubectl.run("looking for what was written", this.shell(list, dirThere));
    for (const [, mode = "", bytes, name = ""] of said.matchAll(/^\d?([0-7]{3}) (\d+) (.+)$/gm)) {
      // A pod that has fallen into other hands does not choose what is written here (CVE-2019-11246 of `kubectl cp`).
      if (asked === null ? !BUNDLE.test(name) : name !== asked) continue;
      const [here, there] = [join(dirHere, name), `${dirThere}/${name}`];
      const part = `${here}.${process.pid}.part`;
      try {
        const file = createWriteStream(part, { flags: "wx", mode: Number.parseInt(mode, 8) & 0o666 });
        await this.kubectl.into(`fetching ${here}`, this.shell('cat "$1"', there), file);
        assertWhole(`fetching ${here}`, file.bytesWritten, Number(bytes));
        await rename(part, here);
        if (this.outside.io.terminal) this.outside.io.note(`it is here now: ${here}`);
      } catch (cause) {
        await rm(part, { force: true });
        throw new VedetteError(`${name} is written, but has not come here`, {
          cause,
          next: `it stays for a day: kubectl cp ${podOf(this.outside.topology)}:${there} ${name}`,
        });
      }
    }
  }

  async remove(dir: string): Promise<void> {
    await this.kubectl.run("clearing files away", this.shell('rm -rf "$1"', dir));
  }

  private shell(script: string, ...args: string[]): string[] {
    const inside = [podOf(this.outside.topology), "--container", STEWARD, "--"];
    return ["exec", "--stdin", ...inside, "sh", "-c", `umask 077; ${script}`, "vedette", ...args];
  }
}

function assertWhole(doing: string, arrived: number, sent: number): void {
  if (arrived !== sent)
    throw new VedetteError(`${doing}: ${arrived} of ${sent} bytes have arrived`, { next: "type it again" });
}
