import { VedetteError } from "../../base/errors.ts";
import { AGENT_KEY_FILE, getHostUnitName } from "../../config/settings/host-settings.ts";
import { getMajority } from "../../config/topology.ts";
import { getLauncherPath } from "../../render/systemd/host-layout.ts";
import { buildLauncherCommand } from "./launcher-command.ts";
import { findDeployedRevision } from "./deployment-revision.ts";
import type { ConnectedHost } from "./host-inspection.ts";
import { HEARTBEAT_TIMEOUT_S, type HeldCommand, type SshSession } from "./ssh-session.ts";
import { STATE_FORMAT_VERSION } from "../../state/state-format.ts";
import { FORMAT_VARIABLE } from "./deployed-build.ts";

/** How long to wait for another workstation, in seconds. The lock of a lost connection expires within this time. */
const LOCK_WAIT_S = HEARTBEAT_TIMEOUT_S + 15;
const WAIT_NOTICE_DELAY_MS = 3_000;

const LOCK_SCRIPT = `umask 077; exec 9>"$1"
flock --wait ${LOCK_WAIT_S} --conflict-exit-code 75 9
case $? in 0) echo locked ;; 75) echo busy ;; *) exit 1 ;; esac
while read -r -t ${HEARTBEAT_TIMEOUT_S} _; do :; done`;

/**
 * Runs `work` while no other workstation can provision the cluster. Locks the hosts in the order of their names, so
 * that one of two contenders gets all locks.
 *
 * @param work receives a function that throws if a lock was lost; call it before each change
 * @throws {VedetteError} with the code `LEASE_HELD` if another workstation keeps a lock
 */
export async function withProvisioningLock<T>(
  cluster: string,
  sessions: readonly SshSession[],
  report: (line: string) => void,
  work: (assertLocked: () => void) => Promise<T>,
): Promise<T> {
  const locks = new Map<string, HeldCommand>();
  const assertLocked = () => {
    for (const [hostName, lock] of locks)
      if (!lock.isRunning())
        throw new VedetteError(`host ${hostName}: the SSH connection was lost`, {
          next: "run the command again; it continues where it stopped",
        });
  };
  try {
    for (const session of sessions.toSorted((a, b) => (a.host.name < b.host.name ? -1 : 1))) {
      const command = ["bash", "-c", LOCK_SCRIPT, "bash", `/run/vedette-${cluster}.provisioning`];
      const lock = session.hold(`locking cluster ${cluster}`, command);
      locks.set(session.host.name, lock);
      const notice = setTimeout(
        () => report(`waiting for the lock on host ${session.host.name}`),
        WAIT_NOTICE_DELAY_MS,
      );
      if ((await lock.waitForLine("locked", "busy").finally(() => clearTimeout(notice))) === "busy")
        throw new VedetteError(
          `locking cluster ${cluster} on host ${session.host.name}: another up, restart, upgrade or clean is in progress`,
          {
            code: "LEASE_HELD",
            next: "wait for it to finish, or ask its operator to answer its prompt; then run the command again",
          },
        );
    }
    return await work(assertLocked);
  } finally {
    await Promise.all([...locks.values()].map((lock) => lock.release()));
  }
}

/**
 * Runs `work` while a process on one host holds the cluster's operation lease, so that no operation has its
 * configuration or agents replaced. If no operation holds the lease but the agents cannot grant it either, runs
 * `work` without it: a deployment is the only way to repair a wrong address, and `clean` must work on a full disk.
 *
 * `work` also continues if the lease is lost, as it always is when the agents move to another port or address. The agents
 * then keep the lock until it expires, and the next operation waits for that.
 */
export async function withClusterLease<T>(
  cluster: string,
  hosts: readonly ConnectedHost[],
  work: () => Promise<T>,
): Promise<T> {
  const agentUnit = getHostUnitName(cluster, "agent");
  const listening = hosts.filter(({ facts }) => facts.listeners.some(({ unit }) => unit === agentUnit));
  // A host that missed a deployment may not know every member.
  const candidates = findDeployedRevision(hosts).hosts.filter((host) => listening.includes(host));
  for (const { session, facts, deployed } of candidates) {
    // An interrupted deployment may have left agents with different ports or keys.
    const isAvailable = (name: string) =>
      listening.some(
        (host) =>
          host.name === name &&
          host.facts.contents[AGENT_KEY_FILE] === facts.contents[AGENT_KEY_FILE] &&
          host.facts.listeners.some(({ port }) => port === deployed?.agentPort),
      );
    const names = deployed?.hosts.map(({ name }) => name) ?? [];
    const hasLauncher = facts.files.some(({ path }) => path === getLauncherPath(cluster));
    if (
      !hasLauncher ||
      !isAvailable(session.host.name) ||
      names.filter(isAvailable).length < getMajority(names.length)
    )
      continue;
    const exclusions = names.filter((name) => !isAvailable(name)).flatMap((name) => ["--exclude-host", name]);
    const lease = session.hold("locking the cluster", [
      "env",
      `${FORMAT_VARIABLE}=${STATE_FORMAT_VERSION}`,
      ...buildLauncherCommand(cluster),
      "hold-lease",
      ...exclusions,
    ]);
    try {
      if ((await lease.waitForLine("locked", "unavailable")) === "locked") return await work();
    } finally {
      await lease.release();
    }
  }
  return work();
}
