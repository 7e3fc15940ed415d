import { listAllNodes, type ClusterNode, type RedisNode, type Topology } from "../../config/topology.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import { PROXY_CLIENT_NAME, type ProxySettings } from "../../config/settings/proxy-settings.ts";
import { SWITCH_MASTER_CHANNEL } from "../../config/acl-users.ts";

// Builds the haproxy.cfg health checks that identify the master, and the list of servers to check. See
// docs/decisions/proxy.md for the rationale.

/**
 * The variable with the `AUTH` command that the health checks send. It is set only within HAProxy's
 * configuration, never in another process's environment.
 */
export const HAPROXY_AUTH_ENV = "VEDETTE_AUTH";
/**
 * The minimum size of an `INFO` reply, in bytes. Only an error is shorter, and HAProxy then waits for more
 * data until the check times out.
 */
const MIN_INFO_REPLY_BYTES = 80;

/** Returns the name of the HAProxy backend that polls a node or Sentinel and stores its reply. */
export function getHaproxyProbeBackendName({ id }: ClusterNode): string {
  return `probe-${id}`;
}

/**
 * Returns the name of the HAProxy backend that stays connected to a node or Sentinel to detect changes
 * between polls.
 */
export function getHaproxyWatchBackendName({ id }: ClusterNode): string {
  return `watch-${id}`;
}

/** Returns the name of the HAProxy variable that holds a node's last reply. */
function getReplyVariable({ id }: ClusterNode): string {
  return `proc.${id.replaceAll("-", "_").replace(":", ".")}`;
}

/**
 * Returns the HAProxy check that queries a node's role, or a Sentinel's master address, and stores the reply.
 * With `min-recv`, an error reply fails the check immediately; otherwise HAProxy would wait for more data.
 */
export function buildHaproxyRoleProbeCheck(
  { name }: Topology,
  node: ClusterNode,
  isAuthEnabled: boolean,
): string[] {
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
 * Returns the HAProxy check that refreshes a stored reply without waiting for the next poll. It runs
 * `buildHaproxyRoleProbeCheck` and then blocks until the reply is outdated: a Sentinel announces a new master, or a
 * node's clients are killed because its role changes (sentinelSendSlaveOf). Its own status affects no
 * routing, and it may miss a change.
 */
export function buildHaproxyRoleWatchCheck(
  topology: Topology,
  node: ClusterNode,
  isAuthEnabled: boolean,
): string[] {
  const waitForChange =
    node.kind === "redis"
      ? // Expect more bytes than will ever arrive, so that HAProxy evaluates the reply only when the connection closes.
        ['tcp-check expect min-recv 1000 string "+OK"']
      : [
          'tcp-check expect min-recv 3 string "+OK"',
          String.raw`tcp-check send "SUBSCRIBE ${SWITCH_MASTER_CHANNEL}\r\n"`,
          'tcp-check expect string "message"',
        ];
  return [
    'description "Always down by design: refreshes the probe result as soon as something changes"',
    ...buildHaproxyRoleProbeCheck(topology, node, isAuthEnabled),
    String.raw`tcp-check send "CLIENT SETNAME ${PROXY_CLIENT_NAME}\r\n"`,
    ...waitForChange,
    "timeout check 1m",
    // HAProxy uses `fastinter` after a success only while a server is rising, so it never finishes rising. A
    // short `inter` would also limit the handshake time.
    "default-server rise 1000000000 fastinter 5ms downinter 500ms",
  ];
}

/**
 * Returns an HAProxy condition that is true if a node is reachable and its last reply contains all given
 * substrings.
 */
function buildReplyCondition(node: ClusterNode, ...substrings: string[]): string {
  const matches = substrings.map((substring) => `{ var(${getReplyVariable(node)}) -m sub "${substring}" }`);
  return [`{ nbsrv(${getHaproxyProbeBackendName(node)}) gt 0 }`, ...matches].join(" ");
}

/**
 * Returns the rules of the `admission` frontend. It responds to `/master/NODE` and `/replicas/NODE` with 200 if
 * that backend may route clients to the node, and otherwise with 503.
 */
export function buildHaproxyAdmissionRules({ redis, sentinel }: Topology, requiredVotes: number): string[] {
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

/**
 * Returns the check that keeps a client backend's servers up only while the `admission` frontend admits them. The
 * request stays within HAProxy, so it can run frequently.
 */
export function buildHaproxyAdmissionCheck(socket: string): string[] {
  return [
    "option tcp-check",
    `tcp-check connect addr unix@${socket}`,
    String.raw`tcp-check send-lf "GET /%[be_name]/%[srv_name] HTTP/1.0\r\n\r\n"`,
    'tcp-check expect min-recv 12 string " 200 "',
    "default-server inter 100ms fastinter 10ms on-marked-down shutdown-sessions",
  ];
}

/**
 * Renders HAProxy's server state file, in which every server starts as down. By default, HAProxy assumes that
 * a server is up until a check fails, and would route the first clients to any node.
 *
 * The format is that of `show servers state`. Check status 1 means that no check has run yet.
 */
export function renderHaproxyServerStates(topology: Topology, { readPort }: ProxySettings): string {
  const proxied = toProxiedTopology(topology);
  const { redis, security } = proxied;
  const ssl = security.tls === null ? 0 : 1; // This value overrides the configuration's `ssl` setting.
  const backends: [string, readonly ClusterNode[]][] = [
    ["master", redis.nodes],
    ...(readPort === null ? [] : [["replicas", redis.nodes] as [string, readonly ClusterNode[]]]),
    ...[getHaproxyProbeBackendName, getHaproxyWatchBackendName].flatMap((backend) =>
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

/**
 * The fields from `srv_op_state` to `srv_f_forced_id`: stopped, not in maintenance, weight 1, checks
 * configured and enabled.
 */
const DOWN_STATE_VALUES = [0, 0, 1, 1, 0, 1, 0, 0, 6, 0, 0, 0];

/** Suffix of the external master's name. It cannot collide, because node names have no colon. */
const EXTERNAL_MASTER_SUFFIX = ":there";

/**
 * Returns the `verifyhost` option for a server. Generated certificates contain the node's name. Any other
 * certificate is verified against the host name, unless it is an IP address, which HAProxy cannot match.
 */
export function formatVerifyHostOption({ security }: Topology, { id, host }: ClusterNode): string {
  if (security.tls?.providedFiles == null && !id.endsWith(EXTERNAL_MASTER_SUFFIX)) return ` verifyhost ${id}`;
  return isIpAddress(host) ? "" : ` verifyhost ${host}`;
}

/**
 * Returns the topology with every node that the proxy checks, including an external master during an
 * adoption.
 */
export function toProxiedTopology(topology: Topology): Topology {
  return { ...topology, ...topology.proxyBackends };
}

/**
 * Returns the proxy's node list extended by an external master, which the Sentinels may report as master
 * during an adoption.
 */
export function addExternalMasterToProxy(
  topology: Topology,
  { host, port }: Pick<ClusterNode, "host" | "port">,
): NonNullable<Topology["proxyBackends"]> {
  const { redis } = toProxiedTopology(topology);
  const externalMaster = { ...redis.nodes[0], id: `adopted${EXTERNAL_MASTER_SUFFIX}`, host, port };
  return { redis: { nodes: [...redis.nodes, externalMaster] } };
}
