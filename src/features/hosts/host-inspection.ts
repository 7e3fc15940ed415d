import { existsSync } from "node:fs";
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, shell, type Advice } from "../../base/remedy.ts";
import { LOCAL_HOST_FILE, type ClusterHost } from "../../config/settings/host-settings.ts";
import { getMajority, type Topology } from "../../config/topology.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { parseDeployedConfig } from "./deployed-config.ts";
import { readHostFacts, type InspectedHost } from "./host-facts.ts";
import type { HostProblem } from "./preflight-checks.ts";
import { SshSession } from "./ssh-session.ts";

/** An inspected host with its SSH session. */
export interface ConnectedHost extends InspectedHost {
  session: SshSession;
}

/**
 * Returns a session for each host that `--exclude-host` does not name. Does not connect yet.
 *
 * @param needs how many of the hosts must remain
 * @throws {UsageError} if an excluded name is unknown, or too few hosts remain
 */
export function openHostSessions(
  { topology, options }: WorkstationInvocation,
  needs: "majority" | "any" = "majority",
): SshSession[] {
  const { hosts, sshConfig } = topology;
  const isIncluded = ({ name }: ClusterHost) => options.excludeHost?.includes(name) !== true;
  const unknown = options.excludeHost?.find((name) => !hosts.some((host) => host.name === name));
  if (unknown !== undefined)
    throw new UsageError(`excluding host ${unknown}: cluster ${topology.name} has no host with that name`, {
      next: `use one of these hosts: ${hosts.map(({ name }) => name).join(", ")}`,
    });
  if (needs === "majority" && hosts.filter(isIncluded).length < getMajority(hosts.length))
    throw new UsageError(
      `excluding ${options.excludeHost?.join(", ")}: no majority of the hosts would remain`,
      {
        next: "bring a majority of the hosts back first",
      },
    );
  return hosts.filter(isIncluded).map((host) => new SshSession(host, sshConfig));
}

/** Connects to all hosts. Returns the sessions that work, one per machine, and a problem for each other one. */
export async function connectToHosts(
  sessions: readonly SshSession[],
): Promise<{ connected: SshSession[]; problems: HostProblem[] }> {
  // Cloned machines can share /etc/machine-id, but not the boot ID.
  const results = await Promise.allSettled(
    sessions.map((session) => session.run("reading the boot ID", ["cat", "/proc/sys/kernel/random/boot_id"])),
  );
  const byBootId = new Map<string, SshSession>();
  const problems: HostProblem[] = [];
  for (const [index, session] of sessions.entries()) {
    const result = results[index];
    const twin = result?.status === "fulfilled" ? byBootId.get(result.value) : undefined;
    if (result?.status !== "fulfilled") problems.push(toHostProblem(result?.reason));
    else if (twin === undefined) byBootId.set(result.value, session);
    else
      problems.push({
        message: `host ${session.host.name}: it is the same machine as host ${twin.host.name}`,
        next: "use a separate machine for each entry in `hosts`",
      });
  }
  return { connected: [...byBootId.values()], problems };
}

/** Reads a host's facts and its deployed configuration. */
export async function inspectHost(session: SshSession, topology: Topology): Promise<ConnectedHost> {
  const facts = await readHostFacts(session, topology);
  const text = facts.contents["vedette.yaml"];
  const deployed = text === undefined ? null : parseDeployedConfig(topology.name, text);
  return { name: session.host.name, session, facts, deployed };
}

/** Converts the failure of an SSH command. */
export function toHostProblem(error: unknown): HostProblem {
  return { message: describeError(error), next: error instanceof VedetteError ? error.remedy : null };
}

/** Creates the error that lists the problems of all hosts. */
export function createHostProblemsError(
  { name }: Topology,
  action: string,
  problems: readonly HostProblem[],
  advice: Advice | null = null,
): VedetteError {
  const lines = problems.map(
    ({ message, next }) => `  ${message}${next === null ? "" : `\n    ${formatAdvice(next)}`}`,
  );
  const onHostAdvice = advise`this machine is one of the hosts, which have no SSH keys for each other: run ${shell`sudo vedette-${name} COMMAND`} here, and change ${CONFIG_FILE} from a workstation`;
  return new VedetteError(`${action}; nothing was changed\n${lines.join("\n")}`, {
    code: "REFUSED",
    next: existsSync(getHostConfigPath(name, LOCAL_HOST_FILE)) ? onHostAdvice : advice,
  });
}
