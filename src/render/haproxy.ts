import { MONITORING_HOST } from "../topology/companions.ts";
import { formatHostPort, parseBindEntry, isWildcardAddress } from "../topology/names.ts";
import {
  listAllNodes,
  getSentinelMajority,
  getMaxClients,
  getProxyTls,
  type ClusterNode,
  type Topology,
} from "../topology/model.ts";
import { getProxyCheckTimeoutMs, type ProxySettings } from "../topology/proxy.ts";
import {
  buildProbeCheck,
  toProxiedTopology,
  getProbeBackendName,
  getWatchBackendName,
  buildAdmissionCheck,
  buildAdmissionRules,
  buildWatchCheck,
  formatVerifyHostOption,
} from "./haproxy-checks.ts";

const HEADER =
  "# Rendered from the topology file: changes are made there. docs/proxy.md tells what everything is.";

/** Where the proxy's files are and where it listens, on this machine or in its container. */
export interface ProxyLayout {
  /** Where it takes clients, in place of what the topology says: all addresses of its container. */
  bind: string[] | null;
  /** Paths of PEM files: `own` is its certificate, with the key within or beside it; null for plain text. */
  tls: { ca: string; cert: string } | null;
  /** Path of the socket on which it asks itself; short, for a socket's path may not be longer than 100 bytes. */
  admissionSocket: string;
  /** Path of what `renderServerStates` gives. */
  stateFile: string;
}

/** The share of a server's client limit that proxied clients may take: the rest is for replicas, Sentinels and checks. */
const PROXIED_CLIENT_RATIO = 0.9;
/** In its environment where its start could tell: the clients for which it has files, and some left (assets/companion-start.sh). */
const MAX_CLIENTS_ENV = "VEDETTE_PLACES";
/** How long somebody may be connected without a word. */
const FIRST_BYTE_TIMEOUT = "5s";
/** A proxy that is told to take no new clients (SIGUSR1) asks nobody any more whether theirs is still the master. */
export const HAPROXY_HARD_STOP = "hard-stop-after 10s";

/**
 * haproxy.cfg. docs/decisions/proxy.md has the reasons.
 *
 * One check asks each node and each Sentinel, and keeps the answer; another one renews it at a change. `gate` says by these answers whether a node is master: in its own words
 * and in those of a majority of the Sentinels. The backends of clients ask `gate` alone, and often: as soon as either is not true any more
 * the node goes down there, and its sessions with it.
 */
