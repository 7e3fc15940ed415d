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
import { describeError, UsageError, VedetteError } from "../../errors.ts";
import { isRestorePath } from "../../operations/restore/bring-here.ts";
import { POD_SECRET_UPLOADS_DIR, POD_UPLOADS_DIR } from "../../render/kubernetes/places.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { getSupervisorPodName } from "../../runtimes/kubernetes/steward-pod.ts";
import { runInSupervisorPod, type RemoteInvocation } from "./in-pod.ts";

/** Files that a command names are those of whoever types it: what it reads goes to the steward's pod before, what it writes comes back. */

interface FileArgument {
  /** Null for the argument of `restore`. */
  flag: string | null;
  /** As typed. */
  path: string;
  /** `dump` and `secret` are read. `made` is written, and never in the place of one that is there. */
  use: "dump" | "secret" | "written" | "made";
}

/** A file here, and its place in the pod: a directory for each, so that it keeps its name, by which `restore` tells how it is packed. */
interface FileTransfer extends FileArgument {
  /** Null where the command chooses it. */
  name: string | null;
  localDir: string;
  podDir: string;
}

type ParsedArguments = Pick<RemoteInvocation, "args" | "options">;

const isInputFile = ({ use }: FileArgument) => use === "dump" || use === "secret";

/** As `inPod`, for a command that may name files. What it leaves when it is cut short the steward clears away (keep-pod.ts). */
export async function runInPodWithFiles(
  invocation: RemoteInvocation,
  argv: readonly string[],
): Promise<number> {
  const transferId = randomBytes(6).toString("hex");
  const transfers = planFileTransfers(argv, invocation, transferId);
  if (transfers.length === 0) return runInSupervisorPod(invocation, argv);
  const pod = new PodFileCopier(invocation);
  const [filesDir, secretsDir] = [
    `${POD_UPLOADS_DIR}/${transferId}`,
    `${POD_SECRET_UPLOADS_DIR}/${transferId}`,
  ];
  const outputs = transfers.filter((transfer) => !isInputFile(transfer));
  const toLocalPaths = (text: string) =>
    outputs.reduce(
      (result, transfer) => result.replaceAll(`${transfer.podDir}/`, join(transfer.localDir, "/")),
      text,
    );
  try {
    await pod.createDirectories(transfers.map(({ podDir }) => podDir));
    for (const transfer of transfers.filter(isInputFile)) await pod.upload(transfer);
  } catch (error) {
    await pod.remove(filesDir, secretsDir);
    throw error;
  }
  // Passwords and keys go when the command ends, whatever has become of its caller.
  const cleanupWrapper = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -rf "$0"; exit $code', secretsDir];
  const code = await runInSupervisorPod(
    invocation,
    rewriteArgsForPod(argv, transfers),
    cleanupWrapper,
    outputs.length > 0 ? toLocalPaths : undefined,
  );
  for (const transfer of outputs) await pod.download(transfer);
  // `restore --resume` reads its dump again.
  if (code === 0 || !transfers.some(({ use }) => use === "dump")) await pod.remove(filesDir);
  return code;
}

/**
 * @param visit the name of the command's directories in the pod
 * @throws UsageError for a file that is not there, or could not be written in the end: a drill takes minutes
 */
export function planFileTransfers(
  argv: readonly string[],
  parsed: ParsedArguments,
  transferId: string,
): FileTransfer[] {
  return listFileArguments(argv, parsed).map((file, index) =>
    planFileTransfer(
      file,
      `${file.use === "secret" ? POD_SECRET_UPLOADS_DIR : POD_UPLOADS_DIR}/${transferId}/${index}`,
    ),
  );
}

function listFileArguments(argv: readonly string[], { args, options }: ParsedArguments): FileArgument[] {
  const command = argv.find((word) => !word.startsWith("-"));
  const { output, report, json, identity, from } = options;
  const candidates: [flag: string | null, path: unknown, use: FileArgument["use"]][] = [
    [null, command === "restore" && args.find(isRestorePath), "dump"],
    ["--identity", identity, "secret"],
    ["--from", command === "rotate" && from, "secret"],
    ["--output", command === "support-bundle" && (output ?? "./"), "made"],
    ["--output", command === "report" && output, "written"],
    ["--export", options.export, "made"],
    ["--report", report, "written"],
    ["--json", json !== "-" && json, "written"],
  ];
  return candidates
    .flatMap(([flag, path, use]) => (typeof path === "string" ? [{ flag, path, use }] : []))
    .filter((file) => !isInputFile(file) || !isAbsolute(file.path) || existsSync(file.path)); // else one of the pod, as its backups are
}

function planFileTransfer(file: FileArgument, dirThere: string): FileTransfer {
  const { flag, path, use } = file;
  const [exists, absolutePath] = [existsSync(path), resolve(path)];
  const transfer = {
    ...file,
    name: basename(absolutePath),
    localDir: dirname(absolutePath),
    podDir: dirThere,
  };
  if (isInputFile(file)) {
    if (exists) return transfer;
    throw new UsageError(`reading ${path}: there is no such file here`, {
      next: "name one of this machine, or one of the pod by its whole path; vedette backup list has the backups",
    });
  }
  const isDir = path.endsWith("/") || (exists && statSync(path).isDirectory());
  const choosesName = use === "made" && flag === "--output" && isDir;
  if (!choosesName && (isDir || (use === "made" && exists)))
    throw new UsageError(`writing ${path}: it is there already`, { next: "choose another name" });
  try {
    accessSync(choosesName || exists ? absolutePath : transfer.localDir, constants.W_OK);
  } catch (cause) {
    throw new UsageError(`writing ${path}`, {
      cause,
      next: "name a file in a directory of yours that exists",
    });
  }
  return choosesName ? { ...transfer, name: null, localDir: absolutePath } : transfer;
}

