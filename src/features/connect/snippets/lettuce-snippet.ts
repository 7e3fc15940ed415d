import {
  joinSnippetLines,
  renderPrerequisiteComment,
  flattenLines,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { ClientConnectionConfig, ClientCredentials, ClientTimeouts } from "./client-config.ts";

/**
 * Renders Java code that connects to the cluster through Sentinel with Lettuce.
 *
 * The code avoids `MasterReplica`, whose `SentinelTopologyRefresh` delays every refresh by a fixed 5 s. A plain
 * connection never leaves a frozen or demoted master, so the code replaces the connection itself.
 */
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
    "  private static CompletableFuture<StatefulRedisConnection<String, String>> shared;",
    "",
    "  static {",
    "    SocketOptions socket = SocketOptions.builder()",
    `        .connectTimeout(Duration.ofMillis(${timeouts.connectMs}))`,
    "        .keepAlive(true)",
    "        .build();",
    "    CLIENT.setOptions(ClientOptions.builder()",
    "        .socketOptions(socket)",
    "        // Lettuce would stay on a frozen master and resend commands, so call() reconnects instead.",
    "        .autoReconnect(false)",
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
    "  private static RedisURI cluster() {",
    "    return RedisURI.builder()",
    "        // Limits each handshake and Sentinel query. The default is 60 s.",
    `        .withTimeout(Duration.ofMillis(${timeouts.connectMs}))`,
    `        .withSentinelMasterId(${toStringLiteral(name)})`,
    sentinels.map(({ host, port }) => `        .withSentinel(sentinel(${toStringLiteral(host)}, ${port}))`),
    renderAccessCalls(cluster).map((each) => `        ${each}`),
    "        .build();",
    "  }",
    "",
    renderCommandHelpers(timeouts),
    "}",
  );
}

function renderCommandHelpers({ replyMs, failoverMs }: ClientTimeouts): string {
  return `  /** Returns the connection that all threads share. If it is closed, asks the Sentinels for the master. */
  private static synchronized CompletableFuture<StatefulRedisConnection<String, String>> connect() {
    if (shared != null && !shared.isDone()) return shared;
    if (shared != null && !shared.isCompletedExceptionally()) {
      if (shared.join().isOpen()) return shared;
      shared.join().closeAsync();
    }
    shared = CLIENT.connectAsync(StringCodec.UTF8, cluster()).toCompletableFuture().thenApply(connection -> {
      connection.setTimeout(Duration.ofMillis(${replyMs}));
      return connection;
    });
    return shared;
  }

  /** Sends a command at most once: call(redis -> redis.incr("orders")) */
  public static <T> T call(Function<RedisCommands<String, String>, T> command) {
    StatefulRedisConnection<String, String> connection;
    try {
      connection = connect().join();
    } catch (CompletionException error) {
      throw new RedisConnectionException("cannot connect to the master", error.getCause());
    }
    try {
      return command.apply(connection.sync());
    } catch (RedisCommandTimeoutException | RedisReadOnlyException error) {
      connection.close();
      throw error;
    } catch (CancellationException error) {
      throw new RedisConnectionException("the connection was closed", error);
    }
  }

  /** Retries during a failover, so a command may run twice: withRetry(redis -> redis.set("order:1", "paid")) */
  public static <T> T withRetry(Function<RedisCommands<String, String>, T> command) throws InterruptedException {
    long end = System.nanoTime() + ${failoverMs} * 1_000_000L;
    while (true) {
      try {
        return call(command);
      } catch (RedisException error) {
        if (!canRetry(error) || System.nanoTime() > end) throw error;
        Thread.sleep(100);
      }
    }
  }

  private static boolean canRetry(RedisException error) {
    return !(error instanceof RedisCommandExecutionException) || error.getMessage().matches("(READONLY|UNBLOCKED|NOREPLICAS).*");
  }

  /** Repeats a read on a connection of its own. Block for 1 s at a time: read(redis -> handle(redis.blpop(1, "jobs"))) */
  public static void read(Consumer<RedisCommands<String, String>> step) throws InterruptedException {
    for (;; Thread.sleep(100)) {
      try (var connection = CLIENT.connect(cluster())) {
        connection.setTimeout(Duration.ofMillis(${replyMs}));
        while (true) step.accept(connection.sync());
      } catch (RedisException error) {
        if (!canRetry(error)) throw error;
      } catch (CancellationException closed) {
        // Connect again.
      }
    }
  }

  /** Passes each message to the handler, and subscribes again after a failover. Blocks the thread. */
  public static void subscribe(String channel, Consumer<String> handler) throws InterruptedException {
    for (;; Thread.sleep(100)) {
      try (var connection = CLIENT.connectPubSub(cluster())) {
        connection.setTimeout(Duration.ofMillis(${replyMs}));
        connection.addListener(new RedisPubSubAdapter<String, String>() {
          @Override public void message(String from, String message) { handler.accept(message); }
        });
        connection.sync().subscribe(channel);
        // Only a missing reply reveals a frozen master.
        for (;; Thread.sleep(1000)) connection.sync().ping();
      } catch (RedisException error) {
        if (!canRetry(error)) throw error;
      } catch (CancellationException closed) {
        // Connect again.
      }
    }
  }`;
}

function listImports({ tls, nat }: ClientConnectionConfig): string[] {
  const hasNat = nat.length > 0;
  const resources = ["ClientResources", "DnsResolver", "MappingSocketAddressResolver"];
  return flattenLines(
    tls === null ? null : "java.io.File",
    "java.time.Duration",
    tls?.serverName === undefined ? null : "java.util.List",
    hasNat ? "java.util.Map" : null,
    "java.util.concurrent.CancellationException",
    "java.util.concurrent.CompletableFuture",
    "java.util.concurrent.CompletionException",
    "java.util.function.Consumer",
    "java.util.function.Function",
    tls?.serverName === undefined ? null : ["javax.net.ssl.SNIHostName", "javax.net.ssl.SSLParameters"],
    "io.lettuce.core.*",
    "io.lettuce.core.api.StatefulRedisConnection",
    "io.lettuce.core.api.sync.RedisCommands",
    "io.lettuce.core.codec.StringCodec",
    hasNat ? "io.lettuce.core.internal.HostAndPort" : null,
    "io.lettuce.core.pubsub.RedisPubSubAdapter",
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

function renderSslOptions({ ca, client, serverName }: NonNullable<ClientConnectionConfig["tls"]>): string[] {
  return [
    "        .sslOptions(SslOptions.builder()",
    "            .jdkSslProvider()",
    `            .trustManager(new File(${toStringLiteral(ca)}))`,
    ...(serverName === undefined
      ? []
      : [
          "            .sslParameters(() -> {",
          "              SSLParameters names = new SSLParameters();",
          `              names.setServerNames(List.of(new SNIHostName(${toStringLiteral(serverName)})));`,
          "              return names;",
          "            })",
        ]),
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
