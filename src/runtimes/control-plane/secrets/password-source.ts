import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { getErrorCode, UsageError } from "../../../base/errors.ts";
import { toPasswordError, validatePassword, withPasswordSource } from "../../../base/password-rules.ts";
import { advise, shell } from "../../../base/remedy.ts";
import { readSharedUserText } from "../../../base/user-files.ts";
import { decodeUserText, UserTextError } from "../../../base/user-text.ts";
import type { Topology } from "../../../config/topology.ts";
import type { SecretSource } from "../../../config/settings/security-settings.ts";
import { readText, replaceFile } from "../../../state/state-files.ts";

/** Timeout for `security.passwordCommand`, in ms. Long enough for a user to answer a prompt. */
const PASSWORD_COMMAND_TIMEOUT_MS = 30_000;

/**
 * Reads the password of the nodes and Sentinels from its configured source.
 *
 * Returns null if no password is configured, or if a generated password does not exist yet, in which case no
 * node has it either.
 */
export function readPassword({ security, baseDir }: Topology): string | null {
  return security.password && readPasswordFromSource(security.password, baseDir, "security.passwordCommand");
}

/**
 * Reads and validates a password. Returns null if it belongs in the state directory and does not exist yet.
 *
 * @param baseDir the directory in which a command runs
 * @param commandKey the configuration key that errors name if the source is a command
 * @throws {UsageError} if the source is missing or unusable
 */
export function readPasswordFromSource(
  source: SecretSource,
  baseDir: string,
  commandKey: string,
): string | null {
  const action = `reading the password from ${formatSourceLocation(source, commandKey)}`;
  const text = readSource(source, action, baseDir);
  return text === null ? null : validatePassword(text.replace(/\r?\n$/, ""), action);
}

/**
 * Generates the password if it is configured as generated and does not exist yet. Call this before starting a
 * cluster.
 */
export function ensureGeneratedPassword({ security }: Topology): void {
  const source = security.password;
  if (source?.from !== "generated" || readText(source.path) !== null) return;
  replaceFile(source.path, `${generatePassword()}\n`);
}

/**
 * Generates a random hexadecimal password, which needs no escaping in configuration files, environment
 * variables or URLs.
 */
export function generatePassword(): string {
  return randomBytes(24).toString("hex");
}

/** Reads a password from a user-supplied file and checks that nodes and Sentinels can use it. */
export function readPasswordFile(file: string, action: string): string {
  return validatePassword(readFromFile(file, action).replace(/\r?\n$/, ""), action);
}

function formatSourceLocation(source: SecretSource, commandKey: string): string {
  if (source.from === "environment") return `$${source.name}`;
  return source.from === "command" ? commandKey : source.path;
}

function readSource(source: SecretSource, action: string, cwd: string): string | null {
  switch (source.from) {
    case "generated":
      return readText(source.path);
    case "file":
      return readFromFile(source.path, action);
    case "environment":
      return readFromEnvironment(source.name, action);
    case "command":
      return readFromCommand(source.command, action, cwd);
  }
}

function readFromEnvironment(name: string, action: string): string {
  const value = process.env[name];
  if (value !== undefined) return value;
  throw new UsageError(`${action}: the environment variable is not set`, {
    next: "set the variable for this command and for the supervisor (with EnvironmentFile= under systemd), or use passwordFile instead",
  });
}

function readFromCommand(command: string, action: string, cwd: string): string {
  let output: Buffer;
  try {
    output = execFileSync("sh", ["-c", command], {
      cwd,
      timeout: PASSWORD_COMMAND_TIMEOUT_MS,
      stdio: ["ignore", "pipe", "inherit"],
    });
  } catch (cause) {
    // Do not attach the error as the cause: it contains the command's output, which may be the password.
    throw new UsageError(`${action}: \`${command}\` ${describeCommandFailure(cause)}`, {
      next: "run the command in a shell to find the problem",
    });
  }
  // Later lines, such as the notes of a password manager, may have any encoding.
  const firstLine = output.subarray(0, output.includes("\n") ? output.indexOf("\n") : undefined);
  return withPasswordSource(action, () => decodeUserText(firstLine, { keepsBom: true })).split("\n")[0] ?? "";
}

function describeCommandFailure(cause: unknown): string {
  const code = getErrorCode(cause);
  if (code === "ETIMEDOUT") return `timed out after ${PASSWORD_COMMAND_TIMEOUT_MS / 1000} s`;
  if (code !== null) return `could not be started (${code})`;
  const { status = null } = cause as { status?: number | null };
  return status === null ? "was killed by a signal" : `exited with code ${status}`;
}

function readFromFile(file: string, action: string): string {
  const mode = statSync(file, { throwIfNoEntry: false })?.mode;
  if (mode === undefined) {
    const next = `if clients already use this password, restore the file, because a new password locks them out; otherwise create it with: (umask 077; head -c 24 /dev/urandom | base64 > ${file})`;
    throw new UsageError(`${action}: the file does not exist`, { next });
  }
  if ((mode & 0o077) !== 0) {
    throw new UsageError(`${action}: the file is accessible to users other than its owner`, {
      next: advise`run ${shell`chmod 600 ${file}`}`,
    });
  }
  try {
    return readSharedUserText(file);
  } catch (cause) {
    if (cause instanceof UserTextError) throw toPasswordError(action, cause);
    const next =
      getErrorCode(cause) === "EISDIR"
        ? "specify a file, not a directory"
        : "make the file readable by your user";
    throw new UsageError(action, { cause, next });
  }
}
