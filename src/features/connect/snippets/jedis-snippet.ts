import {
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { ClientConnectionConfig } from "./client-config.ts";
import type { Address } from "../../../cluster/snapshot.ts";

/** Renders Java code that connects to the cluster through Sentinel with Jedis. */
export function renderJedisSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts, tls, nat } = cluster;
  const mapper =
    nat.length === 0
      ? ""
      : ".hostAndPortMapper(announced -> NAT.getOrDefault(announced.toString(), announced))";
  return joinSnippetLines(
    listImports(cluster).map((className) => `import ${className};`),
    "",
    renderPrerequisiteComment(cluster, "//"),
    "public final class Redis {",
    nat.length === 0 ? null : renderNatMap(nat),
    "  /** Connection options for both Redis nodes and Sentinels. */",
    "  private static DefaultJedisClientConfig.Builder connection() {",
    tls === null ? null : TLS_PARAMETERS,
    tls?.serverName === undefined
      ? null
      : `    names.setServerNames(List.of(new SNIHostName(${toStringLiteral(tls.serverName)})));`,
    "    return DefaultJedisClientConfig.builder()",
    renderAccessCalls(cluster),
    `        .connectionTimeoutMillis(${timeouts.connectMs})`,
    `        .socketTimeoutMillis(${timeouts.replyMs});`,
    "  }",
    "",
    "  public static final RedisSentinelClient REDIS = RedisSentinelClient.builder()",
    `      .masterName(${toStringLiteral(name)})`,
    "      .sentinels(Set.of(",
    `${sentinels.map((each) => `          ${renderHostAndPort(each)}`).join(",\n")}))`,
    "      // By default, subscribers and blocking commands wait for a frozen master forever.",
    `      .clientConfig(connection().blockingSocketTimeoutMillis(${timeouts.replyMs})${mapper}.build())`,
    "      .sentinelClientConfig(connection().build())",
    "      .build();",
    "",
    renderRetryHelper(timeouts.failoverMs),
    "",
    SUBSCRIBE_HELPER,
    tls === null ? null : ["", renderSslSocketFactory(tls)],
    tls?.client == null ? null : ["", renderCertificateLoader(tls.client)],
    "}",
  );
}

function listImports({ tls, nat }: ClientConnectionConfig): string[] {
  const files = ["java.io.InputStream", "java.nio.file.Files", "java.nio.file.Path"];
  const keys = ["java.security.KeyStore", "java.security.cert.CertificateFactory"];
  const ssl = ["SSLContext", "SSLParameters", "SSLSocketFactory", "TrustManagerFactory"];
  const clientCertificate = [
    "java.security.KeyFactory",
    "java.security.PrivateKey",
    "java.security.cert.Certificate",
    "java.security.spec.PKCS8EncodedKeySpec",
    "java.util.Base64",
    "javax.net.ssl.KeyManager",
    "javax.net.ssl.KeyManagerFactory",
  ];
  return [
    ...(tls === null ? [] : [...files, ...keys]),
    ...(tls?.client == null ? [] : clientCertificate),
    ...(nat.length === 0 ? [] : ["java.util.Map"]),
    ...(tls?.serverName === undefined ? [] : ["java.util.List", "javax.net.ssl.SNIHostName"]),
    "java.util.Set",
    "java.util.Timer",
    "java.util.TimerTask",
    "java.util.function.Consumer",
    "java.util.function.Supplier",
    ...(tls === null ? [] : ssl.map((each) => `javax.net.ssl.${each}`)),
    "redis.clients.jedis.DefaultJedisClientConfig",
    "redis.clients.jedis.HostAndPort",
    "redis.clients.jedis.JedisPubSub",
    "redis.clients.jedis.RedisSentinelClient",
    "redis.clients.jedis.exceptions.JedisDataException",
    "redis.clients.jedis.exceptions.JedisException",
  ].toSorted();
}

const TLS_PARAMETERS = [
  "    SSLParameters names = new SSLParameters();",
  '    names.setEndpointIdentificationAlgorithm("HTTPS"); // verify the host name in the certificate',
];

function renderHostAndPort({ host, port }: Address): string {
  return `new HostAndPort(${toStringLiteral(host)}, ${port})`;
}

