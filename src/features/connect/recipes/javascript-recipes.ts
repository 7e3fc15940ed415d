import type { ClientConnectionConfig } from "../snippets/client-config.ts";
import {
  IOREDIS_CONNECT,
  IOREDIS_SUBSCRIBER,
  renderIoredisOptions,
} from "../snippets/javascript-snippets.ts";

/** The longest time for which a BullMQ worker blocks (`maximumBlockTimeout`), plus a margin, in ms. */
const BULLMQ_WORKER_TIMEOUT_MS = 12_000;

/** Renders a BullMQ queue and a function that starts its worker. */
export function renderBullmqCode(cluster: ClientConnectionConfig): string {
  const imports = ['import { Queue, Worker } from "bullmq";', 'import { Redis } from "ioredis";'];
  // With `durability: fenced`, a new master replies NOREPLICAS until its first replica has connected.
  return `${renderIoredisOptions(cluster, imports, "/^(READONLY|UNBLOCKED|NOREPLICAS)/.test(error.message)")}
const logError = (error) => console.error(\`bullmq: \${error.message}\`);

// ioredis resends unanswered commands, so a job may run twice unless you give it a jobId.
const queue = new Queue("orders", { connection: cluster }).on("error", logError);

// startWorker(async (job) => deliver(job.data))
function startWorker(processJob) {
  // A worker blocks for up to 10 s while it waits for a job, and must never give up on a command.
  const limits = { socketTimeout: ${BULLMQ_WORKER_TIMEOUT_MS}, commandTimeout: undefined, maxRetriesPerRequest: null };
  const connection = new Redis({ ...cluster, ...limits });
  // The timeout starts with a command, so an idle worker would detect a frozen master late.
  const timer = setInterval(() => connection.status === "ready" && connection.ping().catch(() => {}), 1000);
  return new Worker("orders", processJob, { connection }).on("error", logError).on("closed", () => {
    clearInterval(timer);
    connection.disconnect();
  });
}`;
}

/** Renders a function that creates a Socket.IO server with the Redis adapter. */
export function renderSocketIoCode(cluster: ClientConnectionConfig): string {
  const imports = [
    'import { createAdapter } from "@socket.io/redis-adapter";',
    'import { Redis } from "ioredis";',
    'import { Server } from "socket.io";',
  ];
  return `${renderIoredisOptions(cluster, imports, "/^(READONLY)/.test(error.message)")}

${IOREDIS_CONNECT}

${IOREDIS_SUBSCRIBER}

// createServer().listen(3000). During a failover, other servers may miss a broadcast or receive it twice.
// The ACL needs one more pattern for each additional namespace, such as socket.io#/chat#*
function createServer(options) {
  // The adapter does not handle a failed command, which would end the process.
  const limits = { commandTimeout: undefined, maxRetriesPerRequest: null };
  return new Server({ ...options, adapter: createAdapter(connect(limits), connectSubscriber(limits)) });
}`;
}

/**
 * Renders a function that creates Express's session middleware with connect-redis.
 *
 * The store gets an ioredis client, whose options cover a failover and which checks the role of a node before it reads
 * from it. `renderNodeRedisSnippet` explains why node-redis's `createSentinel` is not used.
 */
export function renderExpressCode(cluster: ClientConnectionConfig): string {
  const imports = [
    'import { RedisStore } from "connect-redis";',
    'import session from "express-session";',
    'import { Redis } from "ioredis";',
  ];
  return `${renderIoredisOptions(cluster, imports, "/^(READONLY|NOREPLICAS)/.test(error.message)")}

// Reads from the master, because a replica may not have a new session yet. After a reconnect, a command may run twice.
const redis = new Redis(cluster).on("error", (error) => console.error(\`redis: \${error.message}\`));

// connect-redis calls its client by the method names of node-redis.
const store = new RedisStore({
  client: {
    get: (key) => redis.get(key),
    set: (key, value, options) => redis.set(key, value, ...(options ? ["EX", options.expiration.value] : [])),
    expire: (key, seconds) => redis.expire(key, seconds),
    del: (keys) => redis.del(keys),
    mGet: (keys) => redis.mget(keys),
    scanIterator: ({ MATCH, COUNT }) => redis.scanStream({ match: MATCH, count: COUNT }),
  },
});

// app.use(createSessionMiddleware({ secret: process.env.SESSION_SECRET }))
function createSessionMiddleware(options) {
  return session({ store, resave: false, saveUninitialized: false, ...options });
}`;
}
