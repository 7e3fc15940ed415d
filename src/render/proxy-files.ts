import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import type { UserPasswords } from "../topology/users.ts";
import type { RenderedFile } from "./companion-files.ts";
import { renderHaproxyConfig, type ProxyLayout } from "./haproxy.ts";
import { HAPROXY_AUTH_ENV, renderHaproxyServerStates } from "./haproxy-checks.ts";
import { getTlsFiles, type TlsSettings } from "../topology/security.ts";
import { PROXY_ID } from "../topology/proxy.ts";

export const PROXY_CONFIG_FILE = "haproxy.cfg";
/** How its servers are before they are checked. */
export const PROXY_STATE_FILE = "servers.state";
/** The file with the credentials that its checks authenticate with: apart from the configuration, which anybody may see. */
export const PROXY_AUTH_FILE = "auth.cfg";
/** Its certificate with the key behind it. */
export const PROXY_PEM_FILE = "tls.pem";

/** The files that the proxy reads, except the secret ones. */
export function renderProxyFiles(topology: Topology, layout: ProxyLayout): RenderedFile[] {
  const { proxy, security } = topology;
  if (proxy === null) return [];
  return [
    {
      path: PROXY_CONFIG_FILE,
      content: renderHaproxyConfig(topology, proxy, layout, security.auth !== "off"),
    },
    { path: PROXY_STATE_FILE, content: renderHaproxyServerStates(topology, proxy) },
  ];
}

/**
 * haproxy.cfg for a time in which no Sentinel runs: it leads to the node that says it is master. Nobody can promote another one
 * until they are back.
 */
export function withoutSentinelVotes(config: string): string {
  return config.replaceAll(/(return status 200 .*) ge \d+/g, "$1 ge 0");
}

/** The proxy as a process of this machine, which is started in `dir` and has its files there. */
export function getLocalProxyLayout(tls: TlsSettings | null, dir: string): ProxyLayout {
  return {
    bind: null,
    tls: tls === null ? null : { ca: getTlsFiles(tls, PROXY_ID).ca, cert: join(dir, PROXY_PEM_FILE) },
    admissionSocket: "gate.sock", // relative: a path may be too long for a socket
    stateFile: join(dir, PROXY_STATE_FILE),
  };
}

/**
 * The arguments of HAProxy, in the foreground.
 *
 * @param dir of its files
 * @param auth path of the file with what its checks authenticate with, read before all else; null without one
 */
export function buildHaproxyArgs(dir: string, authFile: string | null): string[] {
  return ["-db", ...(authFile === null ? [] : ["-f", authFile]), "-f", `${dir}/${PROXY_CONFIG_FILE}`];
}

/** A file of its own, which nobody else may read: the configuration itself can be shown. */
export function renderProxyAuth({ security }: Topology, passwords: UserPasswords | null): string {
  if (passwords === null) return "global\n";
  const { exporter } = passwords;
  const argv = security.auth === "acl" ? ["AUTH", "exporter", exporter] : ["AUTH", exporter];
  const command = [
    `*${argv.length}\r\n`,
    ...argv.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`),
  ].join("");
  // In hexadecimal, which needs no quoting whatever the password is.
  return `global\n  setenv ${HAPROXY_AUTH_ENV} ${Buffer.from(command).toString("hex")}\n`;
}
