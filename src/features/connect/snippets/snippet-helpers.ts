import type { ClientConnectionConfig, ClientCredentials } from "./client-config.ts";
import type { Address } from "../../../cluster/snapshot.ts";

/** Returns the `host:port` key of an advertised address in a client's NAT map, in Sentinel's format. */
export function formatNatMapKey({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Returns a string literal that is valid in JavaScript, Python, Java and Go. */
export function toStringLiteral(text: string): string {
  return JSON.stringify(text);
}

type SnippetPart = string | readonly string[] | null;

/** Flattens lines and arrays of lines into one array, and drops null entries. */
export function flattenLines(...parts: readonly SnippetPart[]): string[] {
  return parts.flatMap((part) => part ?? []);
}

/** Joins lines and arrays of lines with newlines, and drops null entries. */
export function joinSnippetLines(...parts: readonly SnippetPart[]): string {
  return flattenLines(...parts).join("\n");
}

/** Adds a prefix to each non-empty line of a text. */
export function indentLines(text: string, prefix: string): string {
  return text
    .split("\n")
    .map((line) => (line === "" ? line : prefix + line))
    .join("\n");
}

/** Formats milliseconds as a number of seconds, without trailing zeros. */
export function formatAsSeconds(ms: number): string {
  return String(ms / 1_000);
}

/** Returns the shell command that exports the password before a client starts, or null if none is needed. */
export function formatPasswordExport(auth: ClientCredentials | null): string | null {
  return auth?.command == null ? null : `export ${auth.variable}="$(${auth.command})"`;
}

/**
 * Returns the shell command that fetches the TLS files from Kubernetes or from a plain host, or null if they are
 * local files.
 */
export function formatCaFetchCommand(tls: ClientConnectionConfig["tls"]): string | null {
  return tls?.command ?? null;
}

/**
 * Returns the comment lines at the top of a snippet that explain where to get the password and CA
 * certificate, or null if neither is needed.
 */
export function renderPrerequisiteComment(
  { auth, tls }: ClientConnectionConfig,
  commentPrefix: string,
): string[] | null {
  const commentLines = flattenLines(
    auth === null
      ? null
      : `${commentPrefix} ${auth.variable}: ${auth.username === null ? "the shared password" : `the password of user ${auth.username}`} (${auth.source}).`,
    formatPasswordExport(auth) === null ? null : `${commentPrefix}   ${formatPasswordExport(auth)}`,
    tls === null
      ? null
      : `${commentPrefix} ${formatCaFetchCommand(tls) ?? `${tls.ca} is the CA certificate. Copy it to clients on other hosts.`}`,
  );
  return commentLines.length === 0 ? null : [...commentLines, ""];
}
