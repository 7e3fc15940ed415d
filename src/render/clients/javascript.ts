import { indented, lines, needs, present, quoted, toldKey } from "./code.ts";
import type { Address, ClientCluster } from "./cluster.ts";

export function ioredis(cluster: ClientCluster): string {
  const { name, sentinels, patience } = cluster;
  return lines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    'import { Redis } from "ioredis";',
    "",
    needs(cluster, "//"),
    javascriptTls(cluster),
    "const cluster = {",
    `  name: ${quoted(name)},`,
    `  sentinels: ${addresses(sentinels)},`,
    loginLines(cluster),
    loginLines(cluster, "sentinelUsername", "sentinelPassword"),
    cluster.tls === null ? null : ["  tls,", "  sentinelTLS: tls,", "  enableTLSForSentinelMode: true,"],
    natLines("natMap", cluster),
    `  connectTimeout: ${patience.connect},`,
    `  sentinelCommandTimeout: ${patience.connect},`,
    "  // A frozen master keeps its sockets open: whoever gets no answer for so long connects anew.",
    `  socketTimeout: ${patience.answer},`,
    "  // How long a command may wait for its answer, a failover included.",
    `  commandTimeout: ${patience.failover},`,
    "  retryStrategy: (times) => Math.min(times * 50, 1000),",
    "  // 2: the command is sent again to the new master.",
    '  reconnectOnError: (error) => (error.message.startsWith("READONLY") ? 2 : false),',
    "};",
    "",
    "const redis = new Redis(cluster);",
    "// For reading alone, and what it reads may be old.",
    'const replica = new Redis({ ...cluster, role: "slave" });',
    "for (const client of [redis, replica]) {",
    '  client.on("error", (error) => console.error(`redis: ${error.message}`));',
    "}",
  );
}

export function nodeRedis(cluster: ClientCluster): string {
  const { name, sentinels, patience } = cluster;
  return lines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    'import { createSentinel } from "redis";',
    "",
    needs(cluster, "//"),
    javascriptTls(cluster),
    "// The same for nodes and Sentinels.",
    "const connection = {",
    loginLines(cluster),
    "  socket: {",
    `    connectTimeout: ${patience.connect},`,
    "    // A frozen server keeps its sockets open: what is silent for so long, pings included, is left.",
    `    socketTimeout: ${patience.answer},`,
    "    reconnectStrategy: (retries) => Math.min(50 + retries * 50, 1000),",
    cluster.tls === null ? null : ["    tls: true,", "    ...tls,"],
    "  },",
    `  pingInterval: ${patience.answer / 2},`,
    "};",
    "const cluster = {",
    `  name: ${quoted(name)},`,
    `  sentinelRootNodes: ${addresses(sentinels)},`,
    natLines("nodeAddressMap", cluster),
    "  nodeClientOptions: connection,",
    "  sentinelClientOptions: connection,",
    "  // It listens to a Sentinel, and asks as well so often.",
    `  scanInterval: ${patience.failover},`,
    "};",
    "",
    "const redis = createSentinel(cluster);",
    "// Read-only commands go to replicas here, and their answers may be old.",
    "const replica = createSentinel({ ...cluster, replicaPoolSize: 1 });",
    "for (const client of [redis, replica]) {",
    '  client.on("error", (error) => console.error("redis:", error.message ?? error));',
    "  await client.connect();",
    "}",
  );
}

/** As an array of JavaScript, indented as a property of an object. */
function addresses(all: readonly Address[]): string {
  const each = all.map(({ host, port }) => `    { host: ${quoted(host)}, port: ${port} },`);
  return ["[", ...each, "  ]"].join("\n");
}

/** `const tls = {…}`, for nodes and Sentinels. */
function javascriptTls({ tls }: ClientCluster): string | null {
  if (tls === null) return null;
  const files = Object.entries({
    ca: tls.ca,
    ...(tls.client && { cert: tls.client.cert, key: tls.client.key }),
  });
  return lines(
    "const tls = {",
    files.map(([what, path]) => `  ${what}: readFileSync(${quoted(path)}),`),
    "};",
  );
}

/** The property of that name: from what Sentinels tell to what is to be used. */
function natLines(property: string, { nat }: ClientCluster): string | null {
  if (nat.length === 0) return null;
  const each = nat.map(
    ({ told, use }) => `${quoted(toldKey(told))}: { host: ${quoted(use.host)}, port: ${use.port} },`,
  );
  return indented(lines(`${property}: {`, indented(each.join("\n"), "  "), "},"), "  ");
}

function loginLines({ auth }: ClientCluster, user = "username", password = "password"): string[] {
  if (auth === null) return [];
  return present(
    auth.username === null ? null : `  ${user}: ${quoted(auth.username)},`,
    `  ${password}: process.env.${auth.variable},`,
  );
}
