import { formatHostPort } from "../../../config/names-and-addresses.ts";
import {
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
  countRetriesForDuration,
} from "./snippet-helpers.ts";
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
    tls === null ? null : "\tencrypted := tlsConfig()",
    hasNat ? renderDialer(cluster) : null,
    "\treturn &redis.FailoverOptions{",
    `\t\tMasterName:    ${toStringLiteral(name)},`,
    `\t\tSentinelAddrs: []string{${sentinels.map((each) => toStringLiteral(formatHostPort(each))).join(", ")}},`,
    "",
    auth === null ? null : [...renderAuthOptions(auth), ""],
    tls === null ? null : ["\t\tTLSConfig: encrypted,", ""],
    hasNat ? ["\t\tDialer: dial,", ""] : null,
    `\t\tDialTimeout:  ${formatGoDuration(timeouts.connectMs)},`,
    `\t\tReadTimeout:  ${formatGoDuration(timeouts.replyMs)},`,
    `\t\tWriteTimeout: ${formatGoDuration(timeouts.replyMs)},`,
    "",
    "\t\t// Retry for longer than a failover takes. A command may be executed twice.",
    `\t\tMaxRetries:      ${countRetriesForDuration(timeouts.failoverMs)},`,
    "\t\tMinRetryBackoff: 100 * time.Millisecond,",
    "\t\tMaxRetryBackoff: time.Second,",
    "\t}",
    "}",
    "",
    "func master() *redis.Client {",
    "\treturn redis.NewFailoverClient(options())",
    "}",
    "",
    "// Read-only client. Replicas may return stale data.",
    "func replica() *redis.Client {",
    "\treading := options()",
    "\treading.ReplicaOnly = true",
    "\treturn redis.NewFailoverClient(reading)",
    "}",
  );
}

function listImports({ tls, nat, auth }: ClientConnectionConfig): string[] {
  return [
    ...(nat.length === 0 ? [] : ["context"]),
    ...(tls === null ? [] : ["crypto/tls", "crypto/x509"]),
    ...(nat.length === 0 ? [] : ["net"]),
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

function renderTlsConfig({ ca, client }: NonNullable<ClientConnectionConfig["tls"]>): string {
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
      ? "\treturn &tls.Config{RootCAs: roots}"
      : [
          `\tpair, err := ${loadKeyPair}`,
          "\tif err != nil {",
          "\t\tpanic(err)",
          "\t}",
          "\treturn &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}",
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
 * Renders a dialer that applies the NAT map. go-redis does not add TLS to a custom dialer, so the dialer does
 * that itself.
 */
function renderDialer({ tls, timeouts }: ClientConnectionConfig): string {
  return joinSnippetLines(
    `\tplain := &net.Dialer{Timeout: ${formatGoDuration(timeouts.connectMs)}}`,
    tls === null ? null : "\tdialer := &tls.Dialer{NetDialer: plain, Config: encrypted}",
    "\tdial := func(ctx context.Context, network, announced string) (net.Conn, error) {",
    "\t\tat, mapped := nat[announced]",
    "\t\tif !mapped {",
    "\t\t\tat = announced",
    "\t\t}",
    `\t\treturn ${tls === null ? "plain" : "dialer"}.DialContext(ctx, network, at)`,
    "\t}",
  );
}

function formatGoDuration(ms: number): string {
  return ms % 1_000 === 0 ? `${ms / 1_000} * time.Second` : `${ms} * time.Millisecond`;
}
