import * as z from "zod";
import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { defineConfigKey, type ConfigKey } from "../config-keys.ts";
import { isIpAddress, isValidHost, normalizeHost, splitBindEntries } from "../names-and-addresses.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";
import * as shapes from "../value-schemas.ts";
import { MULTI_HOST_SENTINEL_PERIODS_MS } from "./failover-profiles.ts";

/** A Linux host that runs one Sentinel and, unless it is a witness, one data node. */
export interface ClusterHost {
  /** Identifies the host in commands and in the names of its nodes. */
  name: string;
  /** The destination for `ssh`: `[USER@]HOST` or `ssh://[USER@]HOST[:PORT]`. */
  ssh: string;
  /**
   * The address that the other hosts and the clients use. If the file sets none, this is the SSH host name
   * until `vedette up` has detected the address; the copy of the file on the hosts always sets it.
   */
  address: string;
  /** The addresses that the host's processes listen on. */
  bind: string[];
  /** The failure domain, such as an availability zone or a rack. */
  zone: string | null;
  witness: boolean;
}

/** The directory on each host that contains one configuration directory per cluster. */
export const HOSTS_CONFIG_DIR = "/etc/vedette";

/** The file next to a host's `vedette.yaml` that contains the name of that host. Workstations do not have it. */
export const LOCAL_HOST_FILE = "this-host";

/** The file next to a host's `vedette.yaml` that contains the agents' pre-shared key: 32 bytes in hexadecimal. */
export const AGENT_KEY_FILE = "agent.key";
export const AGENT_KEY_PATTERN = /^[\da-f]{64}$/;

/** The default of `agentPort` is this much higher than `redis.port`, so that clusters on the same hosts differ. */
export const AGENT_PORT_OFFSET = 10_000;

export const HOST_NAME_PATTERN = /^[a-z0-9](?:[a-z0-9-]{0,38}[a-z0-9])?$/;
const SSH_DESTINATION_PATTERN =
  /^(?:ssh:\/\/(?:\w[\w.-]*@)?(\[[\da-f:]+\]|\w[\w.-]*)(?::\d{1,5})?|(?:\w[\w.-]*@)?(\w[\w.:-]*))$/i;

/** Returns the host part of an SSH destination, or null if the destination is malformed. */
export function parseSshHost(destination: string): string | null {
  const [, uriHost, plainHost] = SSH_DESTINATION_PATTERN.exec(destination) ?? [];
  const host = normalizeHost(uriHost ?? plainHost ?? "");
  return isValidHost(host) ? host : null;
}

/** Each host runs a Sentinel, so this is the maximum of `sentinel.count`. */
const MAX_HOSTS = 99;

function hostsSchema() {
  const destination = shapes.stringSchema(
    "an SSH destination, such as admin@redis-a.example.com or ssh://10.0.0.5:2222",
    (text) => parseSshHost(text) !== null,
  );
  const mapping = z.strictObject(
    {
      ssh: destination.describe("The destination for ssh, which may be an alias from the SSH configuration"),
      name: shapes
        .stringSchema("at most 40 lowercase letters, digits and dashes", HOST_NAME_PATTERN)
        .describe("The host's name in commands and node names; default: the first label of the SSH host name")
        .optional(),
      address: shapes
        .hostSchema()
        .describe("The address that other hosts and clients use; default: the address that accepts SSH")
        .optional(),
      bind: shapes.bindAddressesSchema().describe("The addresses to listen on; default: address").optional(),
      zone: shapes
        .stringSchema("a name such as eu-west-1a", /^[\w.-]{1,63}$/)
        .describe("The host's failure domain, such as an availability zone or a rack")
        .optional(),
      witness: shapes.booleanSchema().describe("Run only a Sentinel on this host; default: false").optional(),
    },
    shapes.YAML_MAPPING_REQUIRED_ERROR,
  );
  const entryMessage = shapes.zodRequirementError("be an SSH destination, or a mapping with the key ssh");
  const message = shapes.zodRequirementError(
    "be a list of SSH destinations, or of mappings with the key ssh",
  );
  return z
    .array(z.union([destination, mapping], entryMessage), message)
    .min(1, message)
    .max(MAX_HOSTS, shapes.zodRequirementError(`list at most ${MAX_HOSTS} hosts`));
}

type HostEntry = z.infer<ReturnType<typeof hostsSchema>>[number];

/** Joins the first parts of an SSH destination. The parts are the labels of its host, or its IP address, and its port. */
function deriveHostName(destination: string, partCount: number): string {
  const host = parseSshHost(destination) ?? "";
  const port = /^ssh:.*:(\d+)$/i.exec(destination)?.[1] ?? [];
  const parts = [isIpAddress(host) ? host : host.split("."), port].flat().slice(0, partCount);
  return parts
    .join("-")
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, "-");
}

