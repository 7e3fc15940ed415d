import { randomBytes } from "node:crypto";
import {
  accessSync,
  constants,
  createReadStream,
  existsSync,
  readdirSync,
  statSync,
  type WriteStream,
} from "node:fs";
import { open, rm } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import { syncToDisk } from "../../base/disk-sync.ts";
import { BROKEN_PIPE_EXIT_CODE, describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Invocation } from "../../terminal/command.ts";
import { groupArguments, replaceOptions } from "../../terminal/command-line.ts";
import type { Io } from "../../terminal/io.ts";
import { isRestorePath } from "../restore/restore-source.ts";
import { ignoreFileInGit } from "../../state/git-ignore.ts";

/** The pod or host in which a forwarded command runs. Its scripts and commands must run as the same user. */
export interface TransferTarget {
  /** Names it in messages: `the supervisor's pod`, `host db1`. */
  name: string;
  /** The directory for transferred files. A leftover file must be deleted after one day. */
  filesDir: string;
  /** The same for passwords and keys. */
  secretsDir: string;
  /** Runs a program and returns its stdout. Throws an error that starts with `activity` if it fails. */
  run(activity: string, command: readonly string[], input?: Readable | string): Promise<string>;
  /** Like `run`, but pipes stdout to `output`. */
  runToStream(activity: string, command: readonly string[], output: Writable): Promise<void>;
  /**
   * Runs a `vedette` command, attached to this process's input and output, and returns its exit code.
   *
   * @param wrapper a command that receives the program and its arguments
   * @param rewriteLine rewrites each line of output that does not go to a terminal
   */
  runVedette(
    argv: readonly string[],
    wrapper?: readonly string[],
    rewriteLine?: (line: string) => string,
  ): Promise<number>;
  /** Returns a shell command with which the user can download a file. */
  formatDownloadCommand(remotePath: string, name: string): string;
}

/**
 * A file on the user's host that a command line names. Input files are uploaded before the command runs, and
 * output files are downloaded afterward.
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
 * A local file and its location on the target. Each file gets its own directory so that it keeps its name, from
 * which `restore` detects the compression.
 */
interface FileTransfer extends FileArgument {
  /** The file name, or null if the command chooses it. */
  name: string | null;
  localDir: string;
  remoteDir: string;
}

type ParsedArguments = Pick<Invocation, "args" | "options">;
type TransferDirs = Pick<TransferTarget, "name" | "filesDir" | "secretsDir">;

const isInputFile = ({ use }: FileArgument) => use === "dump" || use === "secret";

/**
 * Runs a `vedette` command on the target and returns its exit code. Uploads its input files first, and
 * downloads its output files afterward.
 */
export async function runWithFileTransfers(
  invocation: Invocation,
  argv: readonly string[],
  target: TransferTarget,
): Promise<number> {
  const transferId = randomBytes(6).toString("hex");
  const transfers = planFileTransfers(argv, invocation, target, transferId);
  if (transfers.length === 0) return target.runVedette(argv);
  const copier = new FileCopier(invocation.io, target);
  const [filesDir, secretsDir] = [`${target.filesDir}/${transferId}`, `${target.secretsDir}/${transferId}`];
  const outputs = transfers.filter((transfer) => !isInputFile(transfer));
  const toLocalPaths = (text: string) =>
    outputs.reduce(
      (result, transfer) => result.replaceAll(`${transfer.remoteDir}/`, join(transfer.localDir, "/")),
      text,
    );
  await copier.createDirectories(transfers.map(({ remoteDir }) => remoteDir));
  try {
    for (const transfer of transfers.filter(isInputFile)) await copier.upload(transfer);
  } catch (error) {
    await copier.remove(filesDir, secretsDir);
    throw error;
  }
  // Delete passwords and keys when the command exits, even if the caller has disconnected.
  const cleanupWrapper = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -rf "$0"; exit $code', secretsDir];
  const code = await target.runVedette(
    rewriteFileArguments(argv, transfers),
    cleanupWrapper,
    outputs.length > 0 ? toLocalPaths : undefined,
  );
  // After a broken pipe, the command may still be running on the target, so the wrapper has not deleted the keys.
  if (code === BROKEN_PIPE_EXIT_CODE) await copier.remove(secretsDir);
  for (const transfer of outputs) await copier.download(transfer);
  // Keep the dump after a failure, because `restore --resume` reads it again.
  if (code === 0 || !transfers.some(({ use }) => use === "dump")) await copier.remove(filesDir);
  return code;
}

/**
 * Runs `adopt` on the target like `runWithFileTransfers`. Passes the external master's password (`REDISCLI_AUTH`)
 * through a file that is deleted when the command starts, because other users can read arguments, and neither
 * `kubectl exec` nor `ssh` forwards environment variables.
 */
