import {
  indentLines,
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
  countRetriesForDuration,
  formatAsSeconds,
} from "./snippet-helpers.ts";
import type { Address, ClientConnectionConfig } from "./client-config.ts";

/** Renders Python code that connects to the cluster through Sentinel with redis-py. */
export function renderRedisPySnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts, nat } = cluster;
  const hasNat = nat.length > 0;
  return joinSnippetLines(
    cluster.auth === null ? null : ["import os", ""],
    "from redis.backoff import ExponentialBackoff",
    "from redis.retry import Retry",
    "from redis.sentinel import Sentinel",
    "",
    renderPrerequisiteComment(cluster, "#"),
    "# The same for nodes and Sentinels.",
    "connection = {",
    `    "socket_connect_timeout": ${formatAsSeconds(timeouts.connectMs)},`,
    `    "socket_timeout": ${formatAsSeconds(timeouts.replyMs)},`,
    renderAccessOptions(cluster),
    "}",
    hasNat ? renderNatSubclass(nat) : null,
    `sentinel = ${hasNat ? "Translated" : "Sentinel"}(`,
    `    [${sentinels.map(renderAddressTuple).join(", ")}],`,
    "    sentinel_kwargs=connection,",
    "    **connection,",
    ")",
    `master = sentinel.master_for(${toStringLiteral(name)})`,
    "# For reading alone, and what it reads may be old.",
    `replica = sentinel.slave_for(${toStringLiteral(name)})`,
    "",
    `# Tries again for some ${formatAsSeconds(timeouts.failoverMs)} s: longer than a failover takes.`,
    `failover = Retry(ExponentialBackoff(cap=1, base=0.05), ${countRetriesForDuration(timeouts.failoverMs)})`,
    "",
    "",
    "def patiently(command):",
    '    """patiently(lambda: master.set("order:1", "paid")); may be executed twice."""',
    "    return failover.call_with_retry(command, lambda error: None)",
  );
}

function renderAddressTuple({ host, port }: Address): string {
  return `(${toStringLiteral(host)}, ${port})`;
}

function renderAccessOptions({ auth, tls }: ClientConnectionConfig): string[] {
  return [
    ...(auth?.username == null ? [] : [`    "username": ${toStringLiteral(auth.username)},`]),
    ...(auth === null ? [] : [`    "password": os.environ[${toStringLiteral(auth.variable)}],`]),
    ...(tls === null ? [] : ['    "ssl": True,', `    "ssl_ca_certs": ${toStringLiteral(tls.ca)},`]),
    ...(tls?.client == null
      ? []
      : [
          `    "ssl_certfile": ${toStringLiteral(tls.client.cert)},`,
          `    "ssl_keyfile": ${toStringLiteral(tls.client.key)},`,
        ]),
  ];
}

/** Renders a `Sentinel` subclass that applies the NAT map, because redis-py has no option for one. */
function renderNatSubclass(nat: ClientConnectionConfig["nat"]): string {
  return joinSnippetLines(
    "",
    "# From the address that Sentinels tell to the one to use from here.",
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
    "class Translated(Sentinel):",
    "    def discover_master(self, service_name):",
    "        told = super().discover_master(service_name)",
    "        return NAT.get(told, told)",
    "",
    "    def discover_slaves(self, service_name):",
    "        return [NAT.get(told, told) for told in super().discover_slaves(service_name)]",
    "",
    "",
  );
}
