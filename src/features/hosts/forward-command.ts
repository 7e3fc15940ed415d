import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { getHostUnitName } from "../../config/settings/host-settings.ts";
import { getMajority, mapNodes, type Topology } from "../../config/topology.ts";
import { getHostConfigPath, getLauncherPath } from "../../render/systemd/host-layout.ts";
import { buildLauncherCommand } from "./launcher-command.ts";
import { LAUNCHER_EXEC_OPTION } from "../../render/systemd/host-units.ts";
import type { ClusterStateSummary } from "../../runtimes/hosts/cluster-state.ts";
import { getCurrentUser } from "../../terminal/current-user.ts";
import { parseDeployedConfig, renderDeployedConfig } from "./deployed-config.ts";
import { REVISION_FILE } from "./deployment-revision.ts";
import { createHostProblemsError, openHostSessions, toHostProblem } from "./host-inspection.ts";
import type { HostProblem } from "./preflight-checks.ts";
import { HEARTBEAT_TIMEOUT_S, SSH_FAILURE_CODE, waitForSsh, type SshSession } from "./ssh-session.ts";
import { filterCurrentState, formatStateSummaryProbe, parseStateSummary } from "./state-summary.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { readUserText } from "../../base/user-files.ts";

const STDERR_FD = 2;

/** How long to wait for an earlier host in the list after a majority has replied, in ms. */
const PREFERRED_HOST_GRACE_MS = 150;
/** How long to wait for a majority, which includes a current host, after the first host has replied, in ms. */
const MAJORITY_GRACE_MS = 3_000;

/**
 * Sends each signal that is named on stdin to root's process of one command, which it finds by its environment. sshd
 * forwards no signals without a terminal. Sends SIGHUP when the workstation is gone: an operation then finishes or
 * stops cleanly, and a command that follows or watches exits.
 */
const SIGNAL_RELAY_SCRIPT = `send() { for file in $(grep -lsxzF "$2" /proc/[0-9]*/environ); do
  ! grep -qs '^Uid:.0[^0-9]' "\${file%/*}/status" || kill "-$1" "\${file//[^0-9]/}"
done; }
while read -r -t ${HEARTBEAT_TIMEOUT_S} word; do case $word in done) exit ;; INT | TERM) send "$word" "$1" ;; esac; done
send HUP "$1"; sleep 5; send HUP "$1"`;

/** The variables of the workstation that affect the output. */
const FORWARDED_VARIABLES = ["NO_COLOR", "FORCE_COLOR", "COLORTERM", "VEDETTE_REASON"];

/** What decides whether a host should run a command. */
interface HostCurrency {
  name: string;
  hasAgent: boolean;
  /** The number of its deployed revision, or 0. */
  revision: number;
  state: ClusterStateSummary | null;
}

interface ProbedHost extends HostCurrency {
  session: SshSession;
  configText: string;
}

/**
 * Selects the host that runs a command: the first one in `hosts` that replies promptly and is current. Warns about the
 * earlier hosts that are outdated or failed, which may mean a changed host key, and if the configuration differs from
 * the workstation's.
 *
 * @param avoidsMaster prefers the hosts of the replicas, for a command that loads a copy of the data
 * @throws {VedetteError} that lists the reason for each host, if there is none
 */
export async function selectCommandHost(
  invocation: WorkstationInvocation,
  avoidsMaster = false,
): Promise<SshSession> {
  const { io, topology } = invocation;
  const sessions = openHostSessions(invocation);
  const first = await findDeployedHost(topology, sessions);
  const master = avoidsMaster ? await queryMasterNode(topology, first.session) : null;
  const ordered = sortReplicaHostsFirst(topology, sessions, master);
  const { session, configText, skipped } =
    ordered[0] === sessions[0] ? first : await findDeployedHost(topology, ordered);
  for (const { message } of skipped) io.log(`warning: ${message}; using host ${session.host.name} instead`);
  const deployed = parseDeployedConfig(topology.name, configText);
  const addresses = new Map(deployed.hosts.map(({ name, address }) => [name, address]));
  if (renderDeployedConfig(topology, readUserText(topology.file ?? ""), addresses).text !== configText)
    io.log(
      `warning: vedette.yaml differs from the configuration on host ${session.host.name}, which this command uses; run ${formatAdvice(vedette`up --dry-run`)} to see the differences`,
    );
  return session;
}

/** @throws {VedetteError} if no reachable host has the cluster */
export async function assertHostsDeployed(invocation: WorkstationInvocation): Promise<void> {
  await findDeployedHost(invocation.topology, openHostSessions(invocation));
}

