import { COMPANION_HOST } from "../topology/companions.ts";
import { bindAddress, isWildcard } from "../topology/names.ts";
import {
  majority,
  maxClientsOf,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology/model.ts";
import { checkPatienceMs, type ProxySettings } from "../topology/proxy.ts";
import { asProxied, nameToVerify } from "./proxied-places.ts";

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

/** In the environment of the configuration alone, never of another process: what the checks authenticate with. */
export const AUTH = "VEDETTE_AUTH";
/** Nothing shorter is an answer to INFO but an error: HAProxy then waits for more until its patience ends. */
const INFO_BYTES = 80;
/** What its server keeps free of proxied clients, so that replicas, Sentinels and checks always get in. */
const CLIENT_SHARE = 0.9;
/** In its environment where its start could tell: the clients for which it has files, and some left (assets/companion-start.sh). */
const PLACES = "VEDETTE_PLACES";
/** How long somebody may be connected without a word. */
const NEWCOMER = "5s";
/** One that is told to take no new clients (SIGUSR1) asks nobody any more whether theirs is still the master. */
export const ENDS_BY_ITSELF = "hard-stop-after 10s";

/**
 * haproxy.cfg. docs/decisions/proxy.md has the reasons.
 *
 * A backend for each node asks every Sentinel whether that node is the master. `gate` says whether a majority does. A node's
 * own check asks the node for its role and then, in the same check, `gate`: so both must be true for it to be up, and as
 * soon as one is not it goes down, and its sessions with it.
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
    ...topology.redis.nodes.map((node) => named(topology, node, place, auth)),
    master(topology, place, auth),
    ...(proxy.readPort === null ? [] : [replicas(topology, place, auth)]),
  ];
  return `${[HEADER, ...sections.map(section)].join("\n\n")}\n`;
}

interface Section {
  head: string;
  lines: string[];
}

function section({ head, lines }: Section): string {
  return [head, ...lines.map((line) => `  ${line}`)].join("\n");
}

function globals({ tls, states }: ProxyPlace): Section {
  return {
    head: "global",
    lines: [
      "log stdout format iso daemon notice",
      ENDS_BY_ITSELF,
      `server-state-file ${quoted(states)}`,
      ...(tls === null
        ? []
        : [
            "ssl-load-extra-del-ext", // tls.key beside tls.crt
            "ssl-default-bind-options ssl-min-ver TLSv1.2",
            "ssl-default-server-options ssl-min-ver TLSv1.2",
          ]),
    ],
  };
}

function defaults(topology: Topology, { checkMs }: ProxySettings): Section {
  return {
    head: "defaults",
    lines: [
      "mode tcp",
      "load-server-state-from-file global",
      "timeout connect 2s",
      "retries 0", // at the same server: the client had better come again, and be led elsewhere
      "timeout queue 5s",
      // Whoever has come must say something within this time: a TLS handshake, and what `newcomers` waits for.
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
    ],
  };
}

function gate(topology: Topology, place: ProxyPlace, votes: number): Section {
  return {
    head: "frontend gate",
    lines: [
      "mode http",
      `bind unix@${place.gate} mode 600`,
      "timeout client 5s",
      ...topology.redis.nodes.map(
        ({ id }) => `http-request return status 200 if { path /${id} } { nbsrv(named-${id}) ge ${votes} }`,
      ),
      "http-request return status 503",
    ],
  };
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
function newcomers({ security, proxiesPlainText }: Topology): string[] {
  if (security.auth === "off" && proxiesPlainText !== true) return [];
  return [
    `tcp-request inspect-delay ${NEWCOMER}`,
    "tcp-request content accept if { req.len gt 0 }",
    "tcp-request content reject",
  ];
}

function frontends(topology: Topology, proxy: ProxySettings, place: ProxyPlace): Section[] {
  const { writePort, readPort, statsPort } = proxy;
  const binds = (hosts: readonly string[], port: number, tls: string) =>
    (place.bind ?? hosts).map((host) => `bind ${listen(host, port)}${tls}`);
  const forClients = (name: string, port: number, leads: string[]): Section[] => {
    const [head, tls] = [`frontend ${name}`, tlsOfBind(topology, place, true)];
    const rules = [...places(proxy), ...newcomers(topology)];
    if (tls === "" || topology.proxiesPlainText !== true)
      return [{ head, lines: [...binds(proxy.bind, port, tls), ...rules, ...leads] }];
    // A port speaks TLS or does not. So a client that begins with a handshake (0x16) is led to this same frontend once more, by a socket that does.
    const socket = `unix@${place.gate}.${name}`;
    const both = [...binds(proxy.bind, port, ""), `bind ${socket} mode 600${tls}`];
    const again = `use_backend ${name}-tls if !{ ssl_fc } { req.payload(0,1) -m bin 16 }`;
    return [
      { head, lines: [...both, ...rules, again, ...leads] },
      { head: `backend ${name}-tls`, lines: [`server itself ${socket} no-check`] },
    ];
  };
  const stats = (port: number): Section => ({
    head: "frontend stats",
    lines: [
      "mode http",
      ...binds([COMPANION_HOST], port, tlsOfBind(topology, place, false)),
      "timeout client 30s",
      "stats enable",
      "stats uri /",
      "stats refresh 5s",
    ],
  });
  const reads = ["use_backend master if { nbsrv(replicas) eq 0 }", "default_backend replicas"];
  return [
    ...forClients("write", writePort, ["default_backend master"]),
    ...(readPort === null ? [] : forClients("read", readPort, reads)),
    ...(statsPort === null ? [] : [stats(statsPort)]),
  ];
}

/** Whoever must show a certificate to a node must show it here: to the node the proxy shows its own. */
function tlsOfBind({ security }: Topology, { tls }: ProxyPlace, clients: boolean): string {
  if (tls === null || security.tls === null) return "";
  const asked = clients ? security.tls.clients : "off";
  const verify = asked === "off" ? "" : ` ca-file ${quoted(tls.ca)} verify ${asked}`;
  return ` ssl crt ${quoted(tls.own)}${verify}`;
}

function master(topology: Topology, place: ProxyPlace, auth: boolean): Section {
  return {
    head: "backend master",
    lines: [
      "log global",
      // Two at once: for the moment in which the Sentinels change their mind one after the other. Then neither.
      "tcp-request content reject if { nbsrv(master) gt 1 }",
      ...asks(auth, "INFO replication", INFO_BYTES, ["role:master"]),
      `tcp-check connect addr unix@${place.gate}`,
      String.raw`tcp-check send-lf "GET /%[srv_name] HTTP/1.0\r\n\r\n"`,
      'tcp-check expect min-recv 12 string " 200 "',
      "default-server on-marked-down shutdown-sessions",
      ...topology.redis.nodes.map((node) => server(topology, node, place)),
    ],
  };
}

function replicas(topology: Topology, place: ProxyPlace, auth: boolean): Section {
  return {
    head: "backend replicas",
    lines: [
      "log global",
      "balance leastconn",
      ...asks(auth, "INFO replication", INFO_BYTES, ["role:slave", "master_link_status:up"]),
      "default-server on-marked-down shutdown-sessions",
      ...topology.redis.nodes.map((node) => server(topology, node, place)),
    ],
  };
}

/** Up are the Sentinels that name the node. */
function named(topology: Topology, node: RedisNode, place: ProxyPlace, auth: boolean): Section {
  const bulk = (text: string) => String.raw`\$${Buffer.byteLength(text)}\r\n${text}\r\n`;
  const answer = String.raw`*2\r\n${bulk(node.host)}${bulk(String(node.port))}`;
  return {
    head: `backend named-${node.id}`,
    lines: [
      ...asks(auth, `SENTINEL get-master-addr-by-name ${topology.name}`, 5, [answer]),
      ...topology.sentinel.nodes.map((sentinel) => server(topology, sentinel, place)),
    ],
  };
}

/** With `min-recv` an answer that is another one counts at once; without, HAProxy would wait for more of it. */
function asks(auth: boolean, command: string, bytes: number, answers: readonly string[]): string[] {
  return [
    "option tcp-check",
    "tcp-check connect default",
    ...(auth ? [`tcp-check send-binary "\${${AUTH}}"`, "tcp-check expect min-recv 3 string +OK"] : []),
    String.raw`tcp-check send "${command}\r\n"`,
    ...answers.map((text) => `tcp-check expect min-recv ${bytes} string "${text}"`),
  ];
}

function server(topology: Topology, node: ClusterNode, { tls }: ProxyPlace): string {
  const limit = node.kind === "redis" ? ` maxconn ${Math.floor(maxClientsOf(node) * CLIENT_SHARE)}` : "";
  const secured =
    tls === null
      ? ""
      : ` ssl verify required ca-file ${quoted(tls.ca)} crt ${quoted(tls.own)}${nameToVerify(topology, node)}`;
  return `server ${node.id} ${at(node.host, node.port)}${limit}${secured}`;
}

function listen(entry: string, port: number): string {
  const address = bindAddress(entry);
  if (!isWildcard(address)) return at(address, port);
  return address.includes(":") ? `:::${port}` : `*:${port}`;
}

function at(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

function quoted(path: string): string {
  return `"${path.replaceAll(/["\\$]/g, String.raw`\$&`)}"`;
}