function renderAccessCalls({ auth, tls }: ClientConnectionConfig): string[] {
  return [
    ...(auth?.username == null ? [] : [`        .user(${toStringLiteral(auth.username)})`]),
    ...(auth === null ? [] : [`        .password(System.getenv(${toStringLiteral(auth.variable)}))`]),
    ...(tls === null
      ? []
      : [
          "        .ssl(true)",
          "        .sslSocketFactory(createSocketFactory())",
          "        .sslParameters(names)",
        ]),
  ];
}

function renderNatMap(nat: ClientConnectionConfig["nat"]): string[] {
  const entries = nat.map(
    ({ advertised, reachable }) =>
      `      Map.entry(${toStringLiteral(formatNatMapKey(advertised))}, ${renderHostAndPort(reachable)})`,
  );
  return [
    "  /** Maps each address that the Sentinels announce to one that is reachable from this host. */",
    "  private static final Map<String, HostAndPort> NAT = Map.ofEntries(",
    `${entries.join(",\n")});`,
    "",
  ];
}

/** Renders a helper that retries a command during a failover, because Jedis does not retry by itself. */
function renderRetryHelper(ms: number): string {
  return `  /**
   * Retries during a failover, so a command may run twice: withRetry(() -> REDIS.set("order:1", "paid"))
   * Block for 1 s at a time: withRetry(() -> REDIS.blpop(1, "jobs"))
   */
  public static <T> T withRetry(Supplier<T> command) throws InterruptedException {
    long end = System.nanoTime() + ${ms} * 1_000_000L;
    while (true) {
      try {
        return command.get();
      } catch (JedisException error) {
        String reply = String.valueOf(error.getMessage());
        boolean canRetry = reply.matches("(READONLY|UNBLOCKED|NOREPLICAS).*") || !(error instanceof JedisDataException);
        if (!canRetry || System.nanoTime() > end) throw error;
        Thread.sleep(100);
      }
    }
  }`;
}

const SUBSCRIBE_HELPER = `  /** Passes each message to the handler, and subscribes again after a failover. Blocks the thread. */
  public static void subscribe(String channel, Consumer<String> handler) throws InterruptedException {
    while (true) {
      JedisPubSub listener = new JedisPubSub() {
        @Override public void onMessage(String from, String message) { handler.accept(message); }
      };
      // The replies keep an idle subscription from timing out.
      Timer pings = new Timer(true);
      pings.schedule(new TimerTask() {
        @Override public void run() {
          try {
            if (listener.isSubscribed()) listener.ping();
          } catch (JedisException error) {
            cancel();
          }
        }
      }, 1000, 1000);
      try {
        REDIS.subscribe(listener, channel);
      } catch (JedisException error) {
        if (error instanceof JedisDataException) throw error;
      } finally {
        pings.cancel();
      }
      Thread.sleep(100);
    }
  }`;

function renderSslSocketFactory({ ca, client }: NonNullable<ClientConnectionConfig["tls"]>): string {
  return `  private static SSLSocketFactory createSocketFactory() {
    try (InputStream pem = Files.newInputStream(Path.of(${toStringLiteral(ca)}))) {
      KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
      trusted.load(null, null);
      for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
        trusted.setCertificateEntry("ca-" + trusted.size(), ca);
      }
      TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(trusted);
      SSLContext tls = SSLContext.getInstance("TLS");
      tls.init(${client === null ? "null" : "loadClientCertificate()"}, trust.getTrustManagers(), null);
      return tls.getSocketFactory();
    } catch (Exception error) {
      throw new IllegalStateException("cannot read the TLS files", error);
    }
  }`;
}

function renderCertificateLoader({ cert, key }: { cert: string; key: string }): string {
  return `  /** Loads the client certificate. Its key must be in PKCS #8 format. */
  private static KeyManager[] loadClientCertificate() throws Exception {
    try (InputStream pem = Files.newInputStream(Path.of(${toStringLiteral(cert)}))) {
      Certificate[] chain = CertificateFactory.getInstance("X.509").generateCertificates(pem).toArray(new Certificate[0]);
      String encoded = Files.readString(Path.of(${toStringLiteral(key)})).replaceAll("-----.*-----", "");
      PrivateKey key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
          .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(encoded)));
      KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      store.setKeyEntry("client", key, new char[0], chain);
      KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
      keys.init(store, new char[0]);
      return keys.getKeyManagers();
    }
  }`;
}
