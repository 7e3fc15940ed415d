import { randomBytes } from "node:crypto";
import {
  accessSync,
  constants,
  createReadStream,
  createWriteStream,
  existsSync,
  readdirSync,
  statSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { explain, UsageError, VedetteError } from "../../errors.ts";
import { namesPath } from "../../operations/restore/bring-here.ts";
import { POD_SECRET_VISITORS, POD_VISITORS } from "../../render/kubernetes/places.ts";
import { STEWARD } from "../../render/kubernetes/steward.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { podOf } from "../../runtimes/kubernetes/steward-pod.ts";
import { inPod, type FromOutside } from "./in-pod.ts";

/** Files that a command names are those of whoever types it: what it reads goes to the steward's pod before, what it writes comes back. */

interface NamedFile {
  /** Null for the argument of `restore`. */
  flag: string | null;
  /** As typed. */
  path: string;
  /** `dump` and `secret` are read. `made` is written, and never in the place of one that is there. */
  use: "dump" | "secret" | "written" | "made";
}

/** A file here, and its place in the pod: a directory for each, so that it keeps its name, by which `restore` tells how it is packed. */
interface Visitor extends NamedFile {
  /** Null where the command chooses it. */
  name: string | null;
  dirHere: string;
  dirThere: string;
}

type Given = Pick<FromOutside, "args" | "options">;

const isRead = ({ use }: NamedFile) => use === "dump" || use === "secret";

/** As `inPod`, for a command that may name files. What it leaves when it is cut short the steward clears away (keep-pod.ts). */
export async function inPodWithFiles(outside: FromOutside, typed: readonly string[]): Promise<number> {
  const visit = randomBytes(6).toString("hex");
  const visitors = visitorsOf(typed, outside, visit);
  if (visitors.length === 0) return inPod(outside, typed);
  const pod = new PodFiles(outside);
  const [files, secrets] = [`${POD_VISITORS}/${visit}`, `${POD_SECRET_VISITORS}/${visit}`];
  const written = visitors.filter((each) => !isRead(each));
  const asHere = (text: string) =>
    written.reduce((said, each) => said.replaceAll(`${each.dirThere}/`, join(each.dirHere, "/")), text);
  try {
    await pod.makeRoom(visitors.map(({ dirThere }) => dirThere));
    for (const visitor of visitors.filter(isRead)) await pod.send(visitor);
  } catch (error) {
    await pod.remove(files, secrets);
    throw error;
  }
  // Passwords and keys go when the command ends, whatever has become of its caller.
  const forgets = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -rf "$0"; exit $code', secrets];
  const code = await inPod(
    outside,
    typedThere(typed, visitors),
    forgets,
    written.length > 0 ? asHere : undefined,
  );
  for (const visitor of written) await pod.fetch(visitor);
  // `restore --resume` reads its dump again.
  if (code === 0 || !visitors.some(({ use }) => use === "dump")) await pod.remove(files);
  return code;
}

/**
 * @param visit the name of the command's directories in the pod
 * @throws UsageError for a file that is not there, or could not be written in the end: a drill takes minutes
 */
export function visitorsOf(typed: readonly string[], given: Given, visit: string): Visitor[] {
  return namedFiles(typed, given).map((file, at) =>
    visitorOf(file, `${file.use === "secret" ? POD_SECRET_VISITORS : POD_VISITORS}/${visit}/${at}`),
  );
}

function namedFiles(typed: readonly string[], { args, options }: Given): NamedFile[] {
  const command = typed.find((word) => !word.startsWith("-"));
  const { output, report, json, identity, from } = options;
  const named: [flag: string | null, path: unknown, use: NamedFile["use"]][] = [
    [null, command === "restore" && args.find(namesPath), "dump"],
    ["--identity", identity, "secret"],
    ["--from", command === "rotate" && from, "secret"],
    ["--output", command === "support-bundle" && (output ?? "./"), "made"],
    ["--output", command === "report" && output, "written"],
    ["--export", options.export, "made"],
    ["--report", report, "written"],
    ["--json", json !== "-" && json, "written"],
  ];
  return named
    .flatMap(([flag, path, use]) => (typeof path === "string" ? [{ flag, path, use }] : []))
    .filter((file) => !isRead(file) || !isAbsolute(file.path) || existsSync(file.path)); // else one of the pod, as its backups are
}

function visitorOf(file: NamedFile, dirThere: string): Visitor {
  const { flag, path, use } = file;
  const [isThere, whole] = [existsSync(path), resolve(path)];
  const named = { ...file, name: basename(whole), dirHere: dirname(whole), dirThere };
  if (isRead(file)) {
    if (isThere) return named;
    throw new UsageError(`reading ${path}: there is no such file here`, {
      next: "name one of this machine, or one of the pod by its whole path; vedette backup list has the backups",
    });
  }
  const isDir = path.endsWith("/") || (isThere && statSync(path).isDirectory());
  const choosesName = use === "made" && flag === "--output" && isDir;
  if (!choosesName && (isDir || (use === "made" && isThere)))
    throw new UsageError(`writing ${path}: it is there already`, { next: "choose another name" });
  try {
    accessSync(choosesName || isThere ? whole : named.dirHere, constants.W_OK);
  } catch (cause) {
    throw new UsageError(`writing ${path}`, {
      cause,
      next: "name a file in a directory of yours that exists",
    });
  }
  return choosesName ? { ...named, name: null, dirHere: whole } : named;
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

const BUNDLE = /^vedette-support-[\w.-]+\.tar\.gz$/;

/** By `cat`, and counted: `kubectl cp` takes no pipe such as `<(pass show redis)`, and `kubectl exec` may end early without a word. */
class PodFiles {
  private readonly kubectl: Kubectl;

  constructor(private readonly outside: FromOutside) {
    this.kubectl = new Kubectl(outside.topology.kubernetes);
  }

  async makeRoom(dirs: readonly string[]): Promise<void> {
    await this.kubectl.run("making room for files", this.shell('mkdir -p "$@"', ...dirs));
  }

  /** A file; of a directory its append-only files, and nothing else that may lie there. */
  async send({ path, name, dirThere }: Visitor): Promise<void> {
    if (!statSync(path).isDirectory()) return this.sendFile(path, `${dirThere}/${name}`);
    await this.makeRoom([`${dirThere}/${name}`]);
    const files = readdirSync(path, { withFileTypes: true }).filter((entry) => entry.isFile());
    const stem = files.find((each) => each.name.endsWith(".manifest"))?.name.replace(/manifest$/, "");
    for (const file of files)
      if (stem !== undefined && file.name.startsWith(stem))
        await this.sendFile(join(path, file.name), `${dirThere}/${name}/${file.name}`);
  }

  private async sendFile(here: string, there: string): Promise<void> {
    const doing = `sending ${here} to the steward's pod`;
    this.outside.io.note(`  ${doing} ...`);
    const content = createReadStream(here);
    const arrived = await this.kubectl.run(doing, this.shell('cat >"$1" && wc -c <"$1"', there), content);
    assertWhole(doing, Number(arrived), content.bytesRead);
  }

  /** Nothing, where the command has written nothing. */
  async fetch(visitor: Visitor): Promise<void> {
    const list = 'cd "$1" && for file in * .[!.]*; do [ ! -f "$file" ] || stat -c "%s %n" -- "$file"; done';
    const said = await this.kubectl.run("looking for what was written", this.shell(list, visitor.dirThere));
    // A pod that has fallen into other hands does not choose what is written here, as it could with `kubectl cp` (CVE-2019-11246).
    for (const [, bytes, name = ""] of said.matchAll(/^(\d+) (.+)$/gm))
      if (visitor.name === null ? BUNDLE.test(name) : name === visitor.name)
        await this.fetchFile(visitor, name, Number(bytes));
  }

  private async fetchFile({ use, dirHere, dirThere }: Visitor, name: string, bytes: number): Promise<void> {
    const { io, topology } = this.outside;
    const [here, there] = [join(dirHere, name), `${dirThere}/${name}`];
    const file = createWriteStream(here, use === "made" ? { flags: "wx", mode: 0o600 } : {});
    try {
      await this.kubectl.into(`fetching ${here}`, this.shell('cat "$1"', there), file);
      assertWhole(`fetching ${here}`, file.bytesWritten, bytes);
    } catch (cause) {
      if (use === "made" && file.bytesWritten > 0) await rm(here, { force: true });
      const copy = ["kubectl", ...this.kubectl.where, "cp", `${podOf(topology)}:${there}`, name].join(" ");
      throw new VedetteError(`${name} is written, but has not come here`, {
        cause,
        next: `it stays for a day: ${copy}`,
      });
    }
    if (io.terminal) io.note(`it is here now: ${here}`);
  }

  /** Never fails: what the command has done is done. */
  async remove(...dirs: string[]): Promise<void> {
    await this.kubectl
      .run("clearing files away", this.shell('rm -rf "$@"', ...dirs))
      .catch((error: unknown) => {
        this.outside.io.note(`${explain(error)}; the steward does it after a day`);
      });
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
