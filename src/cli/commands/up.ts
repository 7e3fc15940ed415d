import { upVerb } from "../../operations/up.ts";
import { alertmanagerPasswordFile, grafanaPasswordFile } from "../../runtimes/state/companion-files.ts";
import { hasPassingCredentials } from "../../runtimes/state/environment.ts";
import type { Topology } from "../../topology/model.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open, openToStart } from "../open.ts";
import type { PasswordFiles } from "../print/companions.ts";
import { printUpSummary } from "../print/up-summary.ts";
import { printSteps } from "../print/steps.ts";
import { viaMake } from "../with-make.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const note = (line: string) => io.note(line);
  const { finish = false, standIn = false } = options;
  const ctx = options.dryRun || standIn ? open(io, options, note) : await openToStart(io, options, note);
  const force = typeof options.forceMaster === "string" ? options.forceMaster : null;
  const request = { force, steward: options.steward !== false, finish, standIn };
  if (!options.dryRun && request.steward && hasPassingCredentials(ctx.topology, process.env))
    io.note(
      "the credentials with AWS_SESSION_TOKEN end within hours, and then each scheduled backup fails: give `vedette up` lasting ones, such as those of a user for backups alone, or the machine's role",
    );
  return carryOut(invocation, ctx, upVerb, request, {
    plan: ({ steps }, colours) => printSteps("up", steps, colours),
    result: ({ steps, ms, snapshot }, colours) =>
      printUpSummary(ctx.topology, snapshot, {
        steps,
        ms,
        colours,
        via: viaMake() ? "make" : "vedette",
        passwords: passwordsOf(ctx.topology),
      }),
  });
}

function passwordsOf({ monitoring, stateDir }: Topology): PasswordFiles {
  const { grafana = null, alertmanager = null } = monitoring ?? {};
  return {
    ...(grafana !== null && { grafana: grafana.passwordFile ?? grafanaPasswordFile(stateDir) }),
    ...(alertmanager !== null && { alertmanager: alertmanagerPasswordFile(stateDir) }),
  };
}