export async function runWithExternalPassword(
  invocation: Invocation,
  argv: readonly string[],
  target: TransferTarget,
): Promise<number> {
  const password = process.env["REDISCLI_AUTH"] ?? "";
  if (password === "") return runWithFileTransfers(invocation, argv, target);
  const file = `${target.secretsDir}/${randomBytes(6).toString("hex")}`;
  const loadPassword = 'REDISCLI_AUTH=$(cat "$0") && export REDISCLI_AUTH && rm "$0" && exec "$@"';
  return runWithFileTransfers(invocation, argv, {
    ...target,
    async runVedette(args, wrapper = []) {
      await target.run(
        `sending the external master's password to ${target.name}`,
        buildShellCommand('mkdir -p "${1%/*}" && cat >"$1"', file),
        password,
      );
      return target.runVedette(args, [...wrapper, "sh", "-c", loadPassword, file]);
    },
  });
}

/**
 * Returns the file transfers that a command line needs.
 * @param transferId the name of the command's directories on the target
 * @throws UsageError if an input file is missing or an output file is not writable. Outputs are checked up
 *   front because a drill takes minutes.
 */
export function planFileTransfers(
  argv: readonly string[],
  parsed: ParsedArguments,
  target: TransferDirs,
  transferId: string,
): FileTransfer[] {
  return listFileArguments(argv, parsed).map((file, index) =>
    planFileTransfer(
      file,
      `${file.use === "secret" ? target.secretsDir : target.filesDir}/${transferId}/${index}`,
      target.name,
    ),
  );
}

/** Returns the command's name in a command line without `--file` and `--runtime`. */
export function findCommandName(argv: readonly string[]): string | undefined {
  return argv.find((word, index) => !word.startsWith("-") && argv[index - 1] !== "--exclude-host");
}

function listFileArguments(argv: readonly string[], { args, options }: ParsedArguments): FileArgument[] {
  const command = findCommandName(argv);
  const { out, report, identity, fromFile } = options;
  const candidates: [flag: string | null, path: unknown, use: FileArgument["use"]][] = [
    [null, command === "restore" && args.find(isRestorePath), "dump"],
    ["--identity", identity, "secret"],
    ["--ca", options.ca, "secret"],
    ["--from-file", fromFile, "secret"],
    ["--out", command === "support-bundle" && (out ?? "./"), "new-output"],
    ["--out", command === "backup" && out, "new-output"],
    ["--out", command === "report" && out, "output"],
    ["--export", options.export, "new-output"],
    ["--report", report, "output"],
  ];
  return candidates
    .flatMap(([flag, path, use]) => (typeof path === "string" ? [{ flag, path, use }] : []))
    .filter((file) => !isInputFile(file) || !isAbsolute(file.path) || existsSync(file.path)); // a missing absolute input path refers to the target, such as a backup
}

