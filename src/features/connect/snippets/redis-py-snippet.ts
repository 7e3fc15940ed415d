import {
  indentLines,
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
  formatAsSeconds,
} from "./snippet-helpers.ts";
import type { ClientConnectionConfig, ClientTimeouts } from "./client-config.ts";
import type { Address } from "../../../cluster/snapshot.ts";

/** Renders Python code that connects to the cluster through Sentinel with redis-py. */
export function renderRedisPySnippet(cluster: ClientConnectionConfig): string {
  const { name, timeouts } = cluster;
  return joinSnippetLines(
    cluster.auth === null ? null : "import os",
    cluster.tls === null ? null : "import ssl",
    "import time",
    "",
    "import redis",
    REDIS_PY_IMPORTS,
    "",
    renderRedisPySentinel(cluster),
    `master = sentinel.master_for(${toStringLiteral(name)})`,
    "# Read-only client. Replicas may return stale data.",
    `replica = sentinel.slave_for(${toStringLiteral(name)})`,
    `

def with_retry(command):
    """Retries during a failover, so a command may run twice: with_retry(lambda: master.set("order:1", "paid"))

    Block for 1 s at a time: with_retry(lambda: master.blpop("jobs", 1))
    """
${renderRedisPyRetryLoop(timeouts, 'str(error).startswith(("UNBLOCKED", "NOREPLICAS"))')}


def subscribe(*channels):
    """Yields messages, and subscribes again after a failover: for message in subscribe("news"): ..."""
    while True:
        try:
            with master.pubsub() as pubsub:
                pubsub.subscribe(*channels)
                while True:
                    message = pubsub.get_message(timeout=1)
                    if message is None:
                        # Only a missing reply reveals a frozen master.
                        pubsub.ping()
                        message = pubsub.get_message(timeout=${formatAsSeconds(timeouts.replyMs)})
                    if message is None:
                        break
                    if message["type"] == "message":
                        yield message
        except (redis.ConnectionError, redis.TimeoutError):
            time.sleep(0.1)`,
  );
}

/** The imports that `renderRedisPySentinel` needs, besides `os`, `ssl` and `redis`. */
export const REDIS_PY_IMPORTS = [
  "from redis.backoff import NoBackoff",
  "from redis.retry import Retry",
  "from redis.sentinel import Sentinel",
];

/** Renders the variables `connection`, `sentinel_options` and `sentinel`. */
export function renderRedisPySentinel(cluster: ClientConnectionConfig): string {
  const { sentinels, timeouts, nat } = cluster;
  const hasNat = nat.length > 0;
  return joinSnippetLines(
    renderPrerequisiteComment(cluster, "#"),
    "# Connection options for both Redis nodes and Sentinels.",
    "connection = {",
    `    "socket_connect_timeout": ${formatAsSeconds(timeouts.connectMs)},`,
    `    "socket_timeout": ${formatAsSeconds(timeouts.replyMs)},`,
    renderAccessOptions(cluster),
    "}",
    cluster.tls === null ? null : renderTlsConnector(cluster.tls),
    "# By default, recent versions retry a frozen Sentinel many times before they query the next one.",
    `sentinel_options = {**connection, "socket_timeout": ${formatAsSeconds(timeouts.connectMs)}, "retry": Retry(NoBackoff(), 0)}`,
    hasNat ? renderNatSubclass(nat) : null,
    `sentinel = ${hasNat ? "NatSentinel" : "Sentinel"}(`,
    `    [${sentinels.map(renderAddressTuple).join(", ")}],`,
    "    sentinel_kwargs=sentinel_options,",
    "    **connection,",
    ")",
  );
}

/**
 * Renders the body of `with_retry(command)`.
 * @param isRetriedReply a Python condition on `error` that selects the error replies to retry
 */
export function renderRedisPyRetryLoop({ failoverMs }: ClientTimeouts, isRetriedReply: string): string {
  return `    end = time.monotonic() + ${formatAsSeconds(failoverMs)}
    while True:
        try:
            return command()
        except redis.RedisError as error:
            disconnected = isinstance(error, (redis.ConnectionError, redis.TimeoutError))
            if not (disconnected or ${isRetriedReply}) or time.monotonic() > end:
                raise
            time.sleep(0.1)`;
}

function renderAddressTuple({ host, port }: Address): string {
  return `(${toStringLiteral(host)}, ${port})`;
}

function renderAccessOptions({ auth, tls }: ClientConnectionConfig): string[] {
  return [
    ...(auth?.username == null ? [] : [`    "username": ${toStringLiteral(auth.username)},`]),
    ...(auth === null ? [] : [`    "password": os.environ[${toStringLiteral(auth.variable)}],`]),
    ...(tls === null ? [] : ['    "ssl": True,', `    "ssl_ca_certs": ${toStringLiteral(tls.ca)},`]),
  ];
}

/**
 * Renders code that replaces how redis-py opens a TLS connection to this cluster. It has no option for an `SSLContext`, and
 * a subclass would not reach the connections that `Sentinel` and Celery create.
 */
function renderTlsConnector({ client, serverName }: NonNullable<ClientConnectionConfig["tls"]>): string {
  return joinSnippetLines(
    "",
    "# redis-py would also trust the system's CAs, and send the password to any server with a certificate from them.",
    'tls_context = ssl.create_default_context(cafile=connection["ssl_ca_certs"])',
    client === null
      ? null
      : `tls_context.load_cert_chain(${toStringLiteral(client.cert)}, ${toStringLiteral(client.key)})`,
    `

def connect_with_tls(self, default=redis.SSLConnection._connect):
    if self.ca_certs != connection["ssl_ca_certs"]:
        return default(self)  # a connection to another Redis
    return tls_context.wrap_socket(redis.Connection._connect(self), server_hostname=${serverName === undefined ? "self.host" : toStringLiteral(serverName)})


redis.SSLConnection._connect = connect_with_tls
`,
  );
}

/** Renders a `Sentinel` subclass that applies the NAT map, because redis-py has no option for one. */
function renderNatSubclass(nat: ClientConnectionConfig["nat"]): string {
  return joinSnippetLines(
    "",
    "# Maps each address that the Sentinels announce to one that is reachable from this host.",
    "NAT = {",
    indentLines(
      nat
        .map(
          ({ advertised, reachable }) =>
            `${renderAddressTuple(advertised)}: ${renderAddressTuple(reachable)},`,
        )
        .join("\n"),
      "    ",
    ),
    "}",
    "",
    "",
    "class NatSentinel(Sentinel):",
    "    def discover_master(self, service_name):",
    "        announced = super().discover_master(service_name)",
    "        return NAT.get(announced, announced)",
    "",
    "    def discover_slaves(self, service_name):",
    "        return [NAT.get(announced, announced) for announced in super().discover_slaves(service_name)]",
    "",
    "",
  );
}
