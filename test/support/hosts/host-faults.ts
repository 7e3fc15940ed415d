import type { HostsCluster } from "./hosts-cluster.ts";
import { controlHost, runScriptOnHost } from "./test-hosts.ts";

// Host faults for the failure tests, the overlapping faults and the benchmark. Each function also ends its fault.

/** Decides how long a fault lasts. */
export type FaultDuration = () => Promise<unknown>;

const FILLER_FILE = "/var/lib/vedette-test-filler";
/** Fills the file system of a host's `/var/lib`, including the blocks that are reserved for root. */
export const FILL_DISK_SCRIPT = `fallocate -l "$(df --output=avail -B1 /var/lib | tail -n 1)" ${FILLER_FILE} || true
  cat /dev/zero >>${FILLER_FILE} || true`;
/** Undoes `FILL_DISK_SCRIPT`. The sync keeps a power cut from restoring the file. */
export const FREE_DISK_SCRIPT = `rm -f ${FILLER_FILE} && sync /var/lib`;

/** Cuts the power of the hosts at the same time, and starts them in the given order. */
export async function cutPower(hosts: readonly string[], during?: FaultDuration): Promise<void> {
  await Promise.all(hosts.map((host) => controlHost("stop", host)));
  await during?.();
  for (const host of hosts) await controlHost("start", host);
}

/** Disconnects one host from the network, or two hosts from each other. */
export async function partition(hosts: readonly string[], during: FaultDuration): Promise<void> {
  await controlHost("cut", ...hosts);
  await during();
  await controlHost("heal", ...hosts);
}

/** Keeps a host's disk full for a while. */
export async function fillDisk(host: string, during: FaultDuration): Promise<void> {
  await runScriptOnHost(host, FILL_DISK_SCRIPT);
  try {
    await during();
  } finally {
    await runScriptOnHost(host, FREE_DISK_SCRIPT);
  }
}

/** Sends a signal to the server of a host's data node. After `KILL`, systemd starts it again. */
export async function signalDataNode(
  cluster: HostsCluster,
  host: string,
  signal: "KILL" | "STOP" | "CONT",
): Promise<void> {
  const pidFile = `${cluster.topology.stateDir}.servers/run/${cluster.getNode(host)}.pid`;
  await runScriptOnHost(host, `read -r pid _ <${pidFile}; kill -${signal} "$pid"`);
}

/** Replaces a host with a newly installed one, and runs `vedette up`. */
export async function wipeHost(cluster: HostsCluster, host: string, during?: FaultDuration): Promise<void> {
  await controlHost("wipe", host);
  await during?.();
  await cluster.vedette("up", "--yes");
}
