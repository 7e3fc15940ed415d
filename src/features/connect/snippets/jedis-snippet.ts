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
    nat.length === 0 ? "" : ".hostAndPortMapper(told -> NAT.getOrDefault(told.toString(), told))";
  return joinSnippetLines(
    listImports(cluster).map((className) => `import ${className};`),
    "",
    renderPrerequisiteComment(cluster, "//"),
    "public final class Redis {",
    nat.length === 0 ? null : renderNatMap(nat),
    "  /** The same for nodes and Sentinels. */",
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
  '    names.setEndpointIdentificationAlgorithm("HTTPS"); // certificates are compared with the address',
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
      : ["        .ssl(true)", "        .sslSocketFactory(trusting())", "        .sslParameters(names)"]),
  ];
}

function renderNatMap(nat: ClientConnectionConfig["nat"]): string[] {
  const entries = nat.map(
    ({ advertised, reachable }) =>
      `      Map.entry(${toStringLiteral(formatNatMapKey(advertised))}, ${renderHostAndPort(reachable)})`,
  );
  return [
    "  /** From the address that Sentinels tell to the one to use from here. */",
    "  private static final Map<String, HostAndPort> NAT = Map.ofEntries(",
    `${entries.join(",\n")});`,
    "",
  ];
}

/** Renders a helper that retries a command during a failover, because Jedis does not retry by itself. */
function renderRetryHelper(ms: number): string {
  return `  /** patiently(() -> REDIS.set("order:1", "paid")): waits for a failover; may be executed twice. */
  public static <T> T patiently(Supplier<T> command) throws InterruptedException {
    long end = System.nanoTime() + ${ms} * 1_000_000L;
    while (true) {
      try {
        return command.get();
      } catch (JedisException error) {
        String said = String.valueOf(error.getMessage());
        boolean moved = error instanceof JedisConnectionException || said.startsWith("READONLY");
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
      // Nodes ask for a certificate: give init, in the place of null, a KeyManager of the PKCS#12 file
      // that openssl pkcs12 -export -in ${client.cert} -inkey ${client.key} makes.`;
  return `  private static SSLSocketFactory trusting() {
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
      throw new IllegalStateException("reading the authority's certificate", error);
    }
  }`;
}
