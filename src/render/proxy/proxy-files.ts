import { join } from "node:path";
import type { Topology } from "../../config/topology.ts";
import type { UserPasswords } from "../../config/acl-users.ts";
import type { RenderedFile } from "../monitoring/monitoring-files.ts";
import { renderHaproxyConfig, type ProxyAddressesAndPaths } from "./haproxy-config.ts";
import { HAPROXY_AUTH_ENV, renderHaproxyServerStates } from "./haproxy-checks.ts";
import { getServerDir, getServerTlsFiles } from "../../config/server-user.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";

export const PROXY_CONFIG_FILE = "haproxy.cfg";
/** The file with the state of the proxy's servers before their first health check. */
export const PROXY_STATE_FILE = "servers.state";
/**
 * The file with the credentials for the proxy's health checks. It is separate so that the main configuration
 * contains no secrets.
 */
export const PROXY_AUTH_FILE = "auth.cfg";
/** The file with the proxy's certificate, followed by its private key. */
export const PROXY_PEM_FILE = "tls.pem";

const ADMISSION_SOCKET_FILE = "admission.sock";

/** Returns the absolute path of the socket of a local proxy's `admission` frontend. */
export function getAdmissionSocketPath(topology: Topology): string {
  return join(getServerDir(topology), "proxy", ADMISSION_SOCKET_FILE);
}

/**
 * Renders the proxy's configuration and server state files, which contain no secrets. Returns nothing if the
 * proxy is disabled.
 */
export function renderProxyFiles(topology: Topology, layout: ProxyAddressesAndPaths): RenderedFile[] {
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

/** Returns the proxy's paths for the local runtime, where it runs in `dir` and keeps its files there. */
export function getLocalProxyAddressesAndPaths(topology: Topology, dir: string): ProxyAddressesAndPaths {
  const { tls } = topology.security;
  return {
    bind: null,
    tls:
      tls === null
        ? null
        : { ca: getServerTlsFiles(topology, tls, PROXY_ID).ca, cert: join(dir, PROXY_PEM_FILE) },
    admissionSocket: ADMISSION_SOCKET_FILE, // Relative, because an absolute path may exceed the socket path limit.
    stateFile: join(dir, PROXY_STATE_FILE),
  };
}

/**
 * Returns the arguments that run HAProxy in the foreground.
 *
 * @param dir the directory that contains `haproxy.cfg`
 * @param authFile the path of the credentials file, which is loaded first; null without authentication
 */
export function buildHaproxyArgs(dir: string, authFile: string | null): string[] {
  return ["-db", ...(authFile === null ? [] : ["-f", authFile]), "-f", `${dir}/${PROXY_CONFIG_FILE}`];
}

/**
 * Renders the HAProxy file that holds the health checks' credentials. It must be kept private; `haproxy.cfg`
 * itself can be shared.
 */
export function renderProxyAuth({ security }: Topology, passwords: UserPasswords | null): string {
  if (passwords === null) return "global\n";
  const { exporter } = passwords;
  const argv = security.auth === "acl" ? ["AUTH", "exporter", exporter] : ["AUTH", exporter];
  const command = [
    `*${argv.length}\r\n`,
    ...argv.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`),
  ].join("");
  // Hexadecimal encoding needs no quoting for any password.
  return `global\n  setenv ${HAPROXY_AUTH_ENV} ${Buffer.from(command).toString("hex")}\n`;
}
