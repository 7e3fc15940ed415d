import {
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { Address, ClientConnectionConfig } from "./client-config.ts";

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
    `      .clientConfig(connection()${mapper}.build())`,
    "      .sentinelClientConfig(connection().build())",
    "      .build();",
    "",
    renderRetryHelper(timeouts.failoverMs),
    tls === null ? null : ["", renderSslSocketFactory(tls)],
    "}",
  );
}

function listImports({ tls, nat }: ClientConnectionConfig): string[] {
  const files = ["java.io.InputStream", "java.nio.file.Files", "java.nio.file.Path"];
  const keys = ["java.security.KeyStore", "java.security.cert.CertificateFactory"];
  const ssl = ["SSLContext", "SSLParameters", "SSLSocketFactory", "TrustManagerFactory"];
  return [
    ...(tls === null ? [] : [...files, ...keys]),
    ...(nat.length === 0 ? [] : ["java.util.Map"]),
    "java.util.Set",
    "java.util.function.Supplier",
    ...(tls === null ? [] : ssl.map((each) => `javax.net.ssl.${each}`)),
    "redis.clients.jedis.DefaultJedisClientConfig",
    "redis.clients.jedis.HostAndPort",
    "redis.clients.jedis.RedisSentinelClient",
    "redis.clients.jedis.exceptions.JedisConnectionException",
    "redis.clients.jedis.exceptions.JedisException",
  ];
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
  return `  /** Retries during a failover, so a command may run twice: withRetry(() -> REDIS.set("order:1", "paid")) */
  public static <T> T withRetry(Supplier<T> command) throws InterruptedException {
    long end = System.nanoTime() + ${ms} * 1_000_000L;
    while (true) {
      try {
        return command.get();
      } catch (JedisException error) {
        String reply = String.valueOf(error.getMessage());
        boolean moved = error instanceof JedisConnectionException || reply.startsWith("READONLY");
        if (!moved || System.nanoTime() > end) throw error;
        Thread.sleep(100);
      }
    }
  }`;
}

function renderSslSocketFactory({ ca, client }: NonNullable<ClientConnectionConfig["tls"]>): string {
  const clientCertHint =
    client === null
      ? ""
      : `
      // The nodes require a client certificate. In tls.init, replace the first null with the KeyManagers of
      // a PKCS#12 file, created with: openssl pkcs12 -export -in ${client.cert} -inkey ${client.key}`;
  return `  private static SSLSocketFactory createSocketFactory() {
    try (InputStream pem = Files.newInputStream(Path.of(${toStringLiteral(ca)}))) {
      KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
      trusted.load(null, null);
      trusted.setCertificateEntry("redis", CertificateFactory.getInstance("X.509").generateCertificate(pem));
      TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(trusted);
      SSLContext tls = SSLContext.getInstance("TLS");${clientCertHint}
      tls.init(null, trust.getTrustManagers(), null);
      return tls.getSocketFactory();
    } catch (Exception error) {
      throw new IllegalStateException("cannot read the CA certificate", error);
    }
  }`;
}
