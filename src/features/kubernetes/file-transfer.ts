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
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { isRestorePath } from "../backup/restore/prepare-restore-source.ts";
import { POD_SECRET_UPLOADS_DIR, POD_UPLOADS_DIR } from "../../render/kubernetes/pod-paths.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/supervisor-objects.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { getSupervisorPodName } from "../../runtimes/kubernetes/supervisor-pod.ts";
import { runInSupervisorPod, type OutOfClusterInvocation } from "./pod-exec.ts";

/**
 * A file on the user's host that a command line names. Input files are uploaded to the supervisor's pod
 * before the command runs, and output files are downloaded afterward.
 */

interface FileArgument {
  /** The option that names the file, or null for the positional argument of `restore`. */
  flag: string | null;
  /** The path as given on the command line. */
  path: string;
  /**
   * How the command uses the file. `dump` and `secret` are inputs. `output` is an output that may replace an
   * existing file, and `new-output` is one that must not.
   */
  use: "dump" | "secret" | "output" | "new-output";
}

/**
 * A local file and its location in the pod. Each file gets its own directory so that it keeps its name, from
 * which `restore` detects the compression.
 */
interface FileTransfer extends FileArgument {
  /** The file name, or null if the command chooses it. */
  name: string | null;
  localDir: string;
  podDir: string;
}

type ParsedArguments = Pick<OutOfClusterInvocation, "args" | "options">;

const isInputFile = ({ use }: FileArgument) => use === "dump" || use === "secret";

/**
 * Runs a command in the supervisor's pod like `runInSupervisorPod`, uploading its input files first and
 * downloading its output files afterward. The supervisor deletes the files that an interrupted command leaves
 * (see pod-housekeeping.ts).
 */
export async function runInPodWithFiles(
  invocation: OutOfClusterInvocation,
  argv: readonly string[],
): Promise<number> {
  const transferId = randomBytes(6).toString("hex");
  const transfers = planPodFileTransfers(argv, invocation, transferId);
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
  // Delete passwords and keys in the pod when the command exits, even if the caller has disconnected.
  const cleanupWrapper = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -rf "$0"; exit $code', secretsDir];
  const code = await runInSupervisorPod(
    invocation,
    rewriteArgsForPod(argv, transfers),
    cleanupWrapper,
    outputs.length > 0 ? toLocalPaths : undefined,
  );
  for (const transfer of outputs) await pod.download(transfer);
  // Keep the dump after a failure, because `restore --resume` reads it again.
  if (code === 0 || !transfers.some(({ use }) => use === "dump")) await pod.remove(filesDir);
  return code;
}

/**
 * Returns the file transfers that a command line needs.
 * @param transferId the name of the command's directories in the pod
 * @throws UsageError if an input file is missing or an output file is not writable. Outputs are checked up
 *   front because a drill takes minutes.
 */
export function planPodFileTransfers(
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
    ["--output", command === "support-bundle" && (output ?? "./"), "new-output"],
    ["--output", command === "report" && output, "output"],
    ["--export", options.export, "new-output"],
    ["--report", report, "output"],
    ["--json", json !== "-" && json, "output"],
  ];
  return candidates
    .flatMap(([flag, path, use]) => (typeof path === "string" ? [{ flag, path, use }] : []))
    .filter((file) => !isInputFile(file) || !isAbsolute(file.path) || existsSync(file.path)); // a missing absolute input path refers to the pod, such as a backup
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
    throw new UsageError(`reading ${path}: no such file on this host`, {
      next: "specify a local file, or the absolute path of a file in the supervisor's pod; run `vedette backup list` to list the backups",
    });
  }
  const isDir = path.endsWith("/") || (exists && statSync(path).isDirectory());
  const choosesName = use === "new-output" && flag === "--output" && isDir;
  if (!choosesName && (isDir || (use === "new-output" && exists)))
    throw new UsageError(`writing ${path}: the path already exists`, {
      next: "choose a different file name",
    });
  try {
    accessSync(choosesName || exists ? absolutePath : transfer.localDir, constants.W_OK);
  } catch (cause) {
    throw new UsageError(`writing ${path}`, {
      cause,
      next: "specify a file in an existing directory that you can write to",
    });
  }
  return choosesName ? { ...transfer, name: null, localDir: absolutePath } : transfer;
}

/**
 * Rewrites a command line to use the paths in the pod. File options are appended, because the last occurrence
 * of an option takes precedence.
 */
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

/**
 * Copies files to and from the supervisor's pod with `cat`, and verifies their size. `kubectl cp` does not
 * accept a pipe such as `<(pass show redis)`, and `kubectl exec` may stop early without an error.
 */
class PodFileCopier {
  private readonly kubectl: Kubectl;

  constructor(private readonly invocation: OutOfClusterInvocation) {
    this.kubectl = new Kubectl(invocation.topology.kubernetes);
  }

  async createDirectories(dirs: readonly string[]): Promise<void> {
    await this.kubectl.run(
      "creating transfer directories in the supervisor's pod",
      this.buildExecArgs('mkdir -p "$@"', ...dirs),
    );
  }

  /** Uploads a file. For a directory, uploads only its AOF files. */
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
    const activity = `uploading ${localPath} to the supervisor's pod`;
    this.invocation.io.log(`  ${activity} ...`);
    const content = createReadStream(localPath);
    const arrived = await this.kubectl.run(
      activity,
      this.buildExecArgs('cat >"$1" && wc -c <"$1"', podPath),
      content,
    );
    assertFullyTransferred(activity, Number(arrived), content.bytesRead);
  }

  /** Downloads an output file. Does nothing if the command did not write it. */
  async download(transfer: FileTransfer): Promise<void> {
    const list = 'cd "$1" && for file in * .[!.]*; do [ ! -f "$file" ] || stat -c "%s %n" -- "$file"; done';
    const listing = await this.kubectl.run(
      "listing the output files in the supervisor's pod",
      this.buildExecArgs(list, transfer.podDir),
    );
    // Accept only the expected file name, so that a compromised pod cannot choose what is written locally, as
    // it could with `kubectl cp` (CVE-2019-11246).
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
    const file = createWriteStream(localPath, use === "new-output" ? { flags: "wx", mode: 0o600 } : {});
    try {
      await this.kubectl.runToStream(
        `downloading ${localPath}`,
        this.buildExecArgs('cat "$1"', podPath),
        file,
      );
      assertFullyTransferred(`downloading ${localPath}`, file.bytesWritten, bytes);
    } catch (cause) {
      if (use === "new-output" && file.bytesWritten > 0) await rm(localPath, { force: true });
      const copyCommand = [
        "kubectl",
        ...this.kubectl.globalArgs,
        "cp",
        `${getSupervisorPodName(topology)}:${podPath}`,
        name,
      ].join(" ");
      throw new VedetteError(`${name} was written in the supervisor's pod, but could not be downloaded`, {
        cause,
        next: `run \`${copyCommand}\` to download it; the file is kept in the pod for one day`,
      });
    }
    if (io.terminal) io.log(`downloaded to ${localPath}`);
  }

  /**
   * Deletes directories in the pod. Logs a failure instead of throwing, because the command itself has
   * already run.
   */
  async remove(...dirs: string[]): Promise<void> {
    await this.kubectl
      .run("deleting temporary files in the supervisor's pod", this.buildExecArgs('rm -rf "$@"', ...dirs))
      .catch((error: unknown) => {
        this.invocation.io.log(`${describeError(error)}; the supervisor will delete them after one day`);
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
    throw new VedetteError(`${activity}: incomplete transfer (${arrived} of ${sent} bytes)`, {
      next: "run the command again",
    });
}
