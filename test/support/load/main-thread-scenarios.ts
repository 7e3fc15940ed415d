import { createMany, type LoadClients } from "./main-thread-loads.ts";

/** A load on a server's main thread, and what a report must say about it. */
export interface LoadScenario {
  title: string;
  /** The kind of the cause, the name of a command, or null if nothing explains the load. */
  culprit: string | RegExp | null;
  /** The versions that cannot have this load, or do not report it. */
  except?: RegExp;
  /** The name pattern of the client, or null if no client may be named. */
  client: string | null;
  start: (clients: LoadClients) => Promise<unknown>;
}

const configure = (clients: LoadClients, ...settings: string[]) =>
  clients.open("admin", [["CONFIG", "SET", ...settings]]);
const repeatOnSeveral = (
  clients: LoadClients,
  name: string,
  ...rest: [Parameters<LoadClients["repeat"]>[1]]
) => Promise.all(createMany(4, (index) => clients.repeat(`${name}-${index}`, ...rest)));

/** Subscribes the client `gateway` to 20,000 patterns. */
export const subscribeToPatterns = (clients: LoadClients) =>
  clients.open(
    "gateway",
    createMany(20, (batch) => ["PSUBSCRIBE", ...createMany(1_000, (index) => `room:${batch}:${index}:*`)]),
  );

let nextKey = 0;

