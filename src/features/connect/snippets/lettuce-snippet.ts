import {
  joinSnippetLines,
  renderPrerequisiteComment,
  flattenLines,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { ClientConnectionConfig, ClientCredentials } from "./client-config.ts";

/** Renders Java code that connects to the cluster through Sentinel with Lettuce. */
export function renderLettuceSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts, tls, nat } = cluster;
  const hasNat = nat.length > 0;
  return joinSnippetLines(
    listImports(cluster).map((className) => `import ${className};`),
    "",
    renderPrerequisiteComment(cluster, "//"),
    "public final class Redis {",
    hasNat ? renderNatMap(nat) : null,
    `  private static final RedisClient CLIENT = RedisClient.create(${hasNat ? "RESOURCES" : ""});`,
    "",
    "  static {",
    "    SocketOptions socket = SocketOptions.builder()",
    `        .connectTimeout(Duration.ofMillis(${timeouts.connectMs}))`,
    "        .keepAlive(true)",
    "        .build();",
    "    CLIENT.setOptions(ClientOptions.builder()",
    "        .socketOptions(socket)",
    "        // Total timeout for a command, including a failover.",
    `        .timeoutOptions(TimeoutOptions.enabled(Duration.ofMillis(${timeouts.failoverMs})))`,
    tls === null ? null : renderSslOptions(tls),
    "        .build());",
    "  }",
    "",
    "  private static RedisURI sentinel(String host, int port) {",
    "    return RedisURI.builder()",
    "        .withHost(host)",
    "        .withPort(port)",
    renderAccessCalls(cluster).map((each) => `        ${each}`),
    "        .build();",
    "  }",
    "",
    "  private static StatefulRedisMasterReplicaConnection<String, String> connect(ReadFrom readFrom) {",
    "    RedisURI cluster = RedisURI.builder()",
    `        .withSentinelMasterId(${toStringLiteral(name)})`,
    sentinels.map(({ host, port }) => `        .withSentinel(sentinel(${toStringLiteral(host)}, ${port}))`),
    renderAccessCalls(cluster).map((each) => `        ${each}`),
    "        .build();",
    "    StatefulRedisMasterReplicaConnection<String, String> connection =",
    "        MasterReplica.connect(CLIENT, StringCodec.UTF8, cluster);",
    "    connection.setReadFrom(readFrom);",
    "    return connection;",
    "  }",
    "",
    "  public static final StatefulRedisMasterReplicaConnection<String, String> REDIS =",
    "      connect(ReadFrom.UPSTREAM);",
    "  /** Reads from replicas, which may return stale data. */",
    "  public static final StatefulRedisMasterReplicaConnection<String, String> REPLICA =",
    "      connect(ReadFrom.REPLICA_PREFERRED);",
    "}",
  );
}

function listImports({ tls, nat }: ClientConnectionConfig): string[] {
  const hasNat = nat.length > 0;
  const resources = ["ClientResources", "DnsResolver", "MappingSocketAddressResolver"];
  return flattenLines(
    tls === null ? null : "java.io.File",
    "java.time.Duration",
    hasNat ? "java.util.Map" : null,
    "io.lettuce.core.ClientOptions",
    "io.lettuce.core.ReadFrom",
    "io.lettuce.core.RedisClient",
    "io.lettuce.core.RedisURI",
    "io.lettuce.core.SocketOptions",
    tls === null ? null : "io.lettuce.core.SslOptions",
    "io.lettuce.core.TimeoutOptions",
    "io.lettuce.core.codec.StringCodec",
    hasNat ? "io.lettuce.core.internal.HostAndPort" : null,
    "io.lettuce.core.masterreplica.MasterReplica",
    "io.lettuce.core.masterreplica.StatefulRedisMasterReplicaConnection",
    hasNat ? resources.map((each) => `io.lettuce.core.resource.${each}`) : null,
  );
}

/**
 * Returns the `RedisURI` builder calls for authentication and TLS, which apply to both nodes and Sentinels.
 */
function renderAccessCalls({ auth, tls }: ClientConnectionConfig): string[] {
  return flattenLines(auth === null ? null : renderAuthCall(auth), tls === null ? null : ".withSsl(true)");
}

function renderAuthCall({ username, variable }: ClientCredentials): string {
  const password = `(CharSequence) System.getenv(${toStringLiteral(variable)})`;
  return username === null
    ? `.withPassword(${password})`
    : `.withAuthentication(${toStringLiteral(username)}, ${password})`;
}

function renderSslOptions({ ca, client }: NonNullable<ClientConnectionConfig["tls"]>): string[] {
  return [
    "        .sslOptions(SslOptions.builder()",
    "            .jdkSslProvider()",
    `            .trustManager(new File(${toStringLiteral(ca)}))`,
    ...(client === null
      ? []
      : [
          "            .keyManager(",
          `                new File(${toStringLiteral(client.cert)}),`,
          `                new File(${toStringLiteral(client.key)}),`,
          "                null)",
        ]),
    "            .build())",
  ];
}

function renderNatMap(nat: ClientConnectionConfig["nat"]): string[] {
  const entries = nat.map(
    ({ advertised, reachable }) =>
      `      Map.entry(${toStringLiteral(formatNatMapKey(advertised))}, HostAndPort.of(${toStringLiteral(reachable.host)}, ${reachable.port}))`,
  );
  return [
    "  /** Maps each address that the Sentinels announce to one that is reachable from this host. */",
    "  private static final Map<String, HostAndPort> NAT = Map.ofEntries(",
    `${entries.join(",\n")});`,
    "  private static final ClientResources RESOURCES = ClientResources.builder()",
    "      .socketAddressResolver(MappingSocketAddressResolver.create(DnsResolver.unresolved(),",
    '          announced -> NAT.getOrDefault(announced.getHostText() + ":" + announced.getPort(), announced)))',
    "      .build();",
    "",
  ];
}
