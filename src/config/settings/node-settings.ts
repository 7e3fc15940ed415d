import * as z from "zod";
import {
  defineNullableKey,
  defineDurationKey,
  defineConfigKey,
  definePortKey,
  defineIntegerKey,
} from "../config-keys.ts";
import type { ConfFileKind } from "../directives.ts";
import { defineSection, type ResolvedConfigValues } from "./config-sections.ts";
import * as shapes from "../value-schemas.ts";
import { YAML_MAPPING_REQUIRED_ERROR, zodRequirementError } from "../value-schemas.ts";
import { BUNDLED_MODULES, type BundledModule } from "../bundled-modules.ts";

/** Returns the schema of a `config` mapping from directive names to values. */

function directivesSchema(id: string, fileName: string) {
  const message = zodRequirementError("be a string, a number, true or false, or a list of them");
  const scalar = z.union([z.string(), z.number(), z.boolean()], message);
  const value = z.union(
    [scalar, z.array(scalar, message).min(1, zodRequirementError("not be an empty list"))],
    message,
  );
  return z
    .record(z.string(), value, zodRequirementError("be a mapping of directives to values"))
    .meta({
      id,
      description: `Any ${fileName} directive. Use a list to repeat a directive where Redis allows it.`,
    })
    .nullable();
}

const directivesSchemas: Partial<Record<ConfFileKind, ReturnType<typeof directivesSchema>>> = {};

/** Builds each schema once, because the JSON Schema needs a unique `id`. */
function getDirectivesSchema(file: ConfFileKind) {
  return (directivesSchemas[file] ??= directivesSchema(`${file}Config`, `${file}.conf`));
}

function createNodeShape(file: ConfFileKind) {
  return {
    port: shapes
      .portSchema()
      .describe("The port that this node listens on; default: assigned sequentially")
      .optional(),
    bind: shapes
      .bindAddressesSchema()
      .describe("The addresses that this node listens on; default: the top-level bind")
      .optional(),
    announce: shapes
      .hostSchema()
      .describe(
        "The address that other nodes, Sentinels and clients use to reach this node; default: the top-level announce",
      )
      .optional(),
    config: getDirectivesSchema(file).optional(),
  };
}

function redisNodesSchema() {
  const dataDir = shapes
    .pathSchema("a directory")
    .describe("The directory for this node's RDB and AOF files; default: derived from redis.dataDir")
    .optional();
  const node = z.strictObject({ ...createNodeShape("redis"), dataDir }, YAML_MAPPING_REQUIRED_ERROR);
  return z
    .record(z.string(), node.nullable(), YAML_MAPPING_REQUIRED_ERROR)
    .describe("Overrides for individual data nodes, by node name")
    .nullable();
}

function sentinelNodesSchema() {
  const node = z.strictObject(createNodeShape("sentinel"), YAML_MAPPING_REQUIRED_ERROR);
  return z
    .record(z.string(), node.nullable(), YAML_MAPPING_REQUIRED_ERROR)
    .describe("Overrides for individual Sentinels, by node name")
    .nullable();
}

const REDIS_KEYS = {
  replicas: defineIntegerKey(
    0,
    99,
    3,
    "The number of replicas, not counting the master (by default 2 on Kubernetes)",
  ),
  port: definePortKey(6379, "The port of the initial master (the replicas use the following ports)"),
  dataDir: defineConfigKey(
    () => shapes.pathSchema("a directory"),
    "The base directory for data; each node uses dataDir/NODE; default: in stateDir",
    (raw, path, values) => values.resolveOptionalPath(path, raw),
  ),
  modules: defineConfigKey(
    () =>
      z.array(shapes.enumSchema(BUNDLED_MODULES), zodRequirementError("be a list such as [json, search]")),
    "The modules of Redis 8 that the nodes load and the application may use. They come from the official image or package, or from PREFIX/lib/redis/modules if binaries is PREFIX/bin. A redis.config.loadmodule with the same file name takes precedence; default: none",
    (raw, path, values) => {
      const named = values.resolve<BundledModule[]>(path, raw, []);
      return BUNDLED_MODULES.filter((module) => named.includes(module));
    },
    (modules) => modules.join(" ") || "none",
  ),
  config: defineNullableKey(() => getDirectivesSchema("redis")),
  nodes: defineNullableKey(redisNodesSchema),
};

const SENTINEL_KEYS = {
  count: defineIntegerKey(1, 99, 3, "The number of Sentinels"),
  port: definePortKey(26_379, "The port of the first Sentinel (the others use the following ports)"),
  quorum: defineNullableKey(
    () => shapes.integerSchema(1, 99),
    "The number of Sentinels that must agree that the master is down; default: a majority",
  ),
  /** The down-after that is effective while the cluster runs, in ms. */
  downAfterMs: defineDurationKey(
    "downAfter",
    "5s",
    "How long a node must be unreachable before a Sentinel considers it down",
  ),
  failoverTimeoutMs: defineDurationKey("failoverTimeout", "10s", "The timeout of each failover phase"),
  parallelSyncs: defineIntegerKey(
    1,
    99,
    1,
    "The number of replicas that are reconfigured for a new master at the same time",
  ),
  // The defaults are Sentinel's built-in values (sentinel.c, lines 81-103).
  periods: defineSection(
    {
      ping: defineDurationKey(
        "ping",
        "1s",
        "How often a Sentinel sends PING to each node and Sentinel (300ms on Linux hosts and Kubernetes, 250ms with fast detection)",
      ),
      info: defineDurationKey(
        "info",
        "10s",
        "How often a Sentinel polls the data nodes with INFO (1s on Linux hosts and Kubernetes, 500ms with fast detection)",
      ),
      ask: defineDurationKey(
        "ask",
        "1s",
        "How often a Sentinel asks the other Sentinels whether the master is down (300ms on Linux hosts and Kubernetes, 250ms with fast detection)",
      ),
      publish: defineDurationKey(
        "publish",
        "2s",
        "How often a Sentinel publishes its hello message (500ms with fast detection)",
      ),
      tilt: defineDurationKey(
        "tilt",
        "30s",
        "How long a Sentinel takes no action after its clock jumps or it stalls (TILT mode; 5s with fast detection)",
      ),
    },
    "Sentinel's internal timers, set with SENTINEL DEBUG; the runtime and failover.detection change the defaults as noted",
  ),
  config: defineNullableKey(() => getDirectivesSchema("sentinel")),
  nodes: defineNullableKey(sentinelNodesSchema),
};

export const REDIS_SECTION = defineSection(REDIS_KEYS, "The data nodes: the master and its replicas");
export type RedisSettings = ResolvedConfigValues<typeof REDIS_KEYS>;

export const SENTINEL_SECTION = defineSection(
  SENTINEL_KEYS,
  "The Sentinels, which monitor the master and run failovers",
);
export type SentinelSettings = ResolvedConfigValues<typeof SENTINEL_KEYS>;

/** The settings that can be overridden for an individual data node or Sentinel. */
export type PerNodeOverrides = z.infer<z.ZodObject<ReturnType<typeof createNodeShape>>>;