export const LOAD_SCENARIOS: LoadScenario[] = [
  {
    title: "many patterns, and others that publish",
    culprit: "patterns",
    client: "gateway",
    start: async (clients) => {
      await subscribeToPatterns(clients);
      await repeatOnSeveral(clients, "api", [["PUBLISH", "news", "hello"]]);
    },
  },
  {
    title: "many patterns, and a script that publishes",
    culprit: "patterns",
    client: "gateway",
    start: async (clients) => {
      await subscribeToPatterns(clients);
      await repeatOnSeveral(clients, "api", [["EVAL", "return redis.call('PUBLISH', 'news', 'hello')", 0]]);
    },
  },
  {
    title: "many patterns, and keyspace notifications",
    culprit: "notifications",
    client: "gateway",
    start: async (clients) => {
      await configure(clients, "notify-keyspace-events", "KEA");
      await subscribeToPatterns(clients);
      await repeatOnSeveral(clients, "api", [
        ["SET", "key", 1],
        ["HSET", "hash", "field", 1],
      ]);
    },
  },
  {
    title: "many patterns that no command has to match",
    culprit: "SUNIONSTORE",
    client: "report-*",
    start: async (clients) => {
      await subscribeToPatterns(clients);
      await clients.open("admin", [["SADD", "set", ...createMany(5_000, (index) => `m${index}`)]]);
      await repeatOnSeveral(clients, "report", [["SUNIONSTORE", "copy", "set"]]);
    },
  },
  {
    title: "many subscribers of one channel",
    culprit: "subscribers",
    client: "socket-*",
    start: async (clients) => {
      await clients.openMany(400, "socket", [["SUBSCRIBE", "news"]]);
      await clients.repeat(
        "api",
        createMany(5, () => ["PUBLISH", "news", "hello"]),
      );
    },
  },
  {
    title: "MONITOR",
    culprit: "monitors",
    client: "debug-*",
    start: async (clients) => {
      await clients.openMany(2, "debug", [], ["MONITOR"]);
      await repeatOnSeveral(
        clients,
        "api",
        createMany(20, () => ["SET", "key", "v".repeat(1_000)]),
      );
    },
  },
  {
    title: "many tracking prefixes",
    culprit: "tracking",
    client: "cache",
    start: async (clients) => {
      const prefixes = (batch: number) =>
        createMany(100, (index) => ["PREFIX", `p:${batch}:${index}:`]).flat();
      await clients.open(
        "cache",
        createMany(50, (batch) => ["CLIENT", "TRACKING", "ON", "BCAST", ...prefixes(batch)]),
      );
      await repeatOnSeveral(clients, "api", [["SET", "key", 1]]);
    },
  },
  {
    title: "many clients that track every key",
    culprit: "tracking",
    client: "cache-*",
    start: async (clients) => {
      await clients.openMany(400, "cache", [
        ["HELLO", 3],
        ["CLIENT", "TRACKING", "ON", "BCAST"],
      ]);
      await clients.repeat("api", [["SET", "key", 1]]);
    },
  },
  {
    title: "many clients that are blocked on one stream",
    culprit: "blocked-clients",
    client: "worker-*",
    start: async (clients) => {
      await clients.openMany(800, "worker", [], ["XREAD", "BLOCK", 0, "STREAMS", "jobs", "99999999999999-0"]);
      await repeatOnSeveral(clients, "api", [["XADD", "jobs", "MAXLEN", 10, "*", "field", 1]]);
    },
  },
  {
    title: "many watched keys",
    // Valkey watches a key faster than it parses its name.
    culprit: /^(?:WATCH|uploads)$/,
    client: "checkout",
    start: async (clients) => {
      await clients.repeat("api", [["SET", "key", 1]], { pauseMs: 5 });
      await clients.repeat("checkout", [
        ["UNWATCH"],
        ["WATCH", ...createMany(3_000, (index) => `key:${index}`)],
      ]);
    },
  },
  {
    title: "a new connection for each command",
    culprit: "connections",
    client: "cron",
    start: async (clients) => {
      await clients.repeat("api", [["GET", "key"]], { pauseMs: 5 });
      for (let count = 0; count < 8; count++) clients.churn("cron", ["GET", "key"]);
    },
  },
  {
    title: "large replies, among more connections with small ones",
    culprit: "replies",
    client: "export",
    start: async (clients) => {
      await Promise.all(createMany(20, () => clients.repeat("api", [["GET", "small"]], { pauseMs: 50 })));
      await clients.repeat("export", [["GET", "big"]], { setup: [["SETRANGE", "big", 2_000_000, "x"]] });
    },
  },
  {
    title: "large requests",
    culprit: "uploads",
    client: "import",
    start: async (clients) => {
      await Promise.all(createMany(20, () => clients.repeat("api", [["SET", "small", 1]], { pauseMs: 50 })));
      await clients.repeat("import", [["SET", "big", "x".repeat(2_000_000)]]);
    },
  },
  {
    title: "a flood of cheap requests, among more connections with few",
    culprit: "requests",
    client: "poller-*",
    start: async (clients) => {
      await Promise.all(createMany(20, () => clients.repeat("api", [["GET", "key"]], { pauseMs: 50 })));
      await repeatOnSeveral(clients, "poller", [["GET", "key"]]);
    },
  },
  {
    title: "the expiration of large keys",
    culprit: "expiration",
    client: null,
    start: async (clients) => {
      await configure(clients, "lazyfree-lazy-expire", "no", "maxmemory", "0");
      await clients.open("admin", [["SADD", "set", ...createMany(20_000, (index) => `m${index}`)]]);
      const copies = createMany(150, (index) => ["COPY", "set", `set:${index}`]);
      await clients.open("admin", [
        ...copies,
        ...createMany(150, (index) => ["PEXPIRE", `set:${index}`, 100 + index * 10]),
      ]);
    },
  },
  {
    title: "eviction",
    culprit: "eviction",
    client: null,
    start: async (clients) => {
      await configure(clients, "maxmemory", "8mb", "maxmemory-samples", "64");
      await clients.open(
        "admin",
        createMany(60_000, () => ["SET", `key:${nextKey++}`, "v".repeat(100)]),
      );
      await clients.repeat("api", () => createMany(500, () => ["SET", `key:${nextKey++}`, "v".repeat(100)]));
    },
  },
  {
    title: "an fsync for each write",
    culprit: "aof",
    client: null,
    except: /^7\.0/,
    start: async (clients) => {
      await configure(clients, "appendonly", "yes", "appendfsync", "always");
      await clients.repeat("api", [["SET", "key", 1]]);
    },
  },
  {
    title: "defragmentation",
    culprit: "defragmentation",
    client: null,
    except: /^7\.0/,
    start: async (clients) => {
      const fill =
        "for i = 1, 600000 do redis.call('SET', i, 'a value of some forty bytes, give or take') end";
      const thin = "for i = 1, 600000, 2 do redis.call('DEL', i) end";
      await clients.open("admin", [
        ["EVAL", fill, 0],
        ["EVAL", thin, 0],
      ]);
      const effort = ["active-defrag-cycle-min", "25", "active-defrag-cycle-max", "25"];
      await configure(
        clients,
        "active-defrag-ignore-bytes",
        "1",
        "active-defrag-threshold-lower",
        "0",
        ...effort,
        "activedefrag",
        "yes",
      );
    },
  },
  {
    title: "an ACL user with many key patterns, which no counter shows",
    culprit: null,
    client: null,
    start: async (clients) => {
      const rules = createMany(5_000, (index) => `~tenant:${index}:*`);
      const setup = [
        ["ACL", "SETUSER", "wide", "on", ">secret", "+@all", ...rules, "~key"],
        ["AUTH", "wide", "secret"],
      ];
      await clients.repeat("api", [["EXISTS", ...createMany(10, () => "key")]], { setup });
    },
  },
];
