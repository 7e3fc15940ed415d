import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import * as z from "zod";
import type { ConsoleDependencies } from "./console-app.ts";
import { parseJobLog } from "./job-output.ts";
import {
  getJobDefinition,
  type ConsoleJobRunner,
  type ConsoleJobCliArgs,
  type ConsoleJobPreview,
} from "./jobs.ts";
import { IMPACT_AREAS } from "../engine/operation.ts";
import { VedetteError } from "../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../base/remedy.ts";
import { getConsolePassword } from "../runtimes/control-plane/secrets/aux-service-secrets.ts";
import { ConsoleJobFileStore } from "../runtimes/control-plane/job-files.ts";
import { readText } from "../state/state-files.ts";
import { getOwnProcessIdentity, type ProcessIdentity } from "../state/process-identity.ts";
import {
  CONSOLE_ID,
  isConsoleOnLoopback,
  type ConsoleSettings,
} from "../config/settings/console-settings.ts";
import { isInSupervisorPod } from "../config/load-topology.ts";
import type { Topology } from "../config/topology.ts";
import { getTlsFiles } from "../config/settings/security-settings.ts";
import { captureCliOutput, buildCliArgs } from "../engine/cli-subprocess.ts";

/**
 * Creates the dependencies of a cluster's web console: listen settings, TLS, password, job runner and CLI
 * access.
 */
export function createConsoleDependencies(
  topology: Topology,
  settings: ConsoleSettings,
): ConsoleDependencies {
  const password = createPasswordGetter(topology);
  return {
    settings,
    exposure: isInSupervisorPod() ? "port-forward" : "direct",
    tls: isConsoleOnLoopback(settings) ? null : () => readConsoleCertificate(topology),
    password,
    linkToken: () => deriveShareLinkToken(password(), getOwnProcessIdentity()),
    jobRunner: new CliJobRunner(topology),
    runCli: (...args) => captureCliOutput(topology, args),
  };
}

/**
 * Derives the token of the read-only share link. It is valid for one password and one console process, because a
 * browser that opens the link while the console is down sends the token to any process that has bound the port.
 */
export function deriveShareLinkToken(password: string, { pid, start, boot }: ProcessIdentity): string {
  return createHmac("sha256", password).update(`look ${pid} ${start} ${boot}`).digest("base64url");
}

/**
 * Returns a getter for the console password, which generates one if none exists. If the state directory was
 * deleted, the getter returns the last password, so that a console request does not recreate the directory.
 */
function createPasswordGetter({ stateDir }: Topology): ConsoleDependencies["password"] {
  let lastPassword = getConsolePassword(stateDir);
  return () => (lastPassword = existsSync(stateDir) ? getConsolePassword(stateDir) : lastPassword);
}

function readConsoleCertificate({ name, security: { tls } }: Topology): { cert: string; key: string } {
  const files = tls === null ? null : getTlsFiles(tls, CONSOLE_ID);
  const [cert, key] = files === null ? [null, null] : [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  throw new VedetteError(
    `serving the console of ${name} to other hosts: the console has no TLS certificate`,
    {
      next: advise`set ${setting("security", "on")} in ${CONFIG_FILE} and run ${APPLY_CONFIG} to generate one`,
    },
  );
}

const dryRunOutputSchema = z.object({
  preview: z.object({
    steps: z.array(z.string()),
    impacts: z.array(
      z.object({
        area: z.enum(IMPACT_AREAS),
        severity: z.enum(["disruptive", "destructive"]),
        text: z.string(),
      }),
    ),
  }),
  question: z.object({ text: z.string(), answer: z.enum(["yes", "name", "name-interactive"]) }).nullable(),
  to: z.string().optional(),
});

/** Plans and runs the console's jobs by spawning the `vedette` CLI. */
export class CliJobRunner extends ConsoleJobFileStore implements ConsoleJobRunner {
  async preview({ name, args }: ConsoleJobCliArgs, by?: string): Promise<ConsoleJobPreview> {
    const { staticSteps } = getJobDefinition(name);
    if (staticSteps !== undefined) return { steps: [...staticSteps], impacts: [], question: null };
    const { topology } = this;
    const command = buildCliArgs(topology, [...args, "--dry-run", "--json", "--progress"]);
    try {
      const config = topology.file === null ? null : readText(resolve(topology.baseDir, topology.file));
      const options = { cwd: topology.baseDir, env: { ...process.env, VEDETTE_FOR: by } };
      const { stdout } = await promisify(execFile)(process.execPath, command, options);
      const { preview, question, to } = dryRunOutputSchema.parse(JSON.parse(stdout));
      return { ...preview, question, ...(to !== undefined && { to }), ...(config !== null && { config }) };
    } catch (cause) {
      const stderr = (cause as { stderr?: unknown }).stderr;
      const failure = typeof stderr === "string" ? parseJobLog(stderr).failure : null;
      if (failure === null) throw cause;
      // Do not attach the original error as the cause: its message contains the entire command line.
      throw new VedetteError(failure.message, { next: failure.next });
    }
  }

  start({ name, args, reason }: ConsoleJobCliArgs, by: string, preview: ConsoleJobPreview): string {
    const confirmed = preview.impacts.map(({ text }) => text).join("\n");
    const command = buildCliArgs(this.topology, [
      ...args,
      "--json",
      "--progress",
      ...(getJobDefinition(name).staticSteps === undefined ? ["--confirmed", confirmed] : []),
      // Without `--yes`, the command fails if it turns out to need a confirmation.
      ...(preview.question === null ? [] : ["--yes"]),
    ]);
    const hasReasonOption = args.some((word) => word.startsWith("--reason="));
    const env = { VEDETTE_FOR: by, ...(!hasReasonOption && reason !== "" && { VEDETTE_REASON: reason }) };
    return this.spawn({ argv: args, by, reason, steps: preview.steps }, command, env);
  }
}