function planFileTransfer(file: FileArgument, remoteDir: string, targetName: string): FileTransfer {
  const { flag, path, use } = file;
  const [exists, absolutePath] = [existsSync(path), resolve(path)];
  const transfer = {
    ...file,
    name: basename(absolutePath),
    localDir: dirname(absolutePath),
    remoteDir,
  };
  if (isInputFile(file)) {
    if (exists) return transfer;
    throw new UsageError(`reading ${path}: no such file on this host`, {
      next: advise`specify a local file, or the absolute path of a file that ${targetName} has; run ${vedette`backup list`} to list the backups`,
    });
  }
  const isDir = path.endsWith("/") || (exists && statSync(path).isDirectory());
  const choosesName = use === "new-output" && flag === "--out" && isDir;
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

/** Rewrites a command line to use the paths on the target. */
export function rewriteFileArguments(argv: readonly string[], transfers: readonly FileTransfer[]): string[] {
  const getRemotePath = ({ remoteDir, name }: FileTransfer) => `${remoteDir}/${name ?? ""}`;
  const withArgument = groupArguments(argv).flatMap(({ flag, words }) => {
    const argument = transfers.find((transfer) => transfer.flag === null && transfer.path === words[0]);
    return flag !== null || argument === undefined ? words : [getRemotePath(argument)];
  });
  const paths = transfers.flatMap((transfer) =>
    transfer.flag === null ? [] : [[transfer.flag, getRemotePath(transfer)] as const],
  );
  return replaceOptions(withArgument, Object.fromEntries(paths));
}

const SUPPORT_BUNDLE_NAME = /^vedette-support-[\w.-]+\.tar\.gz$/;

/**
 * Copies files to and from the target with `cat`, and verifies their size. `kubectl cp` does not
 * accept a pipe such as `<(pass show redis)`, and `kubectl exec` may stop early without an error.
 */
class FileCopier {
  constructor(
    private readonly io: Io,
    private readonly target: TransferTarget,
  ) {}

  async createDirectories(dirs: readonly string[]): Promise<void> {
    await this.target.run(
      `preparing ${this.target.name} for a file transfer`,
      buildShellCommand('mkdir -p "$@"', ...dirs),
    );
  }

  /** Uploads a file. For a directory, uploads only its AOF files. */
  async upload({ path, name, remoteDir }: FileTransfer): Promise<void> {
    if (!statSync(path).isDirectory()) return this.uploadFile(path, `${remoteDir}/${name}`);
    await this.createDirectories([`${remoteDir}/${name}`]);
    const files = readdirSync(path, { withFileTypes: true }).filter((entry) => entry.isFile());
    const stem = files.find((entry) => entry.name.endsWith(".manifest"))?.name.replace(/manifest$/, "");
    for (const file of files)
      if (stem !== undefined && file.name.startsWith(stem))
        await this.uploadFile(join(path, file.name), `${remoteDir}/${name}/${file.name}`);
  }

  private async uploadFile(localPath: string, remotePath: string): Promise<void> {
    const activity = `uploading ${localPath} to ${this.target.name}`;
    this.io.log(`  ${activity} ...`);
    const content = createReadStream(localPath);
    const arrived = await this.target.run(
      activity,
      buildShellCommand('cat >"$1" && wc -c <"$1"', remotePath),
      content,
    );
    assertFullyTransferred(activity, Number(arrived), content.bytesRead);
  }

  /** Downloads an output file. Does nothing if the command did not write it. */
  async download(transfer: FileTransfer): Promise<void> {
    const list = 'cd "$1" && for file in * .[!.]*; do [ ! -f "$file" ] || stat -c "%s %n" -- "$file"; done';
    const listing = await this.target.run(
      `listing the output files of ${this.target.name}`,
      buildShellCommand(list, transfer.remoteDir),
    );
    // Accept only the expected file name, so that a compromised target cannot choose what is written locally, as
    // it could with `kubectl cp` (CVE-2019-11246).
    for (const [, bytes, name = ""] of listing.matchAll(/^(\d+) (.+)$/gm))
      if (transfer.name === null ? SUPPORT_BUNDLE_NAME.test(name) : name === transfer.name)
        await this.downloadFile(transfer, name, Number(bytes));
  }

  private async downloadFile(
    { use, localDir, remoteDir }: FileTransfer,
    name: string,
    bytes: number,
  ): Promise<void> {
    const { io, target } = this;
    const [localPath, remotePath] = [join(localDir, name), `${remoteDir}/${name}`];
    const isNew = use === "new-output";
    let file: WriteStream | null = null;
    try {
      // Open the file first, so that the cleanup knows whether this call created it.
      const handle = await (isNew ? open(localPath, "wx", 0o600) : open(localPath, "w"));
      if (isNew) ignoreFileInGit(localPath);
      file = handle.createWriteStream();
      await this.target.runToStream(
        `downloading ${localPath}`,
        buildShellCommand('cat "$1"', remotePath),
        file,
      );
      assertFullyTransferred(`downloading ${localPath}`, file.bytesWritten, bytes);
      // The remote copy is deleted next. Only a new output is known to be a regular file, which can be synced.
      if (isNew) for (const path of [localPath, localDir]) await syncToDisk(path);
    } catch (cause) {
      file?.destroy();
      if (isNew && file !== null) await rm(localPath, { force: true });
      throw new VedetteError(`${name} was written, but could not be downloaded from ${target.name}`, {
        cause,
        next: `run \`${target.formatDownloadCommand(remotePath, name)}\` to download it; the file is kept for one day`,
      });
    }
    if (io.terminal) io.log(`downloaded to ${localPath}`);
  }

  /**
   * Deletes directories on the target. Logs a failure instead of throwing, because the command itself has
   * already run.
   */
  async remove(...dirs: string[]): Promise<void> {
    await this.target
      .run(`deleting temporary files from ${this.target.name}`, buildShellCommand('rm -rf "$@"', ...dirs))
      .catch((error: unknown) => {
        this.io.log(`${describeError(error)}; they will be deleted after one day`);
      });
  }
}

function buildShellCommand(script: string, ...args: string[]): string[] {
  return ["sh", "-c", `umask 077; ${script}`, "vedette", ...args];
}

function assertFullyTransferred(activity: string, arrived: number, sent: number): void {
  if (arrived !== sent)
    throw new VedetteError(`${activity}: incomplete transfer (${arrived} of ${sent} bytes)`, {
      next: "run the command again",
    });
}
