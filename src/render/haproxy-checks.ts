import { listAllNodes, type ClusterNode, type RedisNode, type Topology } from "../topology/model.ts";
import { isIpAddress } from "../topology/names.ts";
import { PROXY_CLIENT_NAME, type ProxySettings } from "../topology/proxy.ts";
import { SWITCH_MASTER_CHANNEL } from "../topology/users.ts";

// How the proxy finds out who is master, in lines of haproxy.cfg, and where it looks for nodes. docs/decisions/proxy.md has the reasons.

/** In the environment of the configuration alone, never of another process: what the checks authenticate with. */
export const HAPROXY_AUTH_ENV = "VEDETTE_AUTH";
/** Nothing shorter is an answer to INFO but an error: HAProxy then waits for more until its patience ends. */
const MIN_INFO_REPLY_BYTES = 80;

export function getProbeBackendName({ id }: ClusterNode): string {
  return `asks-${id}`;
}

export function getWatchBackendName({ id }: ClusterNode): string {
  return `hears-${id}`;
}

/** The variable with what it has answered last. */
function getReplyVariable({ id }: ClusterNode): string {
  return `proc.${id.replaceAll("-", "_").replace(":", ".")}`;
}

/** Asks a node for its role, a Sentinel for the master. With `min-recv` an error counts at once; without, HAProxy would wait for more of it. */
export function buildProbeCheck({ name }: Topology, node: ClusterNode, isAuthEnabled: boolean): string[] {
  const [command, minBytes, expected] =
    node.kind === "redis"
      ? ["INFO replication", MIN_INFO_REPLY_BYTES, "role:"]
      : [`SENTINEL get-master-addr-by-name ${name}`, 5, "*2"];
  return [
    "option tcp-check",
    "tcp-check connect default",
    ...(isAuthEnabled
      ? [`tcp-check send-binary "\${${HAPROXY_AUTH_ENV}}"`, "tcp-check expect min-recv 3 string +OK"]
      : []),
    String.raw`tcp-check send "${command}\r\n"`,
    `tcp-check expect min-recv ${minBytes} string "${expected}"`,
    `tcp-check set-var(${getReplyVariable(node)}) res.payload(0,0)`,
  ];
}

/**
 * Asks the same, and then stays until the answer is out of date, so that nobody waits for the next round of checks: a Sentinel tells of
 * another master, and a node's clients are ended when its role changes (sentinelSendSlaveOf). It decides nothing, and may miss a change.
 */
export function buildWatchCheck(topology: Topology, node: ClusterNode, isAuthEnabled: boolean): string[] {
  const waitForChange =
    node.kind === "redis"
      ? // More than will ever come: HAProxy looks at what it has when the connection ends.
        ['tcp-check expect min-recv 1000 string "+OK"']
      : [
          'tcp-check expect min-recv 3 string "+OK"',
          String.raw`tcp-check send "SUBSCRIBE ${SWITCH_MASTER_CHANNEL}\r\n"`,
          'tcp-check expect string "message"',
        ];
  return [
    'description "Never up: it asks again at once when something has changed"',
    ...buildProbeCheck(topology, node, isAuthEnabled),
    String.raw`tcp-check send "CLIENT SETNAME ${PROXY_CLIENT_NAME}\r\n"`,
    ...waitForChange,
    "timeout check 1m",
    // Only on its way up is a server checked at `fastinter` after a success; a short `inter` would bound the handshake, too.
    "default-server rise 1000000000 fastinter 5ms downinter 500ms",
  ];
}

/** A condition: it answers, and with these words. */
function buildReplyCondition(node: ClusterNode, ...substrings: string[]): string {
  const matches = substrings.map((substring) => `{ var(${getReplyVariable(node)}) -m sub "${substring}" }`);
  return [`{ nbsrv(${getProbeBackendName(node)}) gt 0 }`, ...matches].join(" ");
}

