import { upOperation } from "./up.ts";
import {
  getAlertmanagerPasswordFile,
  getGrafanaPasswordFile,
} from "../../runtimes/host/aux-service-secrets.ts";
import { usesExpiringS3Credentials } from "../../runtimes/host/child-environment.ts";
import type { Topology } from "../../config/topology.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext, openContextForStart } from "../../terminal/open-context.ts";
import type { MonitoringPasswordFiles } from "../../terminal/render-aux-services.ts";
import { renderUpSummary } from "./render-up-summary.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";
import { isStartedByMake } from "../../terminal/io.ts";

/** Implements `vedette up`: starts the cluster, or its missing parts, and applies configuration changes. */
export async function runUpCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const warn = (line: string) => io.log(line);
  const { commit = false, recover: isRecovery = false } = options;
  const ctx =
    options.dryRun || isRecovery
      ? openContext(io, options, warn)
      : await openContextForStart(io, options, warn);
  const force = typeof options.forceMaster === "string" ? options.forceMaster : null;
  const request = { force, supervisor: options.supervisor !== false, commit, isRecovery };
  if (!options.dryRun && request.supervisor && usesExpiringS3Credentials(ctx.topology, process.env))
    io.log(
      "the temporary AWS credentials (AWS_SESSION_TOKEN) expire within hours, after which every scheduled backup will fail; run `vedette up` with long-lived credentials, such as those of a dedicated backup user, or use the host's IAM role",
    );
  return runOperationInCli(invocation, ctx, upOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("up", steps, colors),
    result: ({ steps, ms, snapshot }, colors) =>
      renderUpSummary(ctx.topology, snapshot, {
        steps,
        ms,
        colors,
        via: isStartedByMake() ? "make" : "vedette",
        passwords: getPasswordFiles(ctx.topology),
      }),
  });
}

function getPasswordFiles({ monitoring, stateDir }: Topology): MonitoringPasswordFiles {
  const { grafana = null, alertmanager = null } = monitoring ?? {};
  return {
    ...(grafana !== null && { grafana: grafana.passwordFile ?? getGrafanaPasswordFile(stateDir) }),
    ...(alertmanager !== null && { alertmanager: getAlertmanagerPasswordFile(stateDir) }),
  };
}
