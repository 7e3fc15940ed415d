import {
  spawn,
  type ChildProcess,
  type ChildProcessWithoutNullStreams,
  type StdioOptions,
} from "node:child_process";
import { createHash } from "node:crypto";
import { lstatSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { Readable, type Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { getErrorCode, toSingleLine, VedetteError, type ErrorCode } from "../../base/errors.ts";
import type { Advice } from "../../base/remedy.ts";
import { shellQuote, shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import type { ClusterHost } from "../../config/settings/host-settings.ts";

/** The exit code with which `ssh` reports its own failures. */
export const SSH_FAILURE_CODE = 255;

const HEARTBEAT_INTERVAL_MS = 2_000;
/** How long a command that `SshSession.hold` started waits for a heartbeat before it gives up, in seconds. */
export const HEARTBEAT_TIMEOUT_S = 30;

/**
 * Host key checks, keys and bastions stay as the user has configured them. Prompts are disabled, because the hosts
 * are contacted concurrently.
 */
const SSH_OPTIONS = [
  "BatchMode=yes",
  "ControlMaster=auto",
  "ControlPersist=5m",
  "ConnectTimeout=10",
  "ServerAliveInterval=5",
  "ServerAliveCountMax=3",
  "ForwardAgent=no",
  "ForwardX11=no",
  "RemoteCommand=none",
  "LogLevel=ERROR",
];

/** Runs its arguments as root. sudo would remove SSH_CONNECTION, which contains the host's own address. */
const AS_ROOT_SCRIPT =
  'set -- env "SSH_CONNECTION=$SSH_CONNECTION" "$@"; [ "$(id -u)" = 0 ] && exec "$@"; exec sudo -n "$@"';

/** A command on a host that runs for as long as this process sends heartbeats to its standard input. */
export interface HeldCommand {
  /** Returns the first line of output that is one of `expected`. Rejects if the command exits before that. */
  waitForLine(...expected: string[]): Promise<string>;
  isRunning(): boolean;
  send(line: string): void;
  /** Closes the command's standard input, and waits briefly for it to exit. */
  release(): Promise<void>;
}

/** Runs commands as root on one host, through the system's `ssh` and a shared connection. */
export class SshSession {
  /** @param sshConfig the absolute path of the SSH configuration, or null for the user's own */
  constructor(
    readonly host: Pick<ClusterHost, "name" | "ssh">,
    private readonly sshConfig: string | null,
  ) {}

  /**
   * Runs a command and returns its stdout.
   *
   * @param action what the command does, for error messages
   * @throws {VedetteError} that names the host, if `ssh`, `sudo` or the command fails
   */
  async run(
    action: string,
    command: readonly string[],
    { input = "", signal }: { input?: string | Readable; signal?: AbortSignal } = {},
  ): Promise<string> {
    const child = this.spawn(command, "pipe");
    const { stdin, stdout, stderr } = getPipes(child);
    const source = typeof input === "string" ? Readable.from([input]) : input;
    source.on("error", () => child.kill()).pipe(stdin);
    signal?.addEventListener("abort", () => abandon(child), { once: true });
    const [code, output, errors] = await Promise.all([waitForSsh(child), text(stdout), text(stderr)]);
    if (code === 0) return output;
    throw this.createError(action, code, errors);
  }

  /** Like `run`, but pipes the command's stdout to `output`. Use it for large or binary output. */
  async runToStream(action: string, command: readonly string[], output: Writable): Promise<void> {
    const child = this.spawn(command, "pipe");
    const { stdin, stdout, stderr } = getPipes(child);
    stdin.end();
    const all = Promise.all([waitForSsh(child), text(stderr), pipeline(stdout, output)]);
    const [code, errors] = await all.finally(() => abandon(child));
    if (code !== 0) throw this.createError(action, code, errors);
  }

  /**
   * Starts a command that must exit when its standard input closes or is silent for `HEARTBEAT_TIMEOUT_S`. sshd
   * can take hours to notice a lost connection.
   */
  hold(action: string, command: readonly string[]): HeldCommand {
    const child = this.spawn(command, "pipe");
    const { stdin, stdout, stderr } = getPipes(child);
    const heartbeat = setInterval(() => stdin.write("\n"), HEARTBEAT_INTERVAL_MS);
    const exited = Promise.all([waitForSsh(child), text(stderr)]).finally(() => clearInterval(heartbeat));
    exited.catch(() => {}); // the caller need not wait for it
    let output = "";
    stdout.on("data", (chunk) => (output += String(chunk)));
    return {
      // A login script may print other lines first.
      waitForLine: (...expected) =>
        new Promise((resolve, reject) => {
          const check = () => {
            const line = output.split("\n").find((each) => expected.includes(each));
            if (line !== undefined) resolve(line);
          };
          stdout.on("data", check);
          check();
          exited.then(([code, errors]) => reject(this.createError(action, code, errors)), reject);
        }),
      isRunning: () => child.exitCode === null && child.signalCode === null,
      send: (line) => void stdin.write(`${line}\n`),
      async release() {
        clearInterval(heartbeat);
        stdin.end();
        const timeout = setTimeout(() => abandon(child), HEARTBEAT_INTERVAL_MS);
        await exited.catch(() => {});
        clearTimeout(timeout);
      },
    };
  }

  /**
   * Starts `ssh` with a command to run as root. Without a terminal, `ssh` gets its own process group, so that
   * Ctrl-C does not close the connection before the command has cleaned up.
   *
   * @param sshArgs additional arguments for `ssh`; `-tt` requests a terminal
   */
  spawn(command: readonly string[], stdio: StdioOptions, sshArgs: readonly string[] = []): ChildProcess {
    const remote = ["sh", "-c", AS_ROOT_SCRIPT, "sh", ...command].map(shellQuote).join(" ");
    const hasTerminal = sshArgs.includes("-tt");
    const args = [...this.listConnectionArgs(), ...(hasTerminal ? [] : ["-T"]), ...sshArgs];
    return spawn("ssh", [...args, "--", this.host.ssh, remote], { stdio, detached: !hasTerminal });
  }

  /** Starts `ssh` with its standard input and output connected to `HOST:PORT`, as the host resolves it. */
  connect(address: string): ChildProcessWithoutNullStreams {
    return spawn("ssh", [...this.listConnectionArgs(), "-W", address, "--", this.host.ssh]);
  }

  /** Returns the options that make `ssh` use the shared connection. */
  listConnectionArgs(): string[] {
    // %C covers the host, port and user, but not the keys and bastions of another configuration file.
    const prefix = createHash("sha256").update(String(this.sshConfig)).digest("hex").slice(0, 8);
    const options = [...SSH_OPTIONS, `ControlPath=${join(ensureControlDir(), prefix)}-%C`];
    return [...this.listConfigArgs(), ...options.flatMap((option) => ["-o", option])];
  }

  /** Returns the shell command with which the user can log in to the host. */
  formatLoginCommand(): string {
    return ["ssh", ...this.listLoginArgs()].map(shellQuoteIfNeeded).join(" ");
  }

  /** Returns the arguments of `ssh` in `formatLoginCommand`. */
  listLoginArgs(): string[] {
    return [...this.listConfigArgs(), this.host.ssh];
  }

  private listConfigArgs(): string[] {
    return this.sshConfig === null ? [] : ["-F", this.sshConfig];
  }

  private createError(action: string, code: number, stderr: string): VedetteError {
    const { reason, ...options } = explainSshFailure(code, stderr, this.formatLoginCommand()) ?? {
      reason: `${action}: ${stderr.trim().replace(/^vedette: /, "") || `exit code ${code}`}`,
      next: null,
    };
    return new VedetteError(`host ${this.host.name}: ${reason}`, options);
  }
}

/**
 * Explains a failure of `ssh` or `sudo`. Returns null if the command itself failed.
 * @param login the command with which the user can log in to the host
 */
export function explainSshFailure(
  code: number,
  stderr: string,
  login: string,
): { reason: string; next: Advice; code?: ErrorCode } | null {
  if (
    /^sudo: |sudo: (?:command )?not found|sudoers|not allowed to (?:execute|run sudo)/m.test(
      withoutSudoWarnings(stderr),
    )
  )
    return {
      reason: `the SSH user cannot run sudo without a password (${getLastLine(stderr)})`,
      next: "allow it with `USER ALL=(ALL) NOPASSWD: ALL` in /etc/sudoers.d, or log in as root",
    };
  if (code !== SSH_FAILURE_CODE) return null;
  if (/REMOTE HOST IDENTIFICATION HAS CHANGED|Host key for .* has changed/.test(stderr))
    return {
      reason: "its SSH host key has changed",
      next: `if the host was reinstalled, run \`${login}\` and follow its instructions; otherwise an attacker may be intercepting the connection`,
    };
  if (stderr.includes("Host key verification failed"))
    return {
      reason: "its SSH host key is unknown",
      next: `run \`${login}\` once, and verify the fingerprint`,
    };
  if (/Permission denied \(|Too many authentication failures/.test(stderr))
    return {
      reason: `SSH authentication failed (${getLastLine(stderr)})`,
      next: `make \`${login}\` work without a prompt, for example with \`ssh-add\``,
    };
  return {
    code: "UNREACHABLE",
    reason: `unreachable over SSH (${getLastLine(stderr) || "the connection was closed"})`,
    next: `check that \`${login}\` works`,
  };
}

/** sudo prints this warning on a host that cannot resolve its own name, and then continues. */
function withoutSudoWarnings(stderr: string): string {
  return stderr.replaceAll(/^sudo: unable to resolve host.*$/gm, "");
}

function getLastLine(stderr: string): string {
  return toSingleLine(stderr.trim().split("\n").at(-1) ?? "");
}

/** Returns the exit code of `ssh`. Rejects if it cannot be started. */
export function waitForSsh(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("exit", (code) => resolve(code ?? SSH_FAILURE_CODE));
    child.once("error", (cause) => {
      const next = getErrorCode(cause) === "ENOENT" ? "install the OpenSSH client" : null;
      reject(new VedetteError("running ssh", { cause, next }));
    });
  });
}

function getPipes({ stdin, stdout, stderr }: ChildProcess) {
  if (stdin === null || stdout === null || stderr === null) throw new Error("ssh was started without pipes");
  stdin.on("error", () => {}); // ssh exited before reading all input; its stderr has the reason
  return { stdin, stdout, stderr };
}

/** Kills `ssh` and closes its pipes, which the process of the shared connection would keep open. */
function abandon(child: ChildProcess): void {
  child.kill();
  for (const stream of child.stdio) stream?.destroy();
}

/** Returns the directory for the sockets of the shared connections. A socket's path is limited to about 100 bytes. */
function ensureControlDir(): string {
  const uid = process.getuid?.() ?? 0;
  const dir = `/tmp/vedette-ssh-${uid}`;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  // Any user could have created it first, and a socket in it gives access to the hosts.
  const stats = lstatSync(dir);
  if (stats.isDirectory() && stats.uid === uid && (stats.mode & 0o077) === 0) return dir;
  throw new VedetteError(`using ${dir} for SSH connections: other users have access to it`, {
    next: "delete it, and run the command again",
  });
}