export function renderHaproxyConfig(
  cluster: Topology,
  proxy: ProxySettings,
  layout: ProxyLayout,
  isAuthEnabled: boolean,
): string {
  const topology = toProxiedTopology(cluster);
  const sections = [
    renderGlobalSection(layout),
    renderDefaultsSection(topology, proxy),
    renderAdmissionFrontend(topology, layout, getSentinelMajority(cluster)),
    ...renderFrontends(topology, proxy, layout),
    // First, for HAProxy begins with the checks in this order: a node is master at its first one only when these are done.
    ...listAllNodes(topology).map((node) => renderProbeBackend(topology, proxy, node, layout, isAuthEnabled)),
    // Two at once: for the moment until the one before has asked `gate` again. Then neither.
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

function renderGlobalSection({ tls, stateFile }: ProxyLayout): string {
  return renderSection("global", [
    "log stdout format iso daemon notice",
    HAPROXY_HARD_STOP,
    // Nobody is led anywhere before the first checks, which HAProxy would spread over a whole `proxy.check`.
    "max-spread-checks 500ms",
    `server-state-file ${quotePath(stateFile)}`,
    ...(tls === null
      ? []
      : [
          "ssl-load-extra-del-ext", // tls.key beside tls.crt
          "ssl-default-bind-options ssl-min-ver TLSv1.2",
          "ssl-default-server-options ssl-min-ver TLSv1.2",
        ]),
  ]);
}

function renderDefaultsSection(topology: Topology, { checkMs }: ProxySettings): string {
  return renderSection("defaults", [
    "mode tcp",
    "load-server-state-from-file global",
    "timeout connect 2s",
    "retries 0", // at the same server: the client had better come again, and be led elsewhere
    "timeout queue 5s",
    // A client that has connected must say something within this time: a TLS handshake, and what `newcomers` waits for.
    `timeout client ${FIRST_BYTE_TIMEOUT}`,
    "timeout server 7d",
    // From then on a client may be silent for as long as it likes: the network's own keepalive finds those that are gone.
    "timeout tunnel 7d",
    "timeout client-fin 10s",
    "timeout server-fin 10s",
    "option clitcpka",
    "clitcpka-idle 60s",
    "clitcpka-intvl 10s",
    "clitcpka-cnt 3",
    `timeout check ${getProxyCheckTimeoutMs(topology.sentinel)}ms`,
    // Two in a row, the second at once: one lost packet must not throw everybody out.
    `default-server check inter ${checkMs}ms fastinter ${Math.min(100, checkMs)}ms fall 2 rise 1 init-addr libc,none`,
  ]);
}

function renderAdmissionFrontend(topology: Topology, layout: ProxyLayout, requiredVotes: number): string {
  const bind = `bind unix@${layout.admissionSocket} mode 600`;
  return renderSection("frontend gate", [
    "mode http",
    bind,
    "timeout client 5s",
    ...buildAdmissionRules(topology, requiredVotes),
  ]);
}

/**
 * One client too many is turned away, and nothing else happens: without this the proxy's own checks find no place at `gate`, and
 * everybody is thrown out.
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
 * A client speaks first, and with authentication it cannot do without: who is silent would only take the place of another. That
 * costs no node a connection. There is no limit for each address: all applications of a machine, or behind one router, have the
 * same.
 */
function listIdleClientRules({ security, proxiesBothWays }: Topology): string[] {
  if (security.auth === "off" && !proxiesBothWays) return [];
  return [
    `tcp-request inspect-delay ${FIRST_BYTE_TIMEOUT}`,
    "tcp-request content accept if { req.len gt 0 }",
    "tcp-request content reject",
  ];
}

function renderFrontends(topology: Topology, proxy: ProxySettings, layout: ProxyLayout): string[] {
  const { writePort, readPort, statsPort } = proxy;
  const listBindLines = (hosts: readonly string[], port: number, tls: string) =>
    (layout.bind ?? hosts).map((host) => `bind ${formatBindAddress(host, port)}${tls}`);
  const renderClientFrontend = (name: string, port: number, routes: string[]): string[] => {
    const [head, tls] = [`frontend ${name}`, formatBindTlsOptions(topology, layout, true)];
    const rules = [...listConnectionLimitRules(proxy), ...listIdleClientRules(topology)];
    if (tls === "" || !topology.proxiesBothWays)
      return [renderSection(head, [...listBindLines(proxy.bind, port, tls), ...rules, ...routes])];
    // A port speaks TLS or does not. So a client that begins with a handshake (0x16) is led to this same frontend once more, by a socket that does.
    const socket = `unix@${layout.admissionSocket}.${name}`;
    const bindLines = [...listBindLines(proxy.bind, port, ""), `bind ${socket} mode 600${tls}`];
    const tlsRoute = `use_backend ${name}-tls if !{ ssl_fc } { req.payload(0,1) -m bin 16 }`;
    return [
      renderSection(head, [...bindLines, ...rules, tlsRoute, ...routes]),
      renderSection(`backend ${name}-tls`, [`server itself ${socket} no-check`]),
    ];
  };
  const renderStatsFrontend = (port: number) =>
    renderSection("frontend stats", [
      "mode http",
      ...listBindLines([MONITORING_HOST], port, formatBindTlsOptions(topology, layout, false)),
      "timeout client 30s",
      "stats enable",
      "stats uri /",
      "stats refresh 5s",
    ]);
  const readRoutes = ["use_backend master if { nbsrv(replicas) eq 0 }", "default_backend replicas"];
  return [
    ...renderClientFrontend("write", writePort, ["default_backend master"]),
    ...(readPort === null ? [] : renderClientFrontend("read", readPort, readRoutes)),
    ...(statsPort === null ? [] : [renderStatsFrontend(statsPort)]),
  ];
}

/** A client that must show a certificate to a node must show it here: to the node the proxy shows its own. */
function formatBindTlsOptions(topology: Topology, { tls }: ProxyLayout, isClientPort: boolean): string {
  const settings = isClientPort ? getProxyTls(topology) : topology.security.tls;
  if (tls === null || settings === null) return "";
  const verifyMode = isClientPort ? settings.clients : "off";
  const verify = verifyMode === "off" ? "" : ` ca-file ${quotePath(tls.ca)} verify ${verifyMode}`;
  return ` ssl crt ${quotePath(tls.cert)}${verify}`;
}

function renderClientBackend(
  name: "master" | "replicas",
  rule: string,
  topology: Topology,
  layout: ProxyLayout,
): string {
  return renderSection(`backend ${name}`, [
    "log global",
    rule,
    ...buildAdmissionCheck(layout.admissionSocket),
    ...topology.redis.nodes.map((node) => formatServerLine(topology, node, layout)),
  ]);
}

function renderProbeBackend(
  topology: Topology,
  { checkMs }: ProxySettings,
  node: ClusterNode,
  layout: ProxyLayout,
  isAuthEnabled: boolean,
): string {
  return renderSection(`backend ${getProbeBackendName(node)}`, [
    "log global",
    ...buildProbeCheck(topology, node, isAuthEnabled),
    // A server that began a moment after it was asked would count as down for a whole `proxy.check`, also once it is master.
    `default-server downinter ${Math.min(500, checkMs)}ms`,
    formatServerLine(topology, node, layout),
  ]);
}

function renderWatchBackend(
  topology: Topology,
  node: ClusterNode,
  layout: ProxyLayout,
  isAuthEnabled: boolean,
): string {
  return renderSection(`backend ${getWatchBackendName(node)}`, [
    ...buildWatchCheck(topology, node, isAuthEnabled),
    formatServerLine(topology, node, layout),
  ]);
}

function formatServerLine(topology: Topology, node: ClusterNode, { tls }: ProxyLayout): string {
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
