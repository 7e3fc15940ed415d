import { formatHostPort } from "../../../config/names-and-addresses.ts";
import { joinSnippetLines, renderPrerequisiteComment, toStringLiteral } from "./snippet-helpers.ts";
import type { ClientConnectionConfig } from "./client-config.ts";

/** Renders Go code that connects to the cluster through Sentinel with go-redis. */
export function renderGoRedisSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts, tls, nat, auth } = cluster;
  const hasNat = nat.length > 0;
  return joinSnippetLines(
    "package main",
    "",
    "import (",
    listImports(cluster).map((each) => `\t${toStringLiteral(each)}`),
    "",
    '\t"github.com/redis/go-redis/v9"',
    ")",
    "",
    renderPrerequisiteComment(cluster, "//"),
    hasNat ? renderNatMap(nat) : null,
    tls === null ? null : renderTlsConfig(tls),
    "func options() *redis.FailoverOptions {",
    renderDialer(cluster),
    "\treturn &redis.FailoverOptions{",
    `\t\tMasterName:    ${toStringLiteral(name)},`,
    `\t\tSentinelAddrs: []string{${sentinels.map((each) => toStringLiteral(formatHostPort(each))).join(", ")}},`,
    "",
    auth === null ? null : [...renderAuthOptions(auth), ""],
    "\t\t// DialTimeout includes the Sentinel queries. If it is too short, go-redis never leaves a frozen Sentinel.",
    `\t\tDialTimeout: ${formatGoDuration(timeouts.failoverMs)},`,
    `\t\tDialer:      ${hasNat ? "dial" : "dialer.DialContext"},`,
    "",
    "\t\t// The reply timeout for Sentinels. WithTimeout below sets the one for Redis nodes.",
    `\t\tReadTimeout: ${formatGoDuration(timeouts.connectMs)},`,
    "",
    "\t\t// The built-in retries also apply to a frozen Sentinel, so use withRetry instead.",
    "\t\tMaxRetries:    -1,",
    "\t\tDialerRetries: 1,",
    "\t}",
    "}",
    "",
    "func master() *redis.Client {",
    `\treturn redis.NewFailoverClient(options()).WithTimeout(${formatGoDuration(timeouts.replyMs)})`,
    "}",
    "",
    "// Read-only client. Replicas may return stale data.",
    "func replica() *redis.Client {",
    "\treading := options()",
    "\treading.ReplicaOnly = true",
    `\treturn redis.NewFailoverClient(reading).WithTimeout(${formatGoDuration(timeouts.replyMs)})`,
    "}",
    "",
    renderRetryHelper(timeouts.failoverMs),
    "",
    renderSubscribeHelper(timeouts.replyMs),
  );
}

function renderRetryHelper(ms: number): string {
  return `// Retries during a failover, so a command may run twice:
// withRetry(ctx, func() error { return client.Set(ctx, "order:1", "paid", 0).Err() })
// Use it for blocking commands too, and block for 1 s at a time.
func withRetry(ctx context.Context, command func() error) error {
\tend := time.Now().Add(${formatGoDuration(ms)})
\tfor {
\t\terr := command()
\t\tvar reply redis.Error
\t\tcanRetry := redis.IsReadOnlyError(err) || redis.HasErrorPrefix(err, "UNBLOCKED") || redis.HasErrorPrefix(err, "NOREPLICAS")
\t\tanswered := err == nil || (errors.As(err, &reply) && !canRetry)
\t\tif answered || ctx.Err() != nil || time.Now().After(end) {
\t\t\treturn err
\t\t}
\t\ttime.Sleep(100 * time.Millisecond)
\t}
}`;
}

function renderSubscribeHelper(replyMs: number): string {
  return `// Passes each message to handle until ctx ends or Redis refuses, and subscribes again after a failover.
func subscribe(ctx context.Context, client *redis.Client, channel string, handle func(*redis.Message)) error {
\tfor ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
\t\tvar reply redis.Error
\t\tif err := receive(ctx, client.Subscribe(ctx, channel), handle); errors.As(err, &reply) {
\t\t\treturn err
\t\t}
\t}
\treturn ctx.Err()
}

// Only a missing reply to a PING reveals a frozen master, and PubSub.Channel does not wait for one.
func receive(ctx context.Context, pubsub *redis.PubSub, handle func(*redis.Message)) error {
\tdefer pubsub.Close()
\tfor ctx.Err() == nil {
\t\treceived, err := pubsub.ReceiveTimeout(ctx, time.Second)
\t\tvar failure net.Error
\t\tif errors.As(err, &failure) && failure.Timeout() && pubsub.Ping(ctx) == nil {
\t\t\treceived, err = pubsub.ReceiveTimeout(ctx, ${formatGoDuration(replyMs)})
\t\t}
\t\tif err != nil {
\t\t\treturn err
\t\t}
\t\tif message, ok := received.(*redis.Message); ok {
\t\t\thandle(message)
\t\t}
\t}
\treturn ctx.Err()
}`;
}

