import { formatHostPort, parseBindEntry, isWildcardAddress } from "../../config/names-and-addresses.ts";
import {
  listAllNodes,
  getSentinelMajority,
  getMaxClients,
  type ClusterNode,
  type Topology,
} from "../../config/topology.ts";
import {
  getProxyCheckTimeoutMs,
  listProxyBindAddresses,
  type ProxySettings,
} from "../../config/settings/proxy-settings.ts";
import {
  buildHaproxyRoleProbeCheck,
  toProxiedTopology,
  getHaproxyProbeBackendName,
  getHaproxyWatchBackendName,
  buildHaproxyAdmissionCheck,
  buildHaproxyAdmissionRules,
  buildHaproxyRoleWatchCheck,
  formatVerifyHostOption,
} from "./haproxy-checks.ts";

const HEADER =
  "# Generated from vedette.yaml. Edit that file instead of this one. See docs/guides/proxy.md for details.";

/** The proxy's bind addresses and file paths, either on the host or in its container. */
export interface ProxyAddressesAndPaths {
  /**
   * Overrides the configured bind addresses, e.g. to listen on all addresses of a container. Null uses the
   * configured ones.
   */
  bind: string[] | null;
  /**
   * The paths of the CA certificate and of the proxy's certificate, whose key is in the same or an adjacent
   * PEM file. Null for plaintext.
   */
  tls: { ca: string; cert: string } | null;
  /**
   * The path of the Unix socket through which HAProxy queries its own `admission` frontend. Must be short: socket
   * paths are limited to about 100 bytes.
   */
  admissionSocket: string;
  /** The path of the server state file; see `renderHaproxyServerStates`. */
  stateFile: string;
}

/**
 * The fraction of a node's `maxclients` that proxied clients may use. The rest is reserved for replicas,
 * Sentinels and health checks.
 */
const PROXIED_CLIENT_RATIO = 0.9;
/**
 * The environment variable with the proxy's client limit. `assets/aux-service-start.sh` derives it, with a
 * margin, from the open file limit if there is one.
 */
const MAX_CLIENTS_ENV = "VEDETTE_MAX_CLIENTS";
/** How long a new client may stay connected without sending data. */
const FIRST_BYTE_TIMEOUT = "5s";
/**
 * Limits the duration of a graceful stop (SIGUSR1). A stopping HAProxy runs no health checks, so its
 * remaining clients could stay connected to a former master.
 */
const HAPROXY_HARD_STOP = "hard-stop-after 10s";

/** On plain hosts, the `admission` frontend responds to this path with 200 while the proxy routes to a master. */
export const PROXY_READY_PATH = "/ready";

/**
 * Renders `haproxy.cfg`. See docs/decisions/proxy.md for the rationale.
 *
 * One health check per node and Sentinel queries it and stores the reply; a second check refreshes that reply
 * as soon as something changes. The `admission` frontend treats a node as master only if the node itself and a
 * majority of the Sentinels report it as master. The client backends poll only `admission`, at a short interval.
 * When either condition fails, the node is marked down and its sessions are closed.
 */
export function renderHaproxyConfig(
  cluster: Topology,
  proxy: ProxySettings,
  layout: ProxyAddressesAndPaths,
  isAuthEnabled: boolean,
): string {
  const topology = toProxiedTopology(cluster);
  const sections = [
    renderGlobalSection(layout),
    renderDefaultsSection(topology, proxy),
    renderAdmissionFrontend(topology, layout, getSentinelMajority(cluster)),
    ...renderFrontends(topology, proxy, layout),
    // List these first. HAProxy starts checks in file order, and a master passes its first check only if
    // these have already run.
    ...listAllNodes(topology).map((node) => renderProbeBackend(topology, proxy, node, layout, isAuthEnabled)),
    // Two masters can be up until the old one's next `admission` check. Reject connections during that time.
    renderClientBackend("master", "tcp-request content reject if { nbsrv(master) gt 1 }", topology, layout),
    ...(proxy.readPort === null
      ? []
      : [renderClientBackend("replicas", "balance leastconn", topology, layout)]),
    ...listAllNodes(topology).map((node) => renderWatchBackend(topology, node, layout, isAuthEnabled)),
  ];
  return `${[HEADER, ...sections].join("\n\n")}\n`;
}

