import * as z from "zod";
import { BACKUP } from "./backup.ts";
import { CONSOLE_KEY } from "./console.ts";
import { DOCKER } from "./docker.ts";
import { DURABILITIES } from "./durability.ts";
import { FAILOVER_PROFILES } from "./failover-profiles.ts";
import {
  addresses,
  withoutDefault,
  choice,
  directory,
  duration,
  file,
  onOff,
  plain,
  size,
  whole,
} from "./keys.ts";
import { KUBERNETES } from "./kubernetes.ts";
import { MONITORING } from "./monitoring.ts";
import { CLUSTER_NAME, NAMINGS } from "./names.ts";
import { PROFILES, SIZES } from "./profiles.ts";
import { PROXY_KEY } from "./proxy.ts";
import { section, type ValuesOf } from "./sections.ts";
import { SECURITY } from "./security-keys.ts";
import { host, must, oneOf, text, yesNo } from "./shapes.ts";

export const RUNTIMES = ["local", "docker", "kubernetes"] as const;

const clusterName = () =>
  text("letters, digits, dot, dash or underscore (at most 63), not starting with dot or dash", CLUSTER_NAME);

function profiles() {
  const one = oneOf(PROFILES);
  return z.union([one, z.array(one)], must(`be one or a list of ${PROFILES.join(", ")}`));
}

/** The topology file's keys for the cluster as a whole: all but `redis` and `sentinel`. */
const KEYS = {
  name: plain(clusterName, "mymaster", "The cluster's and the master's name"),
  naming: choice(
    NAMINGS,
    "roles",
    "Data nodes are called redis-master and redis-slave-1, or redis-1 and redis-2 (numbered)",
  ),
  runtime: plain<(typeof RUNTIMES)[number]>(
    () => oneOf(RUNTIMES),
    "local",
    "Where nodes run: as processes of this machine (local), in its containers (docker), or on many machines (kubernetes)",
  ),
  programs: file(
    "Directory of the redis-server and redis-cli that nodes run; else they are looked for on PATH",
    "on PATH",
  ),
  /** Says nothing with another runtime; nor does `kubernetes`. */
  docker: DOCKER,
  kubernetes: KUBERNETES,
  production: plain(yesNo, false, "Drills then ask for the cluster's name"),
  failover: choice(FAILOVER_PROFILES, "standard", "How soon Sentinel finds a silent master"),
  fastFailover: onOff("on", "Ask Sentinel for a failover as soon as the master's process has ended"),
  spreadDecision: onOff("on", "Tell the other Sentinels of it at once"),
  durability: choice(DURABILITIES, "async", "The failures that an acknowledged write survives"),
  stateDir: directory(".vedette", "Vedette's own files"),
  backupDir: directory("backups", "Where backups go"),
  backup: BACKUP,
  profile: withoutDefault(profiles, "Tuning for a kind of use"),
  size: withoutDefault(() => oneOf(SIZES), "Memory of each node"),
  bind: addresses("127.0.0.1", "Addresses every node listens on"),
  announce: withoutDefault(host, "The address peers, Sentinels and clients use"),
  security: SECURITY,
  supervise: section({
    restarts: whole(0, 1000, 5, "Restarts within the window before a node is told as one that keeps ending"),
    windowMs: duration("window", "60s", "The window of restarts"),
    restrictApplication: onOff(
      "off",
      "Let the supervisor block, disconnect or take scripts from an application that overloads the cluster",
    ),
  }),
  logs: section({
    maxBytes: size("maxSize", "10mb", "A log is rotated at this size"),
    keep: whole(0, 1000, 5, "Rotated logs kept of each node"),
  }),
  lostWrites: section(
    {
      maxBytes: size("maxSize", "1gb", "Of all that is kept"),
      keepMs: duration("keep", "30d", "For how long"),
    },
    "Writes that a failover dropped, which are kept for `vedette lost-writes`",
  ),
  slo: section(
    {
      writeGapMs: duration("writeGap", "10s", "Longest time without an acknowledged write"),
      lostWrites: whole(0, 1_000_000, 0, "Acknowledged writes that may be gone"),
    },
    "The limits that a drill is judged against",
  ),
  proxy: PROXY_KEY,
  console: CONSOLE_KEY,
  monitoring: MONITORING,
};

export type Settings = ValuesOf<typeof KEYS>;

export const SETTINGS = section(KEYS);
