import { COMPANION_HOST } from "../topology/companions.ts";
import { authority, bindAddress, isWildcard } from "../topology/names.ts";
import {
  allNodes,
  majority,
  maxClientsOf,
  proxyTls,
  type ClusterNode,
  type Topology,
} from "../topology/model.ts";
import { checkPatienceMs, type ProxySettings } from "../topology/proxy.ts";
import {
  answerCheck,
  asProxied,
  backendAsking,
  backendHearing,
  gateCheck,
  gateRules,
  hearingCheck,
  nameToVerify,
} from "./haproxy-checks.ts";

const HEADER =
  "# Rendered from the topology file: changes are made there. docs/proxy.md tells what everything is.";

/** Where the proxy's files are and where it listens, on this machine or in its container. */
export interface ProxyPlace {
  /** Where it takes clients, in place of what the topology says: all addresses of its container. */
  bind: string[] | null;
  /** Paths of PEM files: `own` is its certificate, with the key within or beside it; null for plain text. */
  tls: { ca: string; own: string } | null;
  /** Path of the socket on which it asks itself; short, for a socket's path may not be longer than 100 bytes. */
  gate: string;
  /** Path of what `renderServerStates` gives. */
  states: string;
}

/** The share of a server's client limit that proxied clients may take: the rest is for replicas, Sentinels and checks. */
const CLIENT_SHARE = 0.9;
/** In its environment where its start could tell: the clients for which it has files, and some left (assets/companion-start.sh). */
const PLACES = "VEDETTE_PLACES";
/** How long somebody may be connected without a word. */
const NEWCOMER = "5s";
/** A proxy that is told to take no new clients (SIGUSR1) asks nobody any more whether theirs is still the master. */
export const ENDS_BY_ITSELF = "hard-stop-after 10s";

/**
 * haproxy.cfg. docs/decisions/proxy.md has the reasons.
 *
 * One check asks each node and each Sentinel, and keeps the answer; another one renews it at a change. `gate` says by these answers whether a node is master: in its own words
 * and in those of a majority of the Sentinels. The backends of clients ask `gate` alone, and often: as soon as either is not true any more
 * the node goes down there, and its sessions with it.
 */
export function renderHaproxy(
  cluster: Topology,
  proxy: ProxySettings,
  place: ProxyPlace,
  auth: boolean,
): string {
  const topology = asProxied(cluster);
  const sections = [
    globals(place),
    defaults(topology, proxy),
    gate(topology, place, majority(cluster)),
    ...frontends(topology, proxy, place),
    // First, for HAProxy begins with the checks in this order: a node is master at its first one only when these are done.
    ...allNodes(topology).map((node) => asking(topology, proxy, node, place, auth)),
    // Two at once: for the moment until the one before has asked `gate` again. Then neither.
    gated("master", "tcp-request content reject if { nbsrv(master) gt 1 }", topology, place),
    ...(proxy.readPort === null ? [] : [gated("replicas", "balance leastconn", topology, place)]),
    ...allNodes(topology).map((node) => hearing(topology, node, place, auth)),
  ];
  return `${[HEADER, ...sections].join("\n\n")}\n`;
}

function section(head: string, lines: readonly string[]): string {
  return [head, ...lines.map((line) => `  ${line}`)].join("\n");
}

function globals({ tls, states }: ProxyPlace): string {
  return section("global", [
    "log stdout format iso daemon notice",
    ENDS_BY_ITSELF,
    // Nobody is led anywhere before the first checks, which HAProxy would spread over a whole `proxy.check`.
    "max-spread-checks 500ms",
    `server-state-file ${quoted(states)}`,
    ...(tls === null
      ? []
      : [
          "ssl-load-extra-del-ext", // tls.key beside tls.crt
          "ssl-default-bind-options ssl-min-ver TLSv1.2",
          "ssl-default-server-options ssl-min-ver TLSv1.2",
        ]),
  ]);
}

function defaults(topology: Topology, { checkMs }: ProxySettings): string {
  return section("defaults", [
    "mode tcp",
    "load-server-state-from-file global",
    "timeout connect 2s",
    "retries 0", // at the same server: the client had better come again, and be led elsewhere
    "timeout queue 5s",
    // A client that has connected must say something within this time: a TLS handshake, and what `newcomers` waits for.
    `timeout client ${NEWCOMER}`,
    "timeout server 7d",
    // From then on a client may be silent for as long as it likes: the network's own keepalive finds those that are gone.
    "timeout tunnel 7d",
    "timeout client-fin 10s",
    "timeout server-fin 10s",
    "option clitcpka",
    "clitcpka-idle 60s",
    "clitcpka-intvl 10s",
    "clitcpka-cnt 3",
    `timeout check ${checkPatienceMs(topology.sentinel)}ms`,
    // Two in a row, the second at once: one lost packet must not throw everybody out.
    `default-server check inter ${checkMs}ms fastinter ${Math.min(100, checkMs)}ms fall 2 rise 1 init-addr libc,none`,
  ]);
}

function gate(topology: Topology, place: ProxyPlace, votes: number): string {
  const bind = `bind unix@${place.gate} mode 600`;
  return section("frontend gate", ["mode http", bind, "timeout client 5s", ...gateRules(topology, votes)]);
}

/**
 * One client too many is turned away, and nothing else happens: without this the proxy's own checks find no place at `gate`, and
 * everybody is thrown out.
 */
