import {
  indentLines,
  joinSnippetLines,
  renderPrerequisiteComment,
  flattenLines,
  toStringLiteral,
  formatNatMapKey,
} from "./snippet-helpers.ts";
import type { ClientConnectionConfig, ClientTimeouts } from "./client-config.ts";
import type { Address } from "../../../cluster/snapshot.ts";

/** Renders JavaScript code that connects to the cluster through Sentinel with ioredis. */
export function renderIoredisSnippet(cluster: ClientConnectionConfig): string {
  return joinSnippetLines(
    renderIoredisOptions(cluster, ['import { Redis } from "ioredis";'], "canResend(error)"),
    "",
    renderIoredisResendRule(cluster.timeouts),
    "",
    IOREDIS_CONNECT,
    "",
    "// ioredis resends unanswered commands after it reconnects, so a command may run twice.",
    "const redis = connect();",
    "// Read-only client. Replicas may return stale data.",
    'const replica = connect({ role: "slave" });',
    "",
    '// Give a blocking reader its own client, and block for 1 s at a time: await reader.blpop("jobs", 1)',
    IOREDIS_SUBSCRIBER,
  );
}

/**
 * Renders `canResend`. ioredis also resends a command that has timed out, so an unlimited retry would collect
 * every write of a long outage, and apply them all when it ends.
 */
function renderIoredisResendRule({ replyMs, failoverMs }: ClientTimeouts): string {
  return `// A new master replies NOREPLICAS until a replica has connected. Without a limit, ioredis would resend forever.
const fenced = { since: 0, last: -Infinity };
function canResend({ message }, now = performance.now()) {
  if (!message.startsWith("NOREPLICAS")) return /^(READONLY|UNBLOCKED)/.test(message);
  if (now - fenced.last > ${replyMs}) fenced.since = now;
  fenced.last = now;
  return now - fenced.since < ${failoverMs};
}`;
}

/** The function `connect`, which needs the `cluster` of `renderIoredisOptions`. */
export const IOREDIS_CONNECT = `function connect(options) {
  const client = new Redis({ ...cluster, ...options });
  return client.on("error", (error) => console.error(\`redis: \${error.message}\`));
}`;

/** The function `connectSubscriber`, which needs `IOREDIS_CONNECT`. */
export const IOREDIS_SUBSCRIBER = `// A subscriber sends no commands, so it needs a PING to detect a frozen master. ioredis then subscribes again.
function connectSubscriber(options) {
  const client = connect(options);
  const timer = setInterval(() => client.status === "ready" && client.ping().catch(() => {}), 1000);
  return client.on("end", () => clearInterval(timer));
}`;

/**
 * Renders the imports and the ioredis options `cluster`.
 * @param resendCondition a JavaScript condition on `error`, under which ioredis reconnects and resends a command
 */
export function renderIoredisOptions(
  cluster: ClientConnectionConfig,
  imports: readonly string[],
  resendCondition: string,
): string {
  const { name, sentinels, timeouts } = cluster;
  return joinSnippetLines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    imports,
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
    `  reconnectOnError: (error) => (${resendCondition} ? 2 : false),`,
    "};",
  );
}

/**
 * Renders JavaScript code that connects to the cluster through Sentinel with node-redis.
 *
 * The code avoids `createSentinel`, which blocks all commands during a lookup and starts every lookup at the first
 * Sentinel. A short Sentinel timeout does not help: on a busy host, each timeout triggers the next lookup.
 */
