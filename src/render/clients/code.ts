import type { Address, ClientConnectionConfig, ClientCredentials } from "./cluster.ts";

/** The key by which a client that is told `host:port` looks an address up; as Sentinel writes it. */
export function formatNatMapKey({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** A string of JavaScript, Python, Java and Go alike. */
export function toStringLiteral(text: string): string {
  return JSON.stringify(text);
}

type SnippetPart = string | readonly string[] | null;

/** The lines that are there. */
export function flattenLines(...parts: readonly SnippetPart[]): string[] {
  return parts.flatMap((part) => part ?? []);
}

/** The same as one text. */
export function joinSnippetLines(...parts: readonly SnippetPart[]): string {
  return flattenLines(...parts).join("\n");
}

export function indentLines(text: string, prefix: string): string {
  return text
    .split("\n")
    .map((line) => (line === "" ? line : prefix + line))
    .join("\n");
}

/** Seconds without a needless fraction. */
export function formatAsSeconds(ms: number): string {
  return String(ms / 1_000);
}

/** The shell line to type before a client is started; null where nothing is to be done. */
export function formatPasswordExport(auth: ClientCredentials | null): string | null {
  return auth?.command == null ? null : `export ${auth.variable}="$(${auth.command})"`;
}

/** The shell line to type for the authority's certificate; null where it lies on this machine. */
export function formatCaFetchCommand(tls: ClientConnectionConfig["tls"]): string | null {
  if (tls?.secret === undefined) return null;
  return `kubectl get secret ${tls.secret} -o jsonpath='{.data.ca\\.crt}' | base64 -d >${tls.ca}`;
}

/** Where the password and the certificates come from, as a comment at the top. */
export function renderPrerequisiteComment(
  { auth, tls }: ClientConnectionConfig,
  commentPrefix: string,
): string[] | null {
  const commentLines = flattenLines(
    auth === null
      ? null
      : `${commentPrefix} ${auth.variable}: the password of ${auth.username ?? "all"} (${auth.from}).`,
    formatPasswordExport(auth) === null ? null : `${commentPrefix}   ${formatPasswordExport(auth)}`,
    tls === null
      ? null
      : `${commentPrefix} ${formatCaFetchCommand(tls) ?? `${tls.ca} is the authority: on another machine a copy of it.`}`,
  );
  return commentLines.length === 0 ? null : [...commentLines, ""];
}

/** Where a client backs off from 0.1 s, twice as long each time and at most a second: how often it has to try. */
export function countRetriesForDuration(ms: number): number {
  const INITIAL_DELAYS_MS = [100, 200, 400, 800];
  const initialTotalMs = INITIAL_DELAYS_MS.reduce((sum, delayMs) => sum + delayMs, 0);
  return INITIAL_DELAYS_MS.length + Math.max(0, Math.ceil((ms - initialTotalMs) / 1_000));
}