/** Answers `/master/NODE` and `/replicas/NODE` with 200 where clients of that backend may be led there. */
export function buildAdmissionRules({ redis, sentinel }: Topology, requiredVotes: number): string[] {
  const encodeBulkString = (text: string) => String.raw`\$${Buffer.byteLength(text)}\r\n${text}\r\n`;
  const buildNodeRules = (node: RedisNode) => {
    const [isMasterPath, address] = [
      `{ path /master/${node.id} }`,
      encodeBulkString(node.host) + encodeBulkString(String(node.port)),
    ];
    return [
      ...sentinel.nodes.map(
        (sentinelNode) =>
          `set-var(txn.votes) var(txn.votes),add(1) if ${isMasterPath} ${buildReplyCondition(sentinelNode, address)}`,
      ),
      `return status 200 if ${isMasterPath} ${buildReplyCondition(node, "role:master")} { var(txn.votes) -m int ge ${requiredVotes} }`,
      `return status 200 if { path /replicas/${node.id} } ${buildReplyCondition(node, "role:slave", "master_link_status:up")}`,
    ];
  };
  const rules = ["set-var(txn.votes) int(0)", ...redis.nodes.flatMap(buildNodeRules), "return status 503"];
  return rules.map((rule) => `http-request ${rule}`);
}

/** Has the servers of a backend be up while `gate` says so. It does not leave the process, and so may come often. */
export function buildAdmissionCheck(socket: string): string[] {
  return [
    "option tcp-check",
    `tcp-check connect addr unix@${socket}`,
    String.raw`tcp-check send-lf "GET /%[be_name]/%[srv_name] HTTP/1.0\r\n\r\n"`,
    'tcp-check expect min-recv 12 string " 200 "',
    "default-server inter 100ms fastinter 10ms on-marked-down shutdown-sessions",
  ];
}

/**
 * How every server is at the start: down. HAProxy takes all of them for up until a check has failed, and would send the
 * first clients anywhere. The file's form is that of `show servers state`; a check that has not been made has status 1.
 */
export function renderHaproxyServerStates(topology: Topology, { readPort }: ProxySettings): string {
  const proxied = toProxiedTopology(topology);
  const { redis, security } = proxied;
  const ssl = security.tls === null ? 0 : 1; // wins over the configuration's
  const backends: [string, readonly ClusterNode[]][] = [
    ["master", redis.nodes],
    ...(readPort === null ? [] : [["replicas", redis.nodes] as [string, readonly ClusterNode[]]]),
    ...[getProbeBackendName, getWatchBackendName].flatMap((backend) =>
      listAllNodes(proxied).map((node): [string, readonly ClusterNode[]] => [backend(node), [node]]),
    ),
  ];
  const rows = backends.flatMap(([backend, nodes]) =>
    nodes.map(({ id, host, port }, i) =>
      [
        0,
        backend,
        i + 1,
        id,
        isIpAddress(host) ? host : "-",
        ...DOWN_STATE_VALUES,
        "-",
        port,
        "-",
        ssl,
        0,
        "-",
        "-",
        0,
      ].join(" "),
    ),
  );
  return `${["1", `# ${STATE_FIELDS}`, ...rows].join("\n")}\n`;
}

const STATE_FIELDS =
  "be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight " +
  "srv_time_since_last_change srv_check_status srv_check_result srv_check_health srv_check_state srv_agent_state " +
  "bk_f_forced_id srv_f_forced_id srv_fqdn srv_port srvrecord srv_use_ssl srv_check_port srv_check_addr srv_agent_addr " +
  "srv_agent_port";

/** srv_op_state to srv_f_forced_id: stopped, not in maintenance, weight 1, checks configured and enabled. */
const DOWN_STATE_VALUES = [0, 0, 1, 1, 0, 1, 0, 0, 6, 0, 0, 0];

/** Suffix of the external master's name. It cannot collide, because node names have no colon. */
const EXTERNAL_MASTER_SUFFIX = ":there";

/** Certificates that are made have the node's name; HAProxy compares names, and no addresses. */
export function formatVerifyHostOption({ security }: Topology, { id, host }: ClusterNode): string {
  if (security.tls?.own == null) return ` verifyhost ${id.replace(EXTERNAL_MASTER_SUFFIX, "")}`;
  return isIpAddress(host) ? "" : ` verifyhost ${host}`;
}

/** The topology with all places in which the proxy looks for nodes. */
export function toProxiedTopology(topology: Topology): Topology {
  return { ...topology, ...topology.proxied };
}

/** Has the proxy look at a server that is adopted, too: the Sentinels may name it. */
export function addExternalMasterToProxy(
  topology: Topology,
  { host, port }: Pick<ClusterNode, "host" | "port">,
): NonNullable<Topology["proxied"]> {
  const { redis } = toProxiedTopology(topology);
  const externalMaster = { ...redis.nodes[0], id: `adopted${EXTERNAL_MASTER_SUFFIX}`, host, port };
  return { redis: { nodes: [...redis.nodes, externalMaster] } };
}