/** Of an option that is given twice the last one counts. */
export function rewriteArgsForPod(argv: readonly string[], transfers: readonly FileTransfer[]): string[] {
  const getPodPath = ({ podDir, name }: FileTransfer) => `${podDir}/${name ?? ""}`;
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  const ownArgs = argv.slice(0, end).map((word) => {
    const argument = transfers.find(({ flag, path }) => flag === null && path === word);
    return argument === undefined ? word : getPodPath(argument);
  });
  const flags = transfers.flatMap((transfer) =>
    transfer.flag === null ? [] : [transfer.flag, getPodPath(transfer)],
  );
  return [...ownArgs, ...flags, ...argv.slice(end)];
}

const SUPPORT_BUNDLE_NAME = /^vedette-support-[\w.-]+\.tar\.gz$/;

/** By `cat`, and counted: `kubectl cp` takes no pipe such as `<(pass show redis)`, and `kubectl exec` may end early without a word. */
class PodFileCopier {
  private readonly kubectl: Kubectl;

  constructor(private readonly invocation: RemoteInvocation) {
    this.kubectl = new Kubectl(invocation.topology.kubernetes);
  }

  async createDirectories(dirs: readonly string[]): Promise<void> {
    await this.kubectl.run("making room for files", this.buildExecArgs('mkdir -p "$@"', ...dirs));
  }

  /** A file; of a directory its append-only files, and nothing else that may lie there. */
  async upload({ path, name, podDir }: FileTransfer): Promise<void> {
    if (!statSync(path).isDirectory()) return this.uploadFile(path, `${podDir}/${name}`);
    await this.createDirectories([`${podDir}/${name}`]);
    const files = readdirSync(path, { withFileTypes: true }).filter((entry) => entry.isFile());
    const stem = files.find((entry) => entry.name.endsWith(".manifest"))?.name.replace(/manifest$/, "");
    for (const file of files)
      if (stem !== undefined && file.name.startsWith(stem))
        await this.uploadFile(join(path, file.name), `${podDir}/${name}/${file.name}`);
  }

  private async uploadFile(localPath: string, podPath: string): Promise<void> {
    const activity = `sending ${localPath} to the steward's pod`;
    this.invocation.io.log(`  ${activity} ...`);
    const content = createReadStream(localPath);
    const arrived = await this.kubectl.run(
      activity,
      this.buildExecArgs('cat >"$1" && wc -c <"$1"', podPath),
      content,
    );
    assertFullyTransferred(activity, Number(arrived), content.bytesRead);
  }

  /** Nothing, where the command has written nothing. */
  async download(transfer: FileTransfer): Promise<void> {
    const list = 'cd "$1" && for file in * .[!.]*; do [ ! -f "$file" ] || stat -c "%s %n" -- "$file"; done';
    const listing = await this.kubectl.run(
      "looking for what was written",
      this.buildExecArgs(list, transfer.podDir),
    );
    // A pod that has fallen into other hands does not choose what is written here, as it could with `kubectl cp` (CVE-2019-11246).
    for (const [, bytes, name = ""] of listing.matchAll(/^(\d+) (.+)$/gm))
      if (transfer.name === null ? SUPPORT_BUNDLE_NAME.test(name) : name === transfer.name)
        await this.downloadFile(transfer, name, Number(bytes));
  }

  private async downloadFile(
    { use, localDir, podDir }: FileTransfer,
    name: string,
    bytes: number,
  ): Promise<void> {
    const { io, topology } = this.invocation;
    const [localPath, podPath] = [join(localDir, name), `${podDir}/${name}`];
    const file = createWriteStream(localPath, use === "made" ? { flags: "wx", mode: 0o600 } : {});
    try {
      await this.kubectl.runToStream(`fetching ${localPath}`, this.buildExecArgs('cat "$1"', podPath), file);
      assertFullyTransferred(`fetching ${localPath}`, file.bytesWritten, bytes);
    } catch (cause) {
      if (use === "made" && file.bytesWritten > 0) await rm(localPath, { force: true });
      const copyCommand = [
        "kubectl",
        ...this.kubectl.globalArgs,
        "cp",
        `${getSupervisorPodName(topology)}:${podPath}`,
        name,
      ].join(" ");
      throw new VedetteError(`${name} is written, but has not come here`, {
        cause,
        next: `it stays for a day: ${copyCommand}`,
      });
    }
    if (io.terminal) io.log(`it is here now: ${localPath}`);
  }

  /** Never fails: what the command has done is done. */
  async remove(...dirs: string[]): Promise<void> {
    await this.kubectl
      .run("clearing files away", this.buildExecArgs('rm -rf "$@"', ...dirs))
      .catch((error: unknown) => {
        this.invocation.io.log(`${describeError(error)}; the steward does it after a day`);
      });
  }

  private buildExecArgs(script: string, ...args: string[]): string[] {
    const inside = [
      getSupervisorPodName(this.invocation.topology),
      "--container",
      SUPERVISOR_COMPONENT,
      "--",
    ];
    return ["exec", "--stdin", ...inside, "sh", "-c", `umask 077; ${script}`, "vedette", ...args];
  }
}

function assertFullyTransferred(activity: string, arrived: number, sent: number): void {
  if (arrived !== sent)
    throw new VedetteError(`${activity}: ${arrived} of ${sent} bytes have arrived`, {
      next: "type it again",
    });
}
