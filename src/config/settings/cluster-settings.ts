import * as z from "zod";
import { BACKUP_SECTION } from "./backup-settings.ts";
import { CONSOLE_SECTION } from "./console-settings.ts";
import { IMAGES_SECTION, RESOURCES_SECTION } from "./container-settings.ts";
import { DOCKER_SECTION } from "./docker-settings.ts";
import { DURABILITY_LEVELS } from "./durability.ts";
import { FAILOVER_PROFILES } from "./failover-profiles.ts";
import {
  defineAddressListKey,
  defineNullableKey,
  defineEnumKey,
  defineDirectoryKey,
  defineDurationKey,
  defineDurationOrOffKey,
  defineFileKey,
  defineOnOffKey,
  defineOptionalKey,
  defineRequiredKey,
  defineBooleanKey,
  keyWithDefault,
  defineSizeKey,
  defineIntegerKey,
} from "../config-keys.ts";
import { KUBERNETES_SECTION } from "./kubernetes-settings.ts";
import { LOGS_SECTION } from "./log-settings.ts";
import { MONITORING_SECTION } from "./monitoring-settings.ts";
import { CLUSTER_NAME_PATTERN, NAMING_SCHEMES } from "../names-and-addresses.ts";
import { WORKLOAD_PROFILES, NODE_SIZES } from "./tuning-profiles.ts";
import { PROXY_SECTION } from "./proxy-settings.ts";
import { defineSection, optionalSection, type ResolvedConfigValues } from "./config-sections.ts";
import { SECURITY_SECTION } from "./security-keys.ts";
import { AGENT_PORT_OFFSET, HOSTS_KEY } from "./host-settings.ts";
import { hostSchema, portSchema, zodRequirementError, enumSchema, stringSchema } from "../value-schemas.ts";
import { ENGINES } from "./server-engine.ts";

export const RUNTIME_KINDS = ["local", "docker", "kubernetes", "hosts"] as const;

export const DEFAULT_CLUSTER_NAME = "mymaster";

const clusterNameSchema = () =>
  stringSchema(
    "at most 63 letters, digits, dots, dashes or underscores, not starting with a dot or dash",
    CLUSTER_NAME_PATTERN,
  );

function profilesSchema() {
  const profileSchema = enumSchema(WORKLOAD_PROFILES);
  return z.union(
    [profileSchema, z.array(profileSchema)],
    zodRequirementError(`be one of ${WORKLOAD_PROFILES.join(", ")}, or a list of them`),
  );
}