function places({ readPort }: ProxySettings): string[] {
  const others = readPort === null ? [] : ["tcp-request connection set-var(sess.others) fe_conn(read)"];
  const all = readPort === null ? "fe_conn(write)" : "fe_conn(write),add(sess.others)";
  return [
    `.if defined(${PLACES})`,
    ...others,
    `tcp-request connection reject if { ${all} gt "\${${PLACES}}" }`,
    ".endif",
  ];
}

/**
 * A client speaks first, and with authentication it cannot do without: who is silent would only take the place of another. That
 * costs no node a connection. There is no limit for each address: all applications of a machine, or behind one router, have the
 * same.
 */
function newcomers({ security, proxiesBothWays }: Topology): string[] {
  if (security.auth === "off" && !proxiesBothWays) return [];
  return [
    `tcp-request inspect-delay ${NEWCOMER}`,
    "tcp-request content accept if { req.len gt 0 }",
    "tcp-request content reject",
  ];
}

function frontends(topology: Topology, proxy: ProxySettings, place: ProxyPlace): string[] {
  const { writePort, readPort, statsPort } = proxy;
  const binds = (hosts: readonly string[], port: number, tls: string) =>
    (place.bind ?? hosts).map((host) => `bind ${listen(host, port)}${tls}`);
  const forClients = (name: string, port: number, leads: string[]): string[] => {
    const [head, tls] = [`frontend ${name}`, tlsOfBind(topology, place, true)];
    const rules = [...places(proxy), ...newcomers(topology)];
    if (tls === "" || !topology.proxiesBothWays)
      return [section(head, [...binds(proxy.bind, port, tls), ...rules, ...leads])];
    // A port speaks TLS or does not. So a client that begins with a handshake (0x16) is led to this same frontend once more, by a socket that does.
    const socket = `unix@${place.gate}.${name}`;
    const both = [...binds(proxy.bind, port, ""), `bind ${socket} mode 600${tls}`];
    const again = `use_backend ${name}-tls if !{ ssl_fc } { req.payload(0,1) -m bin 16 }`;
    return [
      section(head, [...both, ...rules, again, ...leads]),
      section(`backend ${name}-tls`, [`server itself ${socket} no-check`]),
    ];
  };
  const stats = (port: number) =>
    section("frontend stats", [
      "mode http",
      ...binds([COMPANION_HOST], port, tlsOfBind(topology, place, false)),
      "timeout client 30s",
      "stats enable",
      "stats uri /",
      "stats refresh 5s",
    ]);
  const reads = ["use_backend master if { nbsrv(replicas) eq 0 }", "default_backend replicas"];
  return [
    ...forClients("write", writePort, ["default_backend master"]),
    ...(readPort === null ? [] : forClients("read", readPort, reads)),
    ...(statsPort === null ? [] : [stats(statsPort)]),
  ];
}

/** A client that must show a certificate to a node must show it here: to the node the proxy shows its own. */
function tlsOfBind(topology: Topology, { tls }: ProxyPlace, clients: boolean): string {
  const settings = clients ? proxyTls(topology) : topology.security.tls;
  if (tls === null || settings === null) return "";
  const asked = clients ? settings.clients : "off";
  const verify = asked === "off" ? "" : ` ca-file ${quoted(tls.ca)} verify ${asked}`;
  return ` ssl crt ${quoted(tls.own)}${verify}`;
}

function gated(name: "master" | "replicas", rule: string, topology: Topology, place: ProxyPlace): string {
  return section(`backend ${name}`, [
    "log global",
    rule,
    ...gateCheck(place.gate),
    ...topology.redis.nodes.map((node) => server(topology, node, place)),
  ]);
}

function asking(
  topology: Topology,
  { checkMs }: ProxySettings,
  node: ClusterNode,
  place: ProxyPlace,
  auth: boolean,
): string {
  return section(`backend ${backendAsking(node)}`, [
    "log global",
    ...answerCheck(topology, node, auth),
    // A server that began a moment after it was asked would count as down for a whole `proxy.check`, also once it is master.
    `default-server downinter ${Math.min(500, checkMs)}ms`,
    server(topology, node, place),
  ]);
}

function hearing(topology: Topology, node: ClusterNode, place: ProxyPlace, auth: boolean): string {
  return section(`backend ${backendHearing(node)}`, [
    ...hearingCheck(topology, node, auth),
    server(topology, node, place),
  ]);
}

function server(topology: Topology, node: ClusterNode, { tls }: ProxyPlace): string {
  const limit = node.kind === "redis" ? ` maxconn ${Math.floor(maxClientsOf(node) * CLIENT_SHARE)}` : "";
  const secured =
    tls === null || topology.security.tls === null
      ? ""
      : ` ssl verify required ca-file ${quoted(tls.ca)} crt ${quoted(tls.own)}${nameToVerify(topology, node)}`;
  return `server ${node.id} ${authority(node)}${limit}${secured}`;
}

function listen(entry: string, port: number): string {
  const address = bindAddress(entry);
  if (!isWildcard(address)) return authority({ host: address, port });
  return address.includes(":") ? `:::${port}` : `*:${port}`;
}

function quoted(path: string): string {
  return `"${path.replaceAll(/["\\$]/g, String.raw`\$&`)}"`;
}