export function renderNodeRedisSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, timeouts, nat } = cluster;
  const mapping = nat.length === 0 ? "" : "cluster.nat[`${host}:${port}`] ?? ";
  return joinSnippetLines(
    cluster.tls === null ? null : 'import { readFileSync } from "node:fs";',
    'import { setTimeout as sleep } from "node:timers/promises";',
    'import { createClient, ErrorReply } from "redis";',
    "",
    renderPrerequisiteComment(cluster, "//"),
    renderTlsOptions(cluster),
    "const cluster = {",
    `  name: ${toStringLiteral(name)},`,
    `  sentinels: ${renderAddressArray(sentinels)},`,
    renderNatProperty("nat", cluster),
    "};",
    "",
    "// duplicate() takes much less CPU time than createClient(), which matters during a failover.",
    "const template = createClient();",
    "function create(address, reconnectStrategy) {",
    "  const client = template.duplicate({",
    renderAuthOptions(cluster).map((line) => `  ${line}`),
    `    socket: { ...address, connectTimeout: ${timeouts.connectMs}, socketTimeout: ${timeouts.replyMs}, reconnectStrategy${cluster.tls === null ? "" : ", tls: true, ...tls"} },`,
    "    pingInterval: 1000,",
    "    disableOfflineQueue: true,",
    "  });",
    '  return client.on("error", (error) => console.error(`redis: ${error.message}`));',
    "}",
    "",
    "// createSentinel blocks all commands while it waits for a frozen Sentinel, so query the Sentinels in parallel.",
    "const sentinels = cluster.sentinels.map((address) => create(address, () => 500));",
    "await Promise.any(sentinels.map((sentinel) => sentinel.connect()));",
    "",
    "async function connect() {",
    '  const query = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", cluster.name];',
    "  const [host, port] = await Promise.any(sentinels.map((sentinel) => sentinel.sendCommand(query)));",
    `  return create(${mapping}{ host, port: Number(port) }, false).connect();`,
    "}",
    "",
    renderNodeRedisHelpers(timeouts),
  );
}

function renderNodeRedisHelpers({ replyMs, failoverMs }: ClientTimeouts): string {
  return `let master, connecting;
const isReadOnly = (error) => error.message.startsWith("READONLY");
const canRetry = (error) =>
  /^(READONLY|UNBLOCKED|NOREPLICAS)/.test(error.message) || !(error instanceof ErrorReply || error instanceof TypeError);

// Sends a command at most once: await call((redis) => redis.incr("orders"))
async function call(command) {
  if (!master?.isReady) master = await (connecting ??= connect().finally(() => (connecting = null)));
  const redis = master;
  const disconnect = () => redis.isOpen && redis.destroy();
  // Every write resets socketTimeout, so a busy client needs its own timer to detect a frozen master.
  const timer = setTimeout(disconnect, ${replyMs});
  try {
    return await command(redis);
  } catch (error) {
    if (isReadOnly(error)) disconnect();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

// Retries during a failover, so a command may run twice: await withRetry((redis) => redis.set("order:1", "paid"))
async function withRetry(command) {
  const end = performance.now() + ${failoverMs};
  while (true) {
    try {
      return await call(command);
    } catch (error) {
      if (!canRetry(error) || performance.now() > end) throw error;
      await sleep(100);
    }
  }
}

// Calls start with a connection of its own, and again after each failover. Block for 1 s at a time.
//   listen((redis) => redis.subscribe("news", console.log))
//   listen(async (redis) => { while (true) console.log(await redis.blPop("jobs", 1)); })
const listeners = new Set();
async function listen(start) {
  for (; sentinels[0].isOpen; await sleep(100)) {
    let redis;
    try {
      listeners.add((redis = await connect()));
      if (sentinels[0].isOpen) await start(redis);
      while (redis.isReady && sentinels[0].isOpen) await sleep(100);
    } catch (error) {
      if (!canRetry(error)) throw error;
    } finally {
      listeners.delete(redis);
      if (redis?.isOpen) redis.destroy();
    }
  }
}

// Lets the process exit. Call it after the last command has finished.
function close() {
  for (const client of [master, ...sentinels, ...listeners]) if (client?.isOpen) client.destroy();
}`;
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
    tls.serverName === undefined ? null : `  servername: ${toStringLiteral(tls.serverName)},`,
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