/** Returns the master according to `status` on a host, or null if it is unknown. */
async function queryMasterNode({ name }: Topology, session: SshSession): Promise<string | null> {
  // `status` exits with 1 for an unhealthy cluster.
  const command = ["sh", "-c", '"$1" status --json || true', "sh", getLauncherPath(name)];
  const output = await session.run("finding the master", command).catch(() => "");
  return (
    z.object({ master: z.object({ node: z.string() }) }).safeParse(tryParseJson(output)).data?.master.node ??
    null
  );
}

/** Moves the hosts of the replicas to the front. Keeps the order if the master is unknown. */
export function sortReplicaHostsFirst<Session extends { host: { name: string } }>(
  { redis }: Topology,
  sessions: readonly Session[],
  master: string | null,
): Session[] {
  const hasReplica = ({ host }: Session) =>
    master !== null && redis.nodes.some(({ id, hostName }) => id !== master && hostName === host.name);
  return sessions.toSorted((a, b) => Number(hasReplica(b)) - Number(hasReplica(a)));
}

/**
 * Returns the topology with the addresses that `vedette up` has detected for hosts that set none.
 * @throws {VedetteError} if no reachable host has the cluster
 */
export async function fetchDeployedAddresses(invocation: WorkstationInvocation): Promise<Topology> {
  const { topology } = invocation;
  const { configText } = await findDeployedHost(topology, openHostSessions(invocation));
  const addresses = new Map(
    parseDeployedConfig(topology.name, configText).hosts.map(({ name, address }) => [name, address]),
  );
  const text = renderDeployedConfig(topology, readUserText(topology.file ?? ""), addresses).text;
  const { hosts } = parseDeployedConfig(topology.name, text);
  return mapNodes({ ...topology, hosts }, (node) => {
    const { address = node.host, bind = node.bind } = hosts.find(({ name }) => name === node.hostName) ?? {};
    return { ...node, bind, host: address, connectAddress: { host: address, port: node.port } };
  });
}

/** Prefers a host whose agent runs, then the highest revision, then the newest cluster state, and then the first one. */
export function selectProbedHost<Host extends HostCurrency>(hosts: readonly Host[]): Host | undefined {
  const current = filterCurrentState(hosts, ({ state }) => state);
  return hosts.toSorted(
    (a, b) =>
      Number(b.hasAgent) - Number(a.hasAgent) ||
      b.revision - a.revision ||
      Number(current.includes(b)) - Number(current.includes(a)),
  )[0];
}

/** @returns the selected host, and the problems of the earlier hosts that were known by then */
async function findDeployedHost(
  topology: Topology,
  sessions: readonly SshSession[],
): Promise<ProbedHost & { skipped: HostProblem[] }> {
  const controller = new AbortController();
  const replies: (ProbedHost | undefined)[] = [];
  const errors: unknown[] = [];
  await new Promise<void>((resolve) => {
    const probe = async (session: SshSession, index: number) => {
      replies[index] = await probeHost(topology, session, controller.signal);
      const hasMajority =
        replies.filter((reply) => reply?.hasAgent).length >= getMajority(topology.hosts.length);
      if (hasMajority && replies[0] !== undefined) resolve();
      else setTimeout(resolve, hasMajority ? PREFERRED_HOST_GRACE_MS : MAJORITY_GRACE_MS).unref();
    };
    const probes = sessions.map((session, index) =>
      probe(session, index).catch((error: unknown) => (errors[index] = error)),
    );
    void Promise.all(probes).then(() => resolve());
  });
  controller.abort();
  const selected = selectProbedHost(replies.filter((reply) => reply !== undefined));
  if (selected === undefined)
    throw createHostProblemsError(
      topology,
      `no host of cluster ${topology.name} can run the command`,
      errors.map(toHostProblem),
    );
  const skipped = sessions.slice(0, replies.indexOf(selected)).flatMap(({ host }, index) => {
    if (errors[index] !== undefined) return toHostProblem(errors[index]);
    const message = `host ${host.name}: its configuration or state is outdated until you run ${formatAdvice(vedette`up`)}`;
    return replies[index]?.hasAgent === true ? { message, next: null } : [];
  });
  return { ...selected, skipped };
}

