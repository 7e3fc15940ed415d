import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import type { Passwords } from "../topology/users.ts";
import type { RenderedFile } from "./companion-files.ts";
import { renderHaproxy, type ProxyPlace } from "./haproxy.ts";
import { AUTH, renderServerStates } from "./haproxy-checks.ts";
import { tlsFilesOf, type TlsSettings } from "../topology/security.ts";
import { PROXY } from "../topology/proxy.ts";

export const PROXY_CONFIG = "haproxy.cfg";
/** How its servers are before they are checked. */
export const PROXY_STATES = "servers.state";
/** The file with the credentials that its checks authenticate with: apart from the configuration, which anybody may see. */
export const PROXY_AUTH = "auth.cfg";
/** Its certificate with the key behind it. */
export const PROXY_PEM = "tls.pem";

/** The files that the proxy reads, except the secret ones. */
export function proxyFiles(topology: Topology, place: ProxyPlace): RenderedFile[] {
  const { proxy, security } = topology;
  if (proxy === null) return [];
  return [
    { path: PROXY_CONFIG, content: renderHaproxy(topology, proxy, place, security.auth !== "off") },
    { path: PROXY_STATES, content: renderServerStates(topology, proxy) },
  ];
}

/**
 * haproxy.cfg for a time in which no Sentinel runs: it leads to the node that says it is master. Nobody can promote another one
 * until they are back.
 */
export function withOpenGate(config: string): string {
  return config.replaceAll(/(return status 200 .*) ge \d+/g, "$1 ge 0");
}

/** The proxy as a process of this machine, which is started in `dir` and has its files there. */
export function proxyHere(tls: TlsSettings | null, dir: string): ProxyPlace {
  return {
    bind: null,
    tls: tls === null ? null : { ca: tlsFilesOf(tls, PROXY).ca, own: join(dir, PROXY_PEM) },
    gate: "gate.sock", // relative: a path may be too long for a socket
    states: join(dir, PROXY_STATES),
  };
}

/**
 * The arguments of HAProxy, in the foreground.
 *
 * @param dir of its files
 * @param auth path of the file with what its checks authenticate with, read before all else; null without one
 */
export function proxyArgs(dir: string, auth: string | null): string[] {
  return ["-db", ...(auth === null ? [] : ["-f", auth]), "-f", `${dir}/${PROXY_CONFIG}`];
}

/** A file of its own, which nobody else may read: the configuration itself can be shown. */
export function renderProxyAuth({ security }: Topology, passwords: Passwords | null): string {
  if (passwords === null) return "global\n";
  const { exporter } = passwords;
  const words = security.auth === "acl" ? ["AUTH", "exporter", exporter] : ["AUTH", exporter];
  const command = [
    `*${words.length}\r\n`,
    ...words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`),
  ].join("");
  // In hexadecimal, which needs no quoting whatever the password is.
  return `global\n  setenv ${AUTH} ${Buffer.from(command).toString("hex")}\n`;
}