/**
 * Returns distinct names for SSH destinations whose default names are equal: `redis-eu` and `redis-us` for
 * `redis.eu.example.com` and `redis.us.example.com`. Returns null if the default names differ, or if a host is listed twice.
 */
export function deriveDistinctHostNames(destinations: readonly string[]): string[] | null {
  const maxParts = Math.max(0, ...destinations.map((each) => each.split(/[.:]/).length));
  for (let partCount = 1; partCount <= maxParts; partCount++) {
    const names = destinations.map((each) => deriveHostName(each, partCount));
    if (new Set(names).size === names.length) return partCount === 1 ? null : names;
  }
  return null;
}

function resolveHost(entry: HostEntry): ClusterHost {
  const fields = typeof entry === "string" ? { ssh: entry } : entry;
  const sshHost = parseSshHost(fields.ssh) ?? "";
  const address = normalizeHost(fields.address ?? sshHost);
  return {
    name: fields.name ?? deriveHostName(fields.ssh, 1),
    ssh: fields.ssh,
    address,
    bind: [fields.bind ?? address].flat().flatMap(splitBindEntries),
    zone: fields.zone ?? null,
    witness: fields.witness ?? false,
  };
}

/** The `hosts` key. It resolves to an empty list if the file does not set it. */
export const HOSTS_KEY: ConfigKey<ClusterHost[]> = defineConfigKey(
  hostsSchema,
  "The Linux hosts that run the cluster, each with one Sentinel and one data node; selects runtime: hosts",
  (raw, path, values) => values.resolve<HostEntry[]>(path, raw, []).map(resolveHost),
  (hosts) => hosts.map(({ name }) => name).join(" "),
);

/** Returns the ID of a host's data node or Sentinel: `db1` → `redis-db1`, and `redis-a` → `redis-sentinel-a`. */
export function getHostNodeId(kind: "redis" | "sentinel", hostName: string): string {
  return getHostProcessId(kind === "redis" ? "redis" : "redis-sentinel", hostName);
}

/** Returns the ID of one host's instance of a process: `redis-proxy` on `db1` → `redis-proxy-db1`. */
export function getHostProcessId(prefix: string, hostName: string): string {
  return `${prefix}-${hostName.replace(/^redis-/, "")}`;
}

/** Returns the name of the systemd unit that runs one of a cluster's processes, such as `vedette-redis@shop.service`. */
export function getHostUnitName(cluster: string, component: string): string {
  return `vedette-${component}@${cluster}.service`;
}

/**
 * Returns the shell command with which a user on a workstation prints one of the cluster's files, such as a password.
 * It reads the file as the user `vedette`, because root must not follow a link that this user can create.
 */
export function formatHostFileCommand(
  {
    hosts,
    localHost,
    sshConfig,
  }: { hosts: readonly ClusterHost[]; localHost: string | null; sshConfig: string | null },
  file: string,
): string {
  const host = hosts.find(({ name }) => name === localHost) ?? hosts[0];
  const ssh = ["ssh", ...(sshConfig === null ? [] : ["-F", sshConfig]), host?.ssh ?? "HOST"];
  // The local shell and the host's shell each remove one level of quotes.
  return [...ssh, "sudo", "-u", "vedette", "cat", shellQuoteIfNeeded(file)].map(shellQuoteIfNeeded).join(" ");
}

/** Matches the keys whose values are paths on the hosts. All other paths refer to the workstation. */
const HOST_PATH_KEYS = /^(?:stateDir|binaries|backup\.dir|logs\.dir|redis\.(?:nodes\..+\.)?dataDir)$/;

/** Registers the defaults that differ on plain hosts. The nodes are reachable over the network, so security is on. */
export function applyHostsDefaults(security: unknown, values: ConfigValueResolver): void {
  values.requireAbsolutePaths(HOST_PATH_KEYS, "it is a path on the hosts");
  const presets = {
    stateDir: "/var/lib/vedette",
    "backup.dir": "/var/backups/vedette",
    "proxy.bind": [],
    console: "off",
    ...MULTI_HOST_SENTINEL_PERIODS_MS,
    // Most sites have a Prometheus already, and one outside the cluster also reports the loss of all hosts.
    "monitoring.prometheus": "off",
    "monitoring.grafana": "off",
    ...(security !== "off" && { "security.auth": "acl", "security.tls": "on" }),
  };
  values.addPresets(presets, { from: "derived", reason: "runtime hosts" });
}
