import * as z from "zod";
import { withoutDefault, duration, key, port, whole } from "./keys.ts";
import { section, type ValuesOf } from "./sections.ts";
import * as shapes from "./shapes.ts";
import { MAPPING, must } from "./shapes.ts";

/** The topology file's keys for nodes: `redis` and `sentinel`. */

function directives(id: string, what: string) {
  const message = must("be a text, a number, true or false, or a list of them");
  const scalar = z.union([z.string(), z.number(), z.boolean()], message);
  const value = z.union([scalar, z.array(scalar, message).min(1, must("not be an empty list"))], message);
  return z
    .record(z.string(), value, must("be a mapping of directives to values"))
    .meta({
      id,
      description: `Any ${what} directive. A list gives a directive several times where Redis allows it.`,
    })
    .nullable();
}

const redisConfig = directives("redisConfig", "redis.conf");
const sentinelConfig = directives("sentinelConfig", "sentinel.conf");

function nodeShape(config: typeof redisConfig) {
  return {
    port: shapes.port().describe("The port this node listens on").optional(),
    bind: shapes.addresses().describe("Addresses this node listens on").optional(),
    announce: shapes.host().describe("The address peers, Sentinels and clients use for this node").optional(),
    config: config.optional(),
  };
}

function redisNodes() {
  const dataDir = shapes.path("a directory").describe("Where RDB and AOF live").optional();
  const node = z.strictObject({ ...nodeShape(redisConfig), dataDir }, MAPPING);
  return z.record(z.string(), node.nullable(), MAPPING).describe("Settings of one node").nullable();
}

function sentinelNodes() {
  const node = z.strictObject(nodeShape(sentinelConfig), MAPPING);
  return z.record(z.string(), node.nullable(), MAPPING).describe("Settings of one Sentinel").nullable();
}

const REDIS_KEYS = {
  replicas: whole(0, 99, 3, "Number of replicas beside the initial master"),
  port: port(6379, "The initial master's port; replicas take the next ones"),
  dataDir: key(
    () => shapes.path("a directory"),
    "Each node's data is kept in dataDir/NODE",
    (written, path, values) => values.optionalPath(path, written),
  ),
  config: withoutDefault(() => redisConfig),
  nodes: withoutDefault(redisNodes),
};

const SENTINEL_KEYS = {
  count: whole(1, 99, 3, "Number of Sentinels"),
  port: port(26_379, "The first Sentinel's port; the others take the next ones"),
  quorum: withoutDefault(() => shapes.whole(1, 99), "Sentinels that must find the master down; a majority"),
  /** In force while the cluster runs. */
  downAfterMs: duration("downAfter", "5s", "Silence after which a Sentinel takes a node for down"),
  failoverTimeoutMs: duration("failoverTimeout", "10s", "Limit of each failover phase"),
  parallelSyncs: whole(1, 99, 1, "Replicas that follow a new master at the same time"),
  // The defaults are Sentinel's own, sentinel.c 81-103.
  periods: section(
    {
      ping: duration("ping", "1s", "Sentinel's PING period"),
      info: duration("info", "10s", "Sentinel's INFO period"),
      ask: duration("ask", "1s", "Sentinel's question to its peers period"),
      publish: duration("publish", "2s", "Sentinel's hello period"),
      /** How long it acts on nothing after its clock jumped. */
      tilt: duration("tilt", "30s", "Sentinel's TILT period"),
    },
    "Sentinel's own timers, set through SENTINEL DEBUG",
  ),
  config: withoutDefault(() => sentinelConfig),
  nodes: withoutDefault(sentinelNodes),
};

export const REDIS = section(REDIS_KEYS);
export type RedisSettings = ValuesOf<typeof REDIS_KEYS>;

export const SENTINEL = section(SENTINEL_KEYS);
export type SentinelSettings = ValuesOf<typeof SENTINEL_KEYS>;

/** The settings that both kinds of nodes may have of their own. */
export type NodeSettings = z.infer<z.ZodObject<ReturnType<typeof nodeShape>>>;