function renderSection(head: string, lines: readonly string[]): string {
  return [head, ...lines.map((line) => `  ${line}`)].join("\n");
}

function renderGlobalSection({ tls, stateFile }: ProxyAddressesAndPaths): string {
  return renderSection("global", [
    "log stdout format iso daemon notice",
    HAPROXY_HARD_STOP,
    // No client is routed before the first checks, which HAProxy would otherwise stagger over a full
    // `proxy.checkInterval` interval.
    "max-spread-checks 500ms",
    `server-state-file ${quotePath(stateFile)}`,
    ...(tls === null
      ? []
      : [
          "ssl-load-extra-del-ext", // Load tls.key from the directory of tls.crt.
          "ssl-default-bind-options ssl-min-ver TLSv1.2",
          "ssl-default-server-options ssl-min-ver TLSv1.2",
        ]),
  ]);
}

function renderDefaultsSection(topology: Topology, { checkIntervalMs }: ProxySettings): string {
  return renderSection("defaults", [
    "mode tcp",
    "load-server-state-from-file global",
    "timeout connect 2s",
    "retries 0", // A retry would use the same server. A client that reconnects can be routed to another.
    "timeout queue 5s",
    // A new client must complete the TLS handshake and send its first bytes (see `listIdleClientRules`)
    // within this time.
    `timeout client ${FIRST_BYTE_TIMEOUT}`,
    "timeout server 7d",
    // Established connections may stay idle. TCP keepalive detects dead clients.
    "timeout tunnel 7d",
    "timeout client-fin 10s",
    "timeout server-fin 10s",
    "option clitcpka",
    "clitcpka-idle 60s",
    "clitcpka-intvl 10s",
    "clitcpka-cnt 3",
    `timeout check ${getProxyCheckTimeoutMs(topology.sentinel)}ms`,
    // Require two consecutive failures, with a quick second check, so that one lost packet does not
    // disconnect all clients.
    `default-server check inter ${checkIntervalMs}ms fastinter ${Math.min(100, checkIntervalMs)}ms fall 2 rise 1 init-addr libc,none`,
  ]);
}

function renderAdmissionFrontend(
  topology: Topology,
  layout: ProxyAddressesAndPaths,
  requiredVotes: number,
): string {
  const bind = `bind unix@${layout.admissionSocket} mode 600`;
  return renderSection("frontend admission", [
    "mode http",
    bind,
    "timeout client 5s",
    ...(topology.hosts.length === 0
      ? []
      : [`http-request return status 200 if { path ${PROXY_READY_PATH} } { nbsrv(master) eq 1 }`]),
    ...buildHaproxyAdmissionRules(topology, requiredVotes),
  ]);
}

/**
 * Returns the rules that reject clients above the connection limit. Without them, clients could use up the
 * connections that the proxy's own `admission` checks need, and every session would be closed.
 */
function listConnectionLimitRules({ readPort }: ProxySettings): string[] {
  const countReadClients =
    readPort === null ? [] : ["tcp-request connection set-var(sess.others) fe_conn(read)"];
  const totalConnections = readPort === null ? "fe_conn(write)" : "fe_conn(write),add(sess.others)";
  return [
    `.if defined(${MAX_CLIENTS_ENV})`,
    ...countReadClients,
    `tcp-request connection reject if { ${totalConnections} gt "\${${MAX_CLIENTS_ENV}}" }`,
    ".endif",
  ];
}

/**
 * Returns the rules that reject a client that sends no data, before it uses a connection to a node. With
 * authentication, a real client always sends a command immediately.
 *
 * There is no per-address limit, because all applications on one host or behind one NAT gateway share an
 * address.
 */
function listIdleClientRules({ security }: Topology): string[] {
  if (security.auth === "off") return [];
  return [
    `tcp-request inspect-delay ${FIRST_BYTE_TIMEOUT}`,
    "tcp-request content accept if { req.len gt 0 }",
    "tcp-request content reject",
  ];
}

