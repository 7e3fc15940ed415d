import {
  indentLines,
  joinSnippetLines,
  renderPrerequisiteComment,
  flattenLines,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { Address, ClientConnectionConfig } from "./client-config.ts";

/** Renders JavaScript code that connects to the cluster through Sentinel with ioredis. */
export function renderIoredisSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts } = cluster;
  return joinSnippetLines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    'import { Redis } from "ioredis";',
    "",
    renderPrerequisiteComment(cluster, "//"),
    renderTlsOptions(cluster),
    "const cluster = {",
    `  name: ${toStringLiteral(name)},`,
    `  sentinels: ${renderAddressArray(sentinels)},`,
    renderAuthOptions(cluster),
    renderAuthOptions(cluster, "sentinelUsername", "sentinelPassword"),
    cluster.tls === null ? null : ["  tls,", "  sentinelTLS: tls,", "  enableTLSForSentinelMode: true,"],
    renderNatProperty("natMap", cluster),
    `  connectTimeout: ${timeouts.connectMs},`,
    `  sentinelCommandTimeout: ${timeouts.connectMs},`,
    "  // A frozen master keeps its sockets open, so reconnect if no reply arrives within this time.",
    `  socketTimeout: ${timeouts.replyMs},`,
    "  // Total timeout for a command, including a failover.",
    `  commandTimeout: ${timeouts.failoverMs},`,
    "  retryStrategy: (times) => Math.min(times * 50, 1000),",
    "  // Returning 2 reconnects and resends the command to the new master.",
    '  reconnectOnError: (error) => (error.message.startsWith("READONLY") ? 2 : false),',
    "};",
    "",
    "const redis = new Redis(cluster);",
    "// Read-only client. Replicas may return stale data.",
    'const replica = new Redis({ ...cluster, role: "slave" });',
    "for (const client of [redis, replica]) {",
    '  client.on("error", (error) => console.error(`redis: ${error.message}`));',
    "}",
  );
}

/** Renders JavaScript code that connects to the cluster through Sentinel with node-redis. */
export function renderNodeRedisSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts } = cluster;
  return joinSnippetLines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    'import { createSentinel } from "redis";',
    "",
    renderPrerequisiteComment(cluster, "//"),
    renderTlsOptions(cluster),
    "// Connection options for both Redis nodes and Sentinels.",
    "const connection = {",
    renderAuthOptions(cluster),
    "  socket: {",
    `    connectTimeout: ${timeouts.connectMs},`,
    "    // A frozen server keeps its sockets open, so disconnect if even pings get no reply within this time.",
    `    socketTimeout: ${timeouts.replyMs},`,
    "    reconnectStrategy: (retries) => Math.min(50 + retries * 50, 1000),",
    cluster.tls === null ? null : ["    tls: true,", "    ...tls,"],
    "  },",
    `  pingInterval: ${timeouts.replyMs / 2},`,
    "};",
    "const cluster = {",
    `  name: ${toStringLiteral(name)},`,
    `  sentinelRootNodes: ${renderAddressArray(sentinels)},`,
    renderNatProperty("nodeAddressMap", cluster),
    "  nodeClientOptions: connection,",
    "  sentinelClientOptions: connection,",
    "  // In addition to subscribing to Sentinel events, poll the Sentinels at this interval.",
    `  scanInterval: ${timeouts.failoverMs},`,
    "};",
    "",
    "const redis = createSentinel(cluster);",
    "// This client sends read-only commands to replicas, which may return stale data.",
    "const replica = createSentinel({ ...cluster, replicaPoolSize: 1 });",
    "for (const client of [redis, replica]) {",
    '  client.on("error", (error) => console.error("redis:", error.message ?? error));',
    "  await client.connect();",
    "}",
  );
}

/** Renders addresses as a JavaScript array, indented for use as an object property. */
function renderAddressArray(addresses: readonly Address[]): string {
  const items = addresses.map(({ host, port }) => `    { host: ${toStringLiteral(host)}, port: ${port} },`);
  return ["[", ...items, "  ]"].join("\n");
}

/** Renders the `const tls = {…}` declaration for both nodes and Sentinels, or returns null without TLS. */
function renderTlsOptions({ tls }: ClientConnectionConfig): string | null {
  if (tls === null) return null;
  const files = Object.entries({
    ca: tls.ca,
    ...(tls.client && { cert: tls.client.cert, key: tls.client.key }),
  });
  return joinSnippetLines(
    "const tls = {",
    files.map(([option, path]) => `  ${option}: readFileSync(${toStringLiteral(path)}),`),
    "};",
  );
}

/** Renders the NAT map as an object property with the given name, or returns null if no mapping is needed. */
function renderNatProperty(property: string, { nat }: ClientConnectionConfig): string | null {
  if (nat.length === 0) return null;
  const entries = nat.map(
    ({ advertised, reachable }) =>
      `${toStringLiteral(formatNatMapKey(advertised))}: { host: ${toStringLiteral(reachable.host)}, port: ${reachable.port} },`,
  );
  return indentLines(joinSnippetLines(`${property}: {`, indentLines(entries.join("\n"), "  "), "},"), "  ");
}

function renderAuthOptions(
  { auth }: ClientConnectionConfig,
  userKey = "username",
  passwordKey = "password",
): string[] {
  if (auth === null) return [];
  return flattenLines(
    auth.username === null ? null : `  ${userKey}: ${toStringLiteral(auth.username)},`,
    `  ${passwordKey}: process.env.${auth.variable},`,
  );
}
