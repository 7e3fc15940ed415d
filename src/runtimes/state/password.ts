import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { errorCode, UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { SecretSource } from "../../topology/security.ts";
import { readText, replaceFile } from "./files.ts";

/** Time for a person who has to type something to get it: ms. */
const COMMAND_MS = 30_000;

/**
 * The password of every node and Sentinel; null without one, and while one that is to be generated does not exist: then no
 * node has it either.
 */
export function readPassword({ security, baseDir }: Topology): string | null {
  const source = security.password;
  if (source === null) return null;
  const doing = `reading the password from ${placeOf(source)}`;
  const text = textFrom(source, doing, baseDir);
  return text === null ? null : checked(text.replace(/\r?\n$/, ""), doing);
}

/** Makes the password that is to be generated, once. For those who start a cluster. */
export function makePassword({ security }: Topology): void {
  const source = security.password;
  if (source?.from !== "generated" || readText(source.path) !== null) return;
  replaceFile(source.path, `${newPassword()}\n`);
}

/** Letters and digits: it stands in configurations, environments and URLs. */
export function newPassword(): string {
  return randomBytes(24).toString("hex");
}

/** The password that a file of the user's holds, fit for nodes and Sentinels. */
export function passwordFrom(file: string, doing: string): string {
  return checked(fromFile(file, doing).replace(/\r?\n$/, ""), doing);
}

function placeOf(source: SecretSource): string {
  if (source.from === "environment") return `$${source.name}`;
  return source.from === "command" ? "security.passwordCommand" : source.path;
}

function textFrom(source: SecretSource, doing: string, cwd: string): string | null {
  switch (source.from) {
    case "generated":
      return readText(source.path);
    case "file":
      return fromFile(source.path, doing);
    case "environment":
      return fromEnvironment(source.name, doing);
    case "command":
      return fromCommand(source.command, doing, cwd);
  }
}

function fromEnvironment(name: string, doing: string): string {
  const value = process.env[name];
  if (value !== undefined) return value;
  throw new UsageError(`${doing}: it is not set`, {
    next: `set it for this command and for Vedette's supervisor (the steward; under systemd by EnvironmentFile=), or use security.passwordFile`,
  });
}

function fromCommand(command: string, doing: string, cwd: string): string {
  try {
    const said = execFileSync("sh", ["-c", command], {
      cwd,
      encoding: "utf8",
      timeout: COMMAND_MS,
      stdio: ["ignore", "pipe", "inherit"],
    });
    return said.split("\n")[0] ?? "";
  } catch (cause) {
    // Not as the cause: it has what the command has printed.
    throw new UsageError(`${doing}: \`${command}\` ${howItFailed(cause)}`, { next: "try it in a shell" });
  }
}

function howItFailed(cause: unknown): string {
  const code = errorCode(cause);
  if (code === "ETIMEDOUT") return `did not end within ${COMMAND_MS / 1000} s`;
  if (code !== null) return `could not be started (${code})`;
  const { status = null } = cause as { status?: number | null };
  return `ended with ${status ?? "a signal"}`;
}

function fromFile(file: string, doing: string): string {
  const mode = statSync(file, { throwIfNoEntry: false })?.mode;
  if (mode === undefined) {
    const next = `make it, for example: (umask 077; head -c 24 /dev/urandom | base64 > ${file})`;
    throw new UsageError(`${doing}: there is no such file`, { next });
  }
  if ((mode & 0o077) !== 0) {
    throw new UsageError(`${doing}: others than its owner may read it`, {
      next: `type \`chmod 600 ${file}\``,
    });
  }
  try {
    return readText(file) ?? "";
  } catch (cause) {
    const next = errorCode(cause) === "EISDIR" ? "name a file, not a directory" : "make it readable for you";
    throw new UsageError(doing, { cause, next });
  }
}

/** @throws UsageError for what a node or Sentinel could not keep */
export function checked(password: string, doing: string): string {
  if (password === "" || /[\r\n\0]/.test(password)) {
    throw new UsageError(`${doing}: it must hold one line, the password`, { next: "write one line into it" });
  }
  if (password.includes("\uFFFD")) {
    throw new UsageError(`${doing}: it is no UTF-8, so that clients would send something else`, {
      next: "write it again as UTF-8, or choose one of letters and digits",
    });
  }
  // Sentinel writes `sentinel sentinel-pass a b` when it rewrites its file, and cannot start from that any more.
  if (/[\s"'\\]/.test(password)) {
    throw new UsageError(`${doing}: it has spaces, quotes or backslashes, which Sentinel cannot keep`, {
      next: "choose one without: base64 and hexadecimal are fine",
    });
  }
  return password;
}