/** The top-level keys of the configuration file, except `redis` and `sentinel`. */
const KEYS = {
  name: keyWithDefault(
    clusterNameSchema,
    DEFAULT_CLUSTER_NAME,
    "The cluster name, which is also the Sentinel master name",
  ),
  naming: defineEnumKey(
    NAMING_SCHEMES,
    "roles",
    "How local and Docker data nodes are named: redis-master and redis-slave-1 (roles), or redis-1 and redis-2 (numbered, which `vedette init` selects)",
  ),
  runtime: defineEnumKey(
    RUNTIME_KINDS,
    "local",
    "Where the nodes run: as processes on this host (local), in containers on this host (docker), as pods (kubernetes), or on Linux hosts with systemd (hosts)",
  ),
  engine: defineEnumKey(
    ENGINES,
    "redis",
    "The server to run, which selects the binaries, the packages and the default image; it cannot change in an existing cluster",
  ),
  hosts: HOSTS_KEY,
  sshConfig: defineFileKey(
    "The SSH configuration file for reaching the hosts; default: that of the user",
    "~/.ssh/config",
  ),
  agentPort: defineOptionalKey(
    portSchema,
    `redis.port + ${AGENT_PORT_OFFSET}`,
    "The port on which each host's agent accepts requests from the other hosts",
  ),
  binaries: defineFileKey(
    "The directory that contains redis-server and redis-cli, or valkey-server and valkey-cli; default: found on PATH",
    "on PATH",
  ),
  /** These four sections have no effect with runtimes that do not use them. */
  images: IMAGES_SECTION,
  resources: RESOURCES_SECTION,
  docker: DOCKER_SECTION,
  kubernetes: KUBERNETES_SECTION,
  production: defineBooleanKey(false, "Require the cluster name to be typed to confirm a drill"),
  failover: defineSection(
    {
      /** The profile that supplies the `sentinel` settings that the file does not set. */
      detection: defineEnumKey(
        FAILOVER_PROFILES,
        "standard",
        "How quickly Sentinel detects an unreachable master (fast lowers the defaults of the Sentinel timers)",
      ),
      /**
       * Whether to request a Sentinel failover as soon as the runtime reports that the master's process has
       * exited.
       */
      onCrash: defineOnOffKey("on", "Request a Sentinel failover as soon as the master process exits"),
      /**
       * Whether to propagate a Sentinel's failover decision to the other Sentinels instead of waiting for its
       * next poll.
       */
      propagate: defineOnOffKey(
        "on",
        "Send a Sentinel's failover decision to the other Sentinels immediately",
      ),
    },
    "Failure detection and failover",
    zodRequirementError("be a mapping such as { detection: fast, onCrash: on, propagate: on }"),
  ),
  /** Null if the file sets none; see `getDefaultDurability`. */
  durability: defineNullableKey(
    () => enumSchema(DURABILITY_LEVELS),
    "When the master accepts writes: always (async), only with a connected replica (fenced), or only with a majority of the nodes, for clients that use WAIT (confirmed); default: fenced, or async with profile: cache or fewer than two replicas",
  ),
  stateDir: defineDirectoryKey(".vedette", "The directory for data, logs and generated configuration files"),
  backup: BACKUP_SECTION,
  /** Only a request: the state says whether the cluster is a standby (`Snapshot.standby`). */
  standby: optionalSection(
    defineSection(
      {
        of: defineRequiredKey(
          () => stringSchema("the name of a cluster in the backup store", /^\w[\w.-]{0,71}$/),
          "The cluster whose archive is followed, as `vedette backup list` names it",
        ),
      },
      "Makes the cluster a read-only standby of another one, until `vedette promote`",
      zodRequirementError("be a mapping such as { of: shop }"),
    ),
  ),
  profile: defineNullableKey(
    profilesSchema,
    "Presets of Redis directives for a workload; only cache evicts keys",
  ),
  size: defineNullableKey(
    () => enumSchema(NODE_SIZES),
    "A preset for the maxmemory of each node: 256mb (dev), 1gb (small), 4gb (medium) or 16gb (large); default: dev",
  ),
  bind: defineAddressListKey("127.0.0.1", "The addresses that every node listens on"),
  announce: defineNullableKey(
    hostSchema,
    "The address that other nodes, Sentinels and clients use to reach the nodes; default: the first address in bind that is not loopback, or else the loopback or container address",
  ),
  security: SECURITY_SECTION,
  supervisor: defineSection(
    {
      restarts: defineIntegerKey(
        0,
        1000,
        5,
        "The number of restarts within the window after which a node is reported as crash-looping",
      ),
      windowMs: defineDurationKey("window", "60s", "The time window in which restarts are counted"),
      /** Null if the supervisor takes no key census. */
      keyCensusMs: defineDurationOrOffKey(
        "keyCensus",
        "1h",
        "The interval at which the keys of a replica are counted for `vedette top`, or off",
      ),
    },
    "The background process that restarts nodes and runs scheduled jobs",
  ),
  logs: LOGS_SECTION,
  lostWrites: defineSection(
    {
      maxBytes: defineSizeKey("maxSize", "1gb", "The maximum size of the writes saved from one failover"),
      keepMs: defineDurationKey(
        "keep",
        "30d",
        "How long saved writes are kept, and safety copies that may have writes which the cluster lacks",
      ),
    },
    "Retention of writes that were lost in a failover and saved for `vedette lost-writes`",
  ),
  slo: defineSection(
    {
      writeGapMs: defineDurationKey(
        "writeGap",
        "10s",
        "The longest allowed time without an acknowledged write",
      ),
      lostWrites: defineIntegerKey(0, 1_000_000, 0, "The number of acknowledged writes that may be lost"),
    },
    "The limits that a drill must meet to pass",
  ),
  proxy: PROXY_SECTION,
  console: CONSOLE_SECTION,
  monitoring: MONITORING_SECTION,
};

export type ClusterSettings = ResolvedConfigValues<typeof KEYS>;

export const ROOT_SECTION = defineSection(KEYS);
