// An application that uses only ioredis. It finds the master through the Sentinels, starts a write every
// 50 ms, and prints one JSON line per write. It exits when its standard input closes.
import { Redis } from "ioredis";

const WRITE_INTERVAL_MS = 50;
/** A write that takes longer than this counts as failed. */
const WRITE_TIMEOUT_MS = 500;
const RETRY_DELAY_MS = 50;

const redis = new Redis({
  ...JSON.parse(process.argv[2]),
  // With the defaults, the client's own queue and backoff would hide short outages and extend long ones.
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  enableReadyCheck: false,
  commandTimeout: WRITE_TIMEOUT_MS,
  connectTimeout: WRITE_TIMEOUT_MS,
  sentinelCommandTimeout: WRITE_TIMEOUT_MS,
  disconnectTimeout: RETRY_DELAY_MS,
  retryStrategy: () => RETRY_DELAY_MS,
  sentinelRetryStrategy: () => RETRY_DELAY_MS,
  sentinelReconnectStrategy: () => RETRY_DELAY_MS,
  // A frozen master does not close its connections, so the client must listen for `+switch-master`.
  failoverDetector: true,
  reconnectOnError: ({ message }) => message.startsWith("READONLY"),
});
redis.on("error", () => {}); // The failed writes are the record.
// ioredis stops reconnecting if `+switch-master` arrives while it is asking a Sentinel for the master.
redis.on("end", () => void redis.connect().catch(() => {}));

async function write() {
  const fromMs = Date.now();
  const ok = (await redis.set("independent-client", fromMs).catch(() => null)) === "OK";
  console.log(JSON.stringify({ fromMs, toMs: Date.now(), ok }));
}

setInterval(() => void write(), WRITE_INTERVAL_MS);
process.stdin.on("close", () => process.exit()).resume();