/** @throws {VedetteError} if the host is unreachable, or the cluster is not deployed on it */
async function probeHost(topology: Topology, session: SshSession, signal: AbortSignal): Promise<ProbedHost> {
  const { name: cluster } = topology;
  const script = `[ -x "$1" ] || exit 0
echo "agent $(systemctl is-active "$2")"
echo "revision $(sed -n 's/^{"revision":\\([0-9]*\\).*/\\1/p' "$3/${REVISION_FILE}" 2>/dev/null)"
${formatStateSummaryProbe(topology)}
cat "$3/vedette.yaml"`;
  const args = [getLauncherPath(cluster), getHostUnitName(cluster, "agent"), getHostConfigPath(cluster)];
  const output = await session.run("reading the configuration", ["sh", "-c", script, "sh", ...args], {
    signal,
  });
  const [, agent, revision, state = "", configText] =
    /^agent (\w*)\nrevision (\d*)\nstate ([^\n]*)\n(.*)/ms.exec(output) ?? [];
  const { name } = session.host;
  if (configText === undefined)
    throw new VedetteError(`host ${name}: cluster ${cluster} is not deployed on it`, {
      next: advise`run ${vedette`up`}; add --credentials-from if it replaces a lost cluster (see docs/guides/recovery.md)`,
    });
  const hasAgent = agent === "active";
  return { name, session, hasAgent, revision: Number(revision), state: parseStateSummary(state), configText };
}

/** How `runOnHost` runs a command. */
export interface RemoteCommandOptions {
  /** A command that the user `vedette` runs on the host, with the `vedette` command as its last arguments. */
  wrapper?: readonly string[];
  /** Called before a signal is sent to the command, and as soon as the command has exited. */
  onEnding?: () => void;
  /** Sends the command's stdout to stderr, because it is not the result of the user's command. */
  isPreparation?: boolean;
  /** Rewrites each line of output, which must be text. Not applied on a terminal, where the command draws. */
  rewriteLine?: (line: string) => string;
}

/**
 * Runs a `vedette` command on a host, attached to this process's input, output and signals.
 *
 * @param argv the command line, without `--file`
 * @returns the command's exit code
 * @throws {VedetteError} if the connection is lost
 */
export async function runOnHost(
  { io, topology }: Pick<WorkstationInvocation, "io" | "topology">,
  session: SshSession,
  argv: readonly string[],
  { wrapper = [], onEnding = () => {}, isPreparation = false, rewriteLine }: RemoteCommandOptions = {},
): Promise<number> {
  const marker = `VEDETTE_SESSION=${randomUUID()}`;
  const variables = FORWARDED_VARIABLES.flatMap((name) =>
    process.env[name] ? [`${name}=${process.env[name]}`] : [],
  );
  if (topology.sshConfig !== null) variables.push(`VEDETTE_SSH_CONFIG=${topology.sshConfig}`);
  const wrapped =
    wrapper.length === 0 ? [] : [LAUNCHER_EXEC_OPTION, ...wrapper, getLauncherPath(topology.name)];
  const program = [...buildLauncherCommand(topology.name), ...wrapped];
  const command = ["env", marker, `VEDETTE_FOR=${getCurrentUser()}`, ...variables, ...program];
  const relay = session.hold("relaying signals", ["bash", "-c", SIGNAL_RELAY_SCRIPT, "bash", marker]);
  // A terminal merges stderr into stdout, so request one only if neither is redirected.
  const terminalArgs = io.terminal && io.interactive ? ["-tt", "-e", "none", "-q"] : [];
  const output = rewriteLine === undefined || terminalArgs.length > 0 ? "inherit" : "pipe";
  const child = session.spawn(
    [...command, ...argv],
    ["inherit", isPreparation ? STDERR_FD : output, output],
    terminalArgs,
  );
  const relays = [
    relayLines(child.stdout, (line) => io.out(rewriteLine?.(line) ?? line)),
    relayLines(child.stderr, (line) => io.log(rewriteLine?.(line) ?? line)),
  ];
  const handlers = {
    SIGINT: () => relay.send("INT"),
    SIGTERM: () => relay.send("TERM"),
    SIGHUP: () => void relay.release(),
  };
  for (const [signal, handler] of Object.entries(handlers)) process.on(signal, onEnding).on(signal, handler);
  let code = SSH_FAILURE_CODE;
  try {
    code = await waitForSsh(child).finally(onEnding);
    if (code !== SSH_FAILURE_CODE) await Promise.all(relays);
  } finally {
    for (const [signal, handler] of Object.entries(handlers))
      process.off(signal, onEnding).off(signal, handler);
    if (code !== SSH_FAILURE_CODE) relay.send("done");
    await relay.release();
  }
  if (code !== SSH_FAILURE_CODE) return code;
  throw new VedetteError(
    `host ${session.host.name}: the SSH connection was lost before the command had finished`,
    {
      next: advise`an operation finishes or stops cleanly on the host by itself; run ${vedette`status`} and ${vedette`history`} to see the result`,
    },
  );
}

async function relayLines(input: Readable | null, onLine: (line: string) => void): Promise<void> {
  if (input !== null) for await (const line of createInterface({ input })) onLine(line);
}
