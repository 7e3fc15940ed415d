import { execFile } from "node:child_process";
import { stat } from "node:fs/promises";
import { stringify } from "yaml";
import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { getErrorCode, UsageError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { readSharedUserText } from "../../../base/user-files.ts";
import { UserTextError } from "../../../base/user-text.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { mapReceiverFiles, type CustomReceiver } from "../../../config/settings/alert-receivers.ts";
import type { AlertmanagerSettings } from "../../../config/settings/monitoring-settings.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import { renderCustomReceiver } from "../../../render/monitoring/alertmanager-config.ts";
import { inspectAuxServices } from "../../../runtimes/interface/aux-service-host.ts";

/** Its message contains neither a file's path nor its content, because a user may have mistaken one for the other. */
export interface ReceiverProblem {
  key: string;
  level: "error" | "info";
  message: string;
}

const SECTION = "monitoring.alertmanager";
const COMMAND_NOT_FOUND = 127;
const MAX_SECRET_BYTES = 1024 * 1024;
const AMTOOL_TIMEOUT_MS = 20_000;

/** Checks the secret files of all receivers, and each custom receiver with Alertmanager's `amtool`. */
export async function checkReceivers({ monitoring, runtime }: Topology): Promise<ReceiverProblem[]> {
  const settings = monitoring?.alertmanager ?? null;
  if (settings === null) return [];
  const problems = await Promise.all([
    ...listSecretFiles(settings).map(([key, file]) => checkSecretFile(key, file)),
    ...settings.receivers.map((each) => checkWithAmtool(each, RUNTIME_TRAITS[runtime].usesImages)),
  ]);
  return problems.filter((problem) => problem !== null);
}

/**
 * Keeps `up` from replacing the configuration of a running Alertmanager with one that it cannot use. While a server is
 * not running, it only reports the problems, so that a receiver never blocks a recovery.
 *
 * @throws {UsageError} before anything has changed
 */
export async function assertReceiversUsable({ topology, runtime, report }: Context): Promise<void> {
  const problems = await checkReceivers(topology);
  const lines = problems.map(({ key, message }) => `${key}: ${message}`);
  const isRunning = async () =>
    (await runtime.nodes.inspect()).every(({ state }) => state === "running") &&
    (await inspectAuxServices(runtime.auxServices)).some(
      ({ kind, pid }) => kind === "alertmanager" && pid !== null,
    );
  if (problems.some(({ level }) => level === "error") && (await isRunning()))
    throw new UsageError(
      `checking the alert receivers failed; nothing was changed\n  ${lines.join("\n  ")}`,
      {
        code: "INVALID_CONFIG",
        next: advise`run ${vedette`validate`} to see the lines`,
      },
    );
  for (const line of lines) report(`warning: ${line}`);
}

function listSecretFiles(settings: AlertmanagerSettings): [key: string, file: string][] {
  const files = Object.entries({
    webhookFile: settings.webhookFile,
    heartbeatFile: settings.heartbeatFile,
    "slack.urlFile": settings.slack?.urlFile,
    "email.passwordFile": settings.email?.passwordFile,
  }).flatMap(([name, file]): [string, string][] => (file == null ? [] : [[`${SECTION}.${name}`, file]]));
  for (const { config, key } of settings.receivers)
    mapReceiverFiles(config, key, (file, at) => (files.push([at, file]), file));
  return files;
}

/** Returns the problem with the secret file that a receiver's key names, or null if the receiver can use it. */
export async function checkSecretFile(key: string, file: string): Promise<ReceiverProblem | null> {
  let content: string;
  try {
    const stats = await stat(file);
    if (!stats.isFile() || stats.size > MAX_SECRET_BYTES)
      return { key, level: "error", message: "must name a regular file of at most 1 MiB" };
    content = readSharedUserText(file).trim();
  } catch (error) {
    if (error instanceof UserTextError)
      return { key, level: "error", message: `names an unusable file: ${error.message}; ${error.next}` };
    const code = getErrorCode(error);
    // A container's user may be able to read what this one cannot.
    return {
      key,
      level: code === "EACCES" ? "info" : "error",
      message: `names a file that cannot be read (${code})`,
    };
  }
  if (content === "") return { key, level: "error", message: "names an empty file" };
  const needsUrl = /(webhook|heartbeat|url)_?file$/i.test(key);
  if (!needsUrl || (/^https?:\/\/\S+$/.test(content) && URL.canParse(content))) return null;
  return { key, level: "error", message: "names a file that does not contain an http or https URL" };
}

/** @param mayBeNewer true if Alertmanager runs from an image, which may know more fields than the installed `amtool` */
function checkWithAmtool(receiver: CustomReceiver, mayBeNewer: boolean): Promise<ReceiverProblem | null> {
  const { key, kind } = receiver;
  const integration = renderCustomReceiver(receiver, {
    resolveSecretPath: (file) => file,
    resolveSecretUrl: () => ({ url: "https://example.com" }),
  });
  const config = {
    route: { receiver: "own" },
    receivers: [{ name: "own", [`${kind}_configs`]: [integration] }],
  };
  const options = { timeout: stretchTimeout(AMTOOL_TIMEOUT_MS) };
  return new Promise((resolve) => {
    // amtool opens its input by name, which fails for the socket that Node.js provides as stdin.
    const child = execFile(
      "sh",
      ["-c", "cat | amtool check-config /dev/stdin"],
      options,
      (error, stdout, stderr) => {
        if (error === null) return resolve(null);
        if (error.killed === true)
          return resolve({ key, level: "info", message: "was not checked, because amtool timed out" });
        if (error.code === COMMAND_NOT_FOUND)
          return resolve({ key, level: "info", message: "was not checked, because amtool is not installed" });
        // The line numbers are those of the generated file.
        const reason = (stdout.split("FAILED: ")[1] ?? stderr)
          .replaceAll(/yaml: unmarshal errors:|line \d+: | in type \S+/g, "")
          .trim()
          .replaceAll(/\s*\n\s*/g, "; ");
        resolve({
          key,
          level: mayBeNewer ? "info" : "error",
          message: `is rejected by the installed amtool: ${reason}`,
        });
      },
    );
    child.stdin?.on("error", () => {}).end(stringify(config));
  });
}