function renderFrontends(topology: Topology, proxy: ProxySettings, layout: ProxyAddressesAndPaths): string[] {
  const { writePort, readPort } = proxy;
  const bind = listProxyBindAddresses(topology);
  const listBindLines = (hosts: readonly string[], port: number, tls: string) =>
    (layout.bind ?? hosts).map((host) => `bind ${formatBindAddress(host, port)}${tls}`);
  // `transparent` binds an address that the host does not have yet. Without privileges, it uses IP_FREEBIND.
  const needsVirtualIpBind =
    proxy.virtualIp !== null &&
    topology.localHost !== null &&
    !bind.map(parseBindEntry).some((address) => ["*", "0.0.0.0"].includes(address));
  const listClientBindLines = (port: number, tls: string) => [
    ...listBindLines(bind, port, tls),
    ...(needsVirtualIpBind ? [`bind ${proxy.virtualIp}:${port} transparent${tls}`] : []),
  ];
  const renderClientFrontend = (name: string, port: number, routes: string[]): string => {
    const [head, tls] = [`frontend ${name}`, formatBindTlsOptions(topology, layout)];
    const rules = [...listConnectionLimitRules(proxy), ...listIdleClientRules(topology)];
    return renderSection(head, [...listClientBindLines(port, tls), ...rules, ...routes]);
  };
  const readRoutes = ["use_backend master if { nbsrv(replicas) eq 0 }", "default_backend replicas"];
  return [
    renderClientFrontend("write", writePort, ["default_backend master"]),
    ...(readPort === null ? [] : [renderClientFrontend("read", readPort, readRoutes)]),
  ];
}

/**
 * Returns the TLS options of a `bind` line. The proxy enforces the nodes' client certificate policy itself,
 * because the nodes see only the proxy's certificate.
 */
function formatBindTlsOptions(topology: Topology, { tls }: ProxyAddressesAndPaths): string {
  const settings = topology.security.tls;
  if (tls === null || settings === null) return "";
  const verifyMode = settings.clients;
  const verify = verifyMode === "off" ? "" : ` ca-file ${quotePath(tls.ca)} verify ${verifyMode}`;
  return ` ssl crt ${quotePath(tls.cert)}${verify}`;
}

function renderClientBackend(
  name: "master" | "replicas",
  rule: string,
  topology: Topology,
  layout: ProxyAddressesAndPaths,
): string {
  return renderSection(`backend ${name}`, [
    "log global",
    rule,
    ...buildHaproxyAdmissionCheck(layout.admissionSocket),
    ...topology.redis.nodes.map((node) => formatServerLine(topology, node, layout)),
  ]);
}

function renderProbeBackend(
  topology: Topology,
  { checkIntervalMs }: ProxySettings,
  node: ClusterNode,
  layout: ProxyAddressesAndPaths,
  isAuthEnabled: boolean,
): string {
  return renderSection(`backend ${getHaproxyProbeBackendName(node)}`, [
    "log global",
    ...buildHaproxyRoleProbeCheck(topology, node, isAuthEnabled),
    // Recheck a down server sooner. Otherwise, one that starts just after a check would stay down for a full
    // `proxy.checkInterval` interval, even as master.
    `default-server downinter ${Math.min(500, checkIntervalMs)}ms`,
    formatServerLine(topology, node, layout),
  ]);
}

function renderWatchBackend(
  topology: Topology,
  node: ClusterNode,
  layout: ProxyAddressesAndPaths,
  isAuthEnabled: boolean,
): string {
  return renderSection(`backend ${getHaproxyWatchBackendName(node)}`, [
    ...buildHaproxyRoleWatchCheck(topology, node, isAuthEnabled),
    formatServerLine(topology, node, layout),
  ]);
}

function formatServerLine(topology: Topology, node: ClusterNode, { tls }: ProxyAddressesAndPaths): string {
  const limit =
    node.kind === "redis" ? ` maxconn ${Math.floor(getMaxClients(node) * PROXIED_CLIENT_RATIO)}` : "";
  const tlsOptions =
    tls === null || topology.security.tls === null
      ? ""
      : ` ssl verify required ca-file ${quotePath(tls.ca)} crt ${quotePath(tls.cert)}${formatVerifyHostOption(topology, node)}`;
  return `server ${node.id} ${formatHostPort(node)}${limit}${tlsOptions}`;
}

function formatBindAddress(entry: string, port: number): string {
  const address = parseBindEntry(entry);
  if (!isWildcardAddress(address)) return formatHostPort({ host: address, port });
  return address.includes(":") ? `:::${port}` : `*:${port}`;
}

function quotePath(path: string): string {
  return `"${path.replaceAll(/["\\$]/g, String.raw`\$&`)}"`;
}
