import { once } from "node:events";
import { parseArgs } from "node:util";
import { systemClock } from "../base/clock.ts";
import { describeError, UsageError } from "../base/errors.ts";
import { loadTopology } from "../config/load-topology.ts";
import { parseBindEntry } from "../config/names-and-addresses.ts";
import { ErrorDeduplicator } from "../engine/supervisor-task.ts";
import { AgentLocks } from "../runtimes/linux-hosts/agent-locks.ts";
import { createAgentService } from "../runtimes/linux-hosts/agent-service.ts";
import { createAgentServer, readAgentKey } from "../runtimes/linux-hosts/agent-transport.ts";
import { HostGroup } from "../runtimes/linux-hosts/host-group.ts";
import { StateReplica } from "../runtimes/linux-hosts/state-replica.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { createProcessLogger } from "../terminal/process-logger.ts";

/** How often the agent fetches the other hosts' changes, in ms. Only the history and missed writes depend on it. */
const PULL_INTERVAL_MS = 2_000;
const LOCK_CHECK_INTERVAL_MS = 1_000;

let log = createProcessLogger("agent", null);

/**
 * Runs a host's agent: `node dist/agent.js -f FILE`. systemd starts it. It acts only on request, and it may exit at
 * any time: no node depends on it.
 */
async function runAgent(args: string[]): Promise<never> {
  const { values } = parseArgs({ args, options: { file: { type: "string", short: "f" } } });
  const { topology } = loadTopology(values.file ?? null, process.cwd());
  log = createProcessLogger("agent", topology);
  const paths = getStatePaths(topology);
  const group = new HostGroup(topology);
  const locks = new AgentLocks(paths);
  const replica = new StateReplica(paths, group);
  // Keep serving on a full disk, so that the other hosts can still observe this one.
  const errors = new ErrorDeduplicator((reason) => log(reason, { level: "error" }));
  const runLoggingErrors = (action: string, work: () => void) => {
    try {
      work();
    } catch (error) {
      errors.reportOnce(`${action}: ${describeError(error)}`);
    }
  };
  runLoggingErrors("restoring the shared files", () => replica.restoreFiles());
  setInterval(
    () => runLoggingErrors("releasing expired locks", () => locks.releaseExpired()),
    LOCK_CHECK_INTERVAL_MS,
  );

  const service = createAgentService(topology, locks, replica);
  const addresses = topology.hosts.find(({ name }) => name === topology.localHost)?.bind ?? [];
  for (const address of addresses.map(parseBindEntry)) {
    const host = { "*": "0.0.0.0", "::*": "::" }[address] ?? address;
    const server = createAgentServer(service, readAgentKey(topology));
    await once(server.listen({ host, port: topology.agentPort, ipv6Only: true }), "listening");
  }
  log(`listening on ${addresses.join(", ")}, port ${topology.agentPort}`);
  for (;;) {
    await replica.pull();
    await systemClock.sleep(PULL_INTERVAL_MS);
  }
}

runAgent(process.argv.slice(2)).catch((error: unknown) => {
  const next = error instanceof UsageError && error.next !== null ? `; ${error.next}` : "";
  log(`exiting: ${describeError(error)}${next}`, { level: "fatal", err: error });
  process.exit(error instanceof UsageError ? error.exitCode : 1);
});