function listImports({ tls, auth }: ClientConnectionConfig): string[] {
  return [
    "context",
    ...(tls === null ? [] : ["crypto/tls", "crypto/x509"]),
    "errors",
    "net",
    ...(tls === null && auth === null ? [] : ["os"]),
    "time",
  ];
}

function renderAuthOptions({ username, variable }: NonNullable<ClientConnectionConfig["auth"]>): string[] {
  const password = `os.Getenv(${toStringLiteral(variable)})`;
  return [
    ...(username === null ? [] : [`\t\tUsername:         ${toStringLiteral(username)},`]),
    `\t\tPassword:         ${password},`,
    ...(username === null ? [] : [`\t\tSentinelUsername: ${toStringLiteral(username)},`]),
    `\t\tSentinelPassword: ${password},`,
  ];
}

function renderTlsConfig({ ca, client, serverName }: NonNullable<ClientConnectionConfig["tls"]>): string {
  const fields = `RootCAs: roots${serverName === undefined ? "" : `, ServerName: ${toStringLiteral(serverName)}`}`;
  const loadKeyPair =
    client === null
      ? ""
      : `tls.LoadX509KeyPair(${toStringLiteral(client.cert)}, ${toStringLiteral(client.key)})`;
  return joinSnippetLines(
    "func tlsConfig() *tls.Config {",
    `\tpem, err := os.ReadFile(${toStringLiteral(ca)})`,
    "\tif err != nil {",
    "\t\tpanic(err)",
    "\t}",
    "\troots := x509.NewCertPool()",
    "\troots.AppendCertsFromPEM(pem)",
    client === null
      ? `\treturn &tls.Config{${fields}}`
      : [
          `\tpair, err := ${loadKeyPair}`,
          "\tif err != nil {",
          "\t\tpanic(err)",
          "\t}",
          `\treturn &tls.Config{${fields}, Certificates: []tls.Certificate{pair}}`,
        ],
    "}",
    "",
  );
}

function renderNatMap(nat: ClientConnectionConfig["nat"]): string {
  const keys = nat.map(({ advertised }) => `${toStringLiteral(formatHostPort(advertised))}:`);
  // Align the values as gofmt does.
  const width = Math.max(...keys.map((key) => key.length));
  return joinSnippetLines(
    "// Maps each address that the Sentinels announce to one that is reachable from this host.",
    "var nat = map[string]string{",
    nat.map(
      ({ reachable }, index) =>
        `\t${(keys[index] ?? "").padEnd(width)} ${toStringLiteral(formatHostPort(reachable))},`,
    ),
    "}",
    "",
  );
}

/**
 * Renders a dialer that has its own connect timeout and applies the NAT map. go-redis does not add TLS to a custom
 * dialer, so the dialer does that itself.
 */
function renderDialer({ tls, nat, timeouts }: ClientConnectionConfig): string {
  const plain = `&net.Dialer{Timeout: ${formatGoDuration(timeouts.connectMs)}}`;
  const dialer = `\tdialer := ${tls === null ? plain : `&tls.Dialer{NetDialer: ${plain}, Config: tlsConfig()}`}`;
  if (nat.length === 0) return dialer;
  return joinSnippetLines(
    dialer,
    "\tdial := func(ctx context.Context, network, announced string) (net.Conn, error) {",
    "\t\tat, mapped := nat[announced]",
    "\t\tif !mapped {",
    "\t\t\tat = announced",
    "\t\t}",
    "\t\treturn dialer.DialContext(ctx, network, at)",
    "\t}",
  );
}

function formatGoDuration(ms: number): string {
  return ms % 1_000 === 0 ? `${ms / 1_000} * time.Second` : `${ms} * time.Millisecond`;
}
