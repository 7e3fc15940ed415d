import { authority } from "../../topology/names.ts";
import { lines, needs, quoted, retriesFor } from "./code.ts";
import type { ClientCluster } from "./cluster.ts";

export function goRedis(cluster: ClientCluster): string {
  const { name, sentinels, patience, tls, nat, auth } = cluster;
  const mapped = nat.length > 0;
  return lines(
    "package main",
    "",
    "import (",
    imports(cluster).map((each) => `\t${quoted(each)}`),
    "",
    '\t"github.com/redis/go-redis/v9"',
    ")",
    "",
    needs(cluster, "//"),
    mapped ? translation(nat) : null,
    tls === null ? null : tlsConfig(tls),
    "func options() *redis.FailoverOptions {",
    tls === null ? null : "\tencrypted := tlsConfig()",
    mapped ? dialer(cluster) : null,
    "\treturn &redis.FailoverOptions{",
    `\t\tMasterName:    ${quoted(name)},`,
    `\t\tSentinelAddrs: []string{${sentinels.map((each) => quoted(authority(each))).join(", ")}},`,
    "",
    auth === null ? null : [...loginLines(auth), ""],
    tls === null ? null : ["\t\tTLSConfig: encrypted,", ""],
    mapped ? ["\t\tDialer: dial,", ""] : null,
    `\t\tDialTimeout:  ${duration(patience.connect)},`,
    `\t\tReadTimeout:  ${duration(patience.answer)},`,
    `\t\tWriteTimeout: ${duration(patience.answer)},`,
    "",
    "\t\t// Tries again for longer than a failover takes; a command may be executed twice.",
    `\t\tMaxRetries:      ${retriesFor(patience.failover)},`,
    "\t\tMinRetryBackoff: 100 * time.Millisecond,",
    "\t\tMaxRetryBackoff: time.Second,",
    "\t}",
    "}",
    "",
    "func master() *redis.Client {",
    "\treturn redis.NewFailoverClient(options())",
    "}",
    "",
    "// For reading alone, and what it reads may be old.",
    "func replica() *redis.Client {",
    "\treading := options()",
    "\treading.ReplicaOnly = true",
    "\treturn redis.NewFailoverClient(reading)",
    "}",
  );
}

function imports({ tls, nat, auth }: ClientCluster): string[] {
  return [
    ...(nat.length === 0 ? [] : ["context"]),
    ...(tls === null ? [] : ["crypto/tls", "crypto/x509"]),
    ...(nat.length === 0 ? [] : ["net"]),
    ...(tls === null && auth === null ? [] : ["os"]),
    "time",
  ];
}

function loginLines({ username, variable }: NonNullable<ClientCluster["auth"]>): string[] {
  const password = `os.Getenv(${quoted(variable)})`;
  return [
    ...(username === null ? [] : [`\t\tUsername:         ${quoted(username)},`]),
    `\t\tPassword:         ${password},`,
    ...(username === null ? [] : [`\t\tSentinelUsername: ${quoted(username)},`]),
    `\t\tSentinelPassword: ${password},`,
  ];
}

function tlsConfig({ ca, client }: NonNullable<ClientCluster["tls"]>): string {
  const pair = client === null ? "" : `tls.LoadX509KeyPair(${quoted(client.cert)}, ${quoted(client.key)})`;
  return lines(
    "func tlsConfig() *tls.Config {",
    `\tpem, err := os.ReadFile(${quoted(ca)})`,
    "\tif err != nil {",
    "\t\tpanic(err)",
    "\t}",
    "\tauthority := x509.NewCertPool()",
    "\tauthority.AppendCertsFromPEM(pem)",
    client === null
      ? "\treturn &tls.Config{RootCAs: authority}"
      : [
          `\tpair, err := ${pair}`,
          "\tif err != nil {",
          "\t\tpanic(err)",
          "\t}",
          "\treturn &tls.Config{RootCAs: authority, Certificates: []tls.Certificate{pair}}",
        ],
    "}",
    "",
  );
}

function translation(nat: ClientCluster["nat"]): string {
  const keys = nat.map(({ told }) => `${quoted(authority(told))}:`);
  // As gofmt has it.
  const width = Math.max(...keys.map((key) => key.length));
  return lines(
    "// From the address that Sentinels tell to the one to use from here.",
    "var nat = map[string]string{",
    nat.map(({ use }, at) => `\t${(keys[at] ?? "").padEnd(width)} ${quoted(authority(use))},`),
    "}",
    "",
  );
}

/** A dialer of one's own must encrypt by itself. */
function dialer({ tls, patience }: ClientCluster): string {
  return lines(
    `\tplain := &net.Dialer{Timeout: ${duration(patience.connect)}}`,
    tls === null ? null : "\tdialer := &tls.Dialer{NetDialer: plain, Config: encrypted}",
    "\tdial := func(ctx context.Context, network, told string) (net.Conn, error) {",
    "\t\tat, mapped := nat[told]",
    "\t\tif !mapped {",
    "\t\t\tat = told",
    "\t\t}",
    `\t\treturn ${tls === null ? "plain" : "dialer"}.DialContext(ctx, network, at)`,
    "\t}",
  );
}

function duration(ms: number): string {
  return ms % 1_000 === 0 ? `${ms / 1_000} * time.Second` : `${ms} * time.Millisecond`;
}
