import { lines, needs, present, quoted, toldKey } from "./code.ts";
import type { ClientCluster, Login } from "./cluster.ts";

export function lettuce(cluster: ClientCluster): string {
  const { name, sentinels, patience, tls, nat } = cluster;
  const mapped = nat.length > 0;
  return lines(
    imports(cluster).map((what) => `import ${what};`),
    "",
    needs(cluster, "//"),
    "public final class Redis {",
    mapped ? translation(nat) : null,
    `  private static final RedisClient CLIENT = RedisClient.create(${mapped ? "RESOURCES" : ""});`,
    "",
    "  static {",
    "    SocketOptions socket = SocketOptions.builder()",
    `        .connectTimeout(Duration.ofMillis(${patience.connect}))`,
    "        .keepAlive(true)",
    "        .build();",
    "    CLIENT.setOptions(ClientOptions.builder()",
    "        .socketOptions(socket)",
    "        // How long a command may wait for its answer, a failover included.",
    `        .timeoutOptions(TimeoutOptions.enabled(Duration.ofMillis(${patience.failover})))`,
    tls === null ? null : sslOptions(tls),
    "        .build());",
    "  }",
    "",
    "  private static RedisURI sentinel(String host, int port) {",
    "    return RedisURI.builder()",
    "        .withHost(host)",
    "        .withPort(port)",
    login(cluster).map((each) => `        ${each}`),
    "        .build();",
    "  }",
    "",
    "  private static StatefulRedisMasterReplicaConnection<String, String> connect(ReadFrom whom) {",
    "    RedisURI cluster = RedisURI.builder()",
    `        .withSentinelMasterId(${quoted(name)})`,
    sentinels.map(({ host, port }) => `        .withSentinel(sentinel(${quoted(host)}, ${port}))`),
    login(cluster).map((each) => `        ${each}`),
    "        .build();",
    "    StatefulRedisMasterReplicaConnection<String, String> connection =",
    "        MasterReplica.connect(CLIENT, StringCodec.UTF8, cluster);",
    "    connection.setReadFrom(whom);",
    "    return connection;",
    "  }",
    "",
    "  public static final StatefulRedisMasterReplicaConnection<String, String> REDIS =",
    "      connect(ReadFrom.UPSTREAM);",
    "  /** Reads from replicas, and what it reads may be old. */",
    "  public static final StatefulRedisMasterReplicaConnection<String, String> REPLICA =",
    "      connect(ReadFrom.REPLICA_PREFERRED);",
    "}",
  );
}

function imports({ tls, nat }: ClientCluster): string[] {
  const mapped = nat.length > 0;
  const resources = ["ClientResources", "DnsResolver", "MappingSocketAddressResolver"];
  return present(
    tls === null ? null : "java.io.File",
    "java.time.Duration",
    mapped ? "java.util.Map" : null,
    "io.lettuce.core.ClientOptions",
    "io.lettuce.core.ReadFrom",
    "io.lettuce.core.RedisClient",
    "io.lettuce.core.RedisURI",
    "io.lettuce.core.SocketOptions",
    tls === null ? null : "io.lettuce.core.SslOptions",
    "io.lettuce.core.TimeoutOptions",
    "io.lettuce.core.codec.StringCodec",
    mapped ? "io.lettuce.core.internal.HostAndPort" : null,
    "io.lettuce.core.masterreplica.MasterReplica",
    "io.lettuce.core.masterreplica.StatefulRedisMasterReplicaConnection",
    mapped ? resources.map((each) => `io.lettuce.core.resource.${each}`) : null,
  );
}

/** Calls on a builder of a URI: the same for nodes and Sentinels. */
function login({ auth, tls }: ClientCluster): string[] {
  return present(auth === null ? null : authentication(auth), tls === null ? null : ".withSsl(true)");
}

function authentication({ username, variable }: Login): string {
  const password = `(CharSequence) System.getenv(${quoted(variable)})`;
  return username === null
    ? `.withPassword(${password})`
    : `.withAuthentication(${quoted(username)}, ${password})`;
}

function sslOptions({ ca, client }: NonNullable<ClientCluster["tls"]>): string[] {
  return [
    "        .sslOptions(SslOptions.builder()",
    "            .jdkSslProvider()",
    `            .trustManager(new File(${quoted(ca)}))`,
    ...(client === null
      ? []
      : [
          "            .keyManager(",
          `                new File(${quoted(client.cert)}),`,
          `                new File(${quoted(client.key)}),`,
          "                null)",
        ]),
    "            .build())",
  ];
}

function translation(nat: ClientCluster["nat"]): string[] {
  const entries = nat.map(
    ({ told, use }) =>
      `      Map.entry(${quoted(toldKey(told))}, HostAndPort.of(${quoted(use.host)}, ${use.port}))`,
  );
  return [
    "  /** From the address that Sentinels tell to the one to use from here. */",
    "  private static final Map<String, HostAndPort> NAT = Map.ofEntries(",
    `${entries.join(",\n")});`,
    "  private static final ClientResources RESOURCES = ClientResources.builder()",
    "      .socketAddressResolver(MappingSocketAddressResolver.create(DnsResolver.unresolved(),",
    '          told -> NAT.getOrDefault(told.getHostText() + ":" + told.getPort(), told)))',
    "      .build();",
    "",
  ];
}
