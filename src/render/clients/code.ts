import type { Address, ClientCluster, Login } from "./cluster.ts";

/** The key by which a client that is told `host:port` looks an address up; as Sentinel writes it. */
export function toldKey({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** A string of JavaScript, Python, Java and Go alike. */
export function quoted(text: string): string {
  return JSON.stringify(text);
}

type Part = string | readonly string[] | null;

/** The lines that are there. */
export function present(...parts: readonly Part[]): string[] {
  return parts.flatMap((part) => part ?? []);
}

/** The same as one text. */
export function lines(...parts: readonly Part[]): string {
  return present(...parts).join("\n");
}

export function indented(text: string, by: string): string {
  return text
    .split("\n")
    .map((line) => (line === "" ? line : by + line))
    .join("\n");
}

/** Seconds without a needless fraction. */
export function seconds(ms: number): string {
  return String(ms / 1_000);
}

/** The shell line to type before a client is started; null where nothing is to be done. */
export function exportLine(auth: Login | null): string | null {
  return auth?.command == null ? null : `export ${auth.variable}="$(${auth.command})"`;
}

/** The shell line to type for the authority's certificate; null where it lies on this machine. */
export function authorityLine(tls: ClientCluster["tls"]): string | null {
  if (tls?.secret === undefined) return null;
  return `kubectl get secret ${tls.secret} -o jsonpath='{.data.ca\\.crt}' | base64 -d >${tls.ca}`;
}

/** Where the password and the certificates come from, as a comment at the top. */
export function needs({ auth, tls }: ClientCluster, mark: string): string[] | null {
  const told = present(
    auth === null
      ? null
      : `${mark} ${auth.variable}: the password of ${auth.username ?? "all"} (${auth.from}).`,
    exportLine(auth) === null ? null : `${mark}   ${exportLine(auth)}`,
    tls === null
      ? null
      : `${mark} ${authorityLine(tls) ?? `${tls.ca} is the authority: on another machine a copy of it.`}`,
  );
  return told.length === 0 ? null : [...told, ""];
}

/** Where a client backs off from 0.1 s, twice as long each time and at most a second: how often it has to try. */
export function retriesFor(ms: number): number {
  const DOUBLING = [100, 200, 400, 800];
  const doubled = DOUBLING.reduce((sum, each) => sum + each, 0);
  return DOUBLING.length + Math.max(0, Math.ceil((ms - doubled) / 1_000));
}
