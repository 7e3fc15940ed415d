import * as z from "zod";
import { BACKUP_SECTION } from "./backup-settings.ts";
import { CONSOLE_KEY } from "./console-settings.ts";
import { IMAGES_SECTION, RESOURCES_SECTION } from "./container-settings.ts";
import { DOCKER_SECTION } from "./docker-settings.ts";
import { DURABILITY_LEVELS } from "./durability.ts";
import { FAILOVER_PROFILES } from "./failover-profiles.ts";
import {
  addressListKey,
  nullableKey,
  enumKey,
  directoryKey,
  durationKey,
  fileKey,
  onOffKey,
  plainKey,
  sizeKey,
  integerKey,
} from "../config-keys.ts";
import { KUBERNETES_KEY } from "./kubernetes-settings.ts";
import { MONITORING_KEY } from "./monitoring-settings.ts";
import { CLUSTER_NAME_PATTERN, NAMING_SCHEMES } from "../names-and-addresses.ts";
import { WORKLOAD_PROFILES, NODE_SIZES } from "./tuning-profiles.ts";
import { PROXY_KEY } from "./proxy-settings.ts";
import { defineSection, type ResolvedValues } from "./config-sections.ts";
import { SECURITY_KEY } from "./security-keys.ts";
import { hostSchema, mustError, enumSchema, stringSchema, booleanSchema } from "../value-schemas.ts";

export const RUNTIME_KINDS = ["local", "docker", "kubernetes"] as const;

const clusterNameSchema = () =>
  stringSchema(
    "letters, digits, dot, dash or underscore (at most 63), not starting with dot or dash",
    CLUSTER_NAME_PATTERN,
  );

function profilesSchema() {
  const profileSchema = enumSchema(WORKLOAD_PROFILES);
  return z.union(
    [profileSchema, z.array(profileSchema)],
    mustError(`be one or a list of ${WORKLOAD_PROFILES.join(", ")}`),
  );
}

/** The top-level keys of the configuration file, except `redis` and `sentinel`. */
const KEYS = {
  name: plainKey(clusterNameSchema, "mymaster", "The cluster's and the master's name"),
  naming: enumKey(
    NAMING_SCHEMES,
    "roles",
    "Data nodes are called redis-master and redis-slave-1, or redis-1 and redis-2 (numbered)",
  ),
  runtime: plainKey<(typeof RUNTIME_KINDS)[number]>(
    () => enumSchema(RUNTIME_KINDS),
    "local",
    "Where nodes run: as processes of this machine (local), in its containers (docker), or on many machines (kubernetes)",
  ),
  binaries: fileKey(
    "Directory of the redis-server and redis-cli that nodes run; else they are looked for on PATH",
    "on PATH",
  ),
  /** These four sections have no effect with runtimes that do not use them. */
  images: IMAGES_SECTION,
  resources: RESOURCES_SECTION,
  docker: DOCKER_SECTION,
  kubernetes: KUBERNETES_KEY,
  production: plainKey(booleanSchema, false, "Drills then ask for the cluster's name"),
  failover: defineSection(
    {
      /** The profile that supplies the `sentinel` settings that the file does not set. */
      detection: enumKey(FAILOVER_PROFILES, "standard", "How soon Sentinel finds a silent master"),
      /**
       * Whether to request a Sentinel failover as soon as the runtime reports that the master's process has
       * exited.
       */
      onCrash: onOffKey("on", "Ask Sentinel for a failover as soon as the master's process has ended"),
      /**
       * Whether to propagate a Sentinel's failover decision to the other Sentinels instead of waiting for its
       * next poll.
       */
      propagate: onOffKey("on", "Tell the other Sentinels of it at once"),
    },
    "Failure detection and failover",
    mustError("be a mapping such as { detection: fast, onCrash: on, propagate: on }"),
  ),
  durability: enumKey(DURABILITY_LEVELS, "async", "The failures that an acknowledged write survives"),
  stateDir: directoryKey(".vedette", "Vedette's own files"),
  backup: BACKUP_SECTION,
  profile: nullableKey(profilesSchema, "Tuning for a kind of use"),
  size: nullableKey(() => enumSchema(NODE_SIZES), "Memory of each node"),
  bind: addressListKey("127.0.0.1", "Addresses every node listens on"),
  announce: nullableKey(hostSchema, "The address peers, Sentinels and clients use"),
  security: SECURITY_KEY,
  supervisor: defineSection({
    restarts: integerKey(
      0,
      1000,
      5,
      "Restarts within the window before a node is told as one that keeps ending",
    ),
    windowMs: durationKey("window", "60s", "The window of restarts"),
    restrictApplication: onOffKey(
      "off",
      "Let the supervisor block, disconnect or take scripts from an application that overloads the cluster",
    ),
  }),
  logs: defineSection({
    maxBytes: sizeKey("maxSize", "10mb", "A log is rotated at this size"),
    keep: integerKey(0, 1000, 5, "Rotated logs kept of each node"),
  }),
  lostWrites: defineSection(
    {
      maxBytes: sizeKey("maxSize", "1gb", "Of all that is kept"),
      keepMs: durationKey("keep", "30d", "For how long"),
    },
    "Writes that a failover dropped, which are kept for `vedette lost-writes`",
  ),
  slo: defineSection(
    {
      writeGapMs: durationKey("writeGap", "10s", "Longest time without an acknowledged write"),
      lostWrites: integerKey(0, 1_000_000, 0, "Acknowledged writes that may be gone"),
    },
    "The limits that a drill is judged against",
  ),
  proxy: PROXY_KEY,
  console: CONSOLE_KEY,
  monitoring: MONITORING_KEY,
};

export type ClusterSettings = ResolvedValues<typeof KEYS>;

export const ROOT_SECTION = defineSection(KEYS);
