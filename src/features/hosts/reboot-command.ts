import { pollUntil } from "../../base/clock.ts";
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, shell, vedette } from "../../base/remedy.ts";
import { createImpactConfirmationPrompt, type Operation } from "../../engine/operation.ts";
import { buildLauncherCommand } from "./launcher-command.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { RebootPlan } from "../lifecycle/plan-reboot.ts";
import { selectCommandHost } from "./forward-command.ts";
import { connectToHosts, createHostProblemsError, openHostSessions } from "./host-inspection.ts";
import { SSH_FAILURE_CODE, waitForSsh, type SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

/** How long a host may take to stop its data node and boot again, in ms. The unit allows 20 minutes for the save. */
const REBOOT_TIMEOUT_MS = 30 * 60_000;
const BOOT_POLL_INTERVAL_MS = 1_000;

/** Implements `vedette restart --reboot` on a workstation: reboots the hosts one at a time while clients are served. */
export async function runRollingRebootCommand(invocation: WorkstationInvocation): Promise<number> {
  const { args, options, topology } = invocation;
  if (args.length > 0 || options.allAtOnce === true || options.wait !== undefined)
    throw new UsageError(
      "--reboot reboots every host in turn and cannot be combined with a node, --all-at-once or --wait",
      {
        next: advise`to reboot one host, run ${shell`sudo reboot`} on it; a master switches over first`,
      },
    );
  if (options.excludeHost !== undefined)
    throw new UsageError("--reboot needs every host and cannot be combined with --exclude-host", {
      next: advise`bring the host back, or remove it from ${CONFIG_FILE} and run ${vedette`up`}`,
    });
  const { connected, problems } = await connectToHosts(openHostSessions(invocation));
  if (problems.length > 0)
    throw createHostProblemsError(topology, `rebooting the hosts of ${topology.name} failed`, problems);
  return runOperationInCli(invocation, invocation, rollingRebootOperation, connected, {
    plan: ({ order, masterHost }) =>
      `reboot ${order.join(", ")}, one at a time; switch over before rebooting ${masterHost}, which has the master`,
    result: ({ rebooted, seconds }) => `all ${rebooted.length} hosts rebooted in ${seconds.toFixed(1)} s`,
  });
}

interface RebootResult {
  /** The hosts, in order. */
  rebooted: string[];
  seconds: number;
}

/** Reboots the hosts one at a time. */
export const rollingRebootOperation: Operation<
  readonly SshSession[],
  RebootPlan,
  RebootResult,
  WorkstationInvocation
> = {
  propose: async (invocation, sessions) => {
    const { name } = invocation.topology;
    const session = await selectCommandHost(invocation);
    const plan = JSON.parse(
      await session.run("planning the reboot", buildPhaseCommand(name, "plan")),
    ) as RebootPlan;
    if (
      plan.order.toSorted().join() !==
      sessions
        .map(({ host }) => host.name)
        .toSorted()
        .join()
    )
      throw new UsageError(
        `rebooting ${name}: the cluster's hosts (${plan.order.join(", ")}) differ from those in vedette.yaml`,
        {
          next: advise`run ${vedette`up`} first`,
        },
      );
    const text = `Reboot the hosts of ${name} one at a time?`;
    return { plan, question: createImpactConfirmationPrompt(plan.costs, text) ?? { text, answer: "yes" } };
  },

  run: async ({ io, options, topology }, sessions, { order }) => {
    const startedAt = performance.now();
    const report = (line: string) => (options.json === true ? undefined : io.log(`  ${line}`));
    const ordered = order.flatMap((name) => sessions.filter(({ host }) => host.name === name));
    for (const [index, session] of ordered.entries()) {
      await rebootHost(topology.name, session, order, report).catch((error: unknown) => {
        throw new VedetteError(
          `${describeError(error)}\n  the reboot is unfinished on ${order.slice(index).join(", ")}`,
          {
            next: advise`run ${vedette`status`}; once the cluster is healthy, run ${shell`sudo reboot`} on those hosts one at a time, or repeat the command`,
          },
        );
      });
      report(`${session.host.name}: back in the cluster (${index + 1} of ${order.length})`);
    }
    return { rebooted: order, seconds: Math.round((performance.now() - startedAt) / 100) / 10 };
  },
};

/** @param order all hosts of the rolling reboot, whose progress the host records in the history */
async function rebootHost(
  cluster: string,
  session: SshSession,
  order: readonly string[],
  report: (line: string) => void,
): Promise<void> {
  const { name } = session.host;
  const readBootId = () => session.run("reading the boot ID", ["cat", "/proc/sys/kernel/random/boot_id"]);
  const bootId = await readBootId();
  const index = order.indexOf(name);
  const drain = session.hold(
    "preparing the reboot",
    buildPhaseCommand(cluster, "drain", index === 0 ? order : undefined),
  );
  try {
    await drain.waitForLine("drained");
    report(`${name}: rebooting`);
    const code = await waitForSsh(session.spawn(["systemctl", "reboot"], "ignore"));
    // The shutdown may close the connection before the command returns.
    if (code !== 0 && code !== SSH_FAILURE_CODE)
      throw new VedetteError(`host ${name}: \`systemctl reboot\` exited with code ${code}`);
    const hasBooted = async () => (await readBootId().catch(() => bootId)) !== bootId;
    if (!(await pollUntil(hasBooted, { timeoutMs: REBOOT_TIMEOUT_MS, intervalMs: BOOT_POLL_INTERVAL_MS })))
      throw new VedetteError(
        `host ${name}: it has not booted again after ${REBOOT_TIMEOUT_MS / 60_000} minutes`,
        { code: "TIMEOUT" },
      );
  } finally {
    await drain.release();
  }
  report(`${name}: booted; waiting for its nodes`);
  await session.run("waiting for its nodes", buildPhaseCommand(cluster, "rejoin", order.slice(index + 1)));
}

/** `--json` suppresses the progress, so that stderr contains only an error. */
function buildPhaseCommand(
  cluster: string,
  phase: "plan" | "drain" | "rejoin",
  remaining?: readonly string[],
): string[] {
  const progress = remaining === undefined ? [] : [`--reboot-remaining=${remaining.join()}`];
  return [...buildLauncherCommand(cluster), "restart", "--reboot-phase", phase, ...progress, "--json"];
}
