import { POD_STATE_DIR } from "../../render/kubernetes/places.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import { buildPodExecArgs, getSupervisorPodName } from "../../runtimes/kubernetes/steward-pod.ts";
import { createStopSignal } from "../io.ts";
import { openInBrowser } from "../open-in-browser.ts";
import { runInSupervisorPod, createNotOnKubernetesError, type RemoteInvocation } from "./in-pod.ts";
import { runInPodWithFiles } from "./named-files.ts";
import {
  runKubernetesCleanCommand,
  runKubernetesDownCommand,
  runKubernetesRestartCommand,
  runKubernetesUpCommand,
  runKubernetesUpgradeCommand,
} from "./objects.ts";

/**
 * Carries a command out for a cluster whose nodes cannot be reached from here. What makes and ends its objects is done by kubectl; all else
 * runs beside the steward, in whose pod every command knows the nodes and their passwords, as it was typed.
 *
 * @param typed the whole command line
 */
export async function runKubernetesCommand(
  invocation: RemoteInvocation,
  argv: readonly string[],
): Promise<number> {
  const podArgs = stripClusterOptions(argv);
  switch (podArgs.find((word) => !word.startsWith("-"))) {
    case "up":
      return runKubernetesUpCommand(invocation);
    case "down":
      return runKubernetesDownCommand(invocation);
    case "clean":
      return runKubernetesCleanCommand(invocation);
    case "restart":
      return runKubernetesRestartCommand(invocation);
    case "console":
      return serveConsoleViaPortForward(invocation);
    case "adopt":
      return adoptInPod(invocation, podArgs);
    case "upgrade":
      return runKubernetesUpgradeCommand(invocation);
    default:
      if (invocation.options.into !== undefined)
        throw createNotOnKubernetesError(
          "restore --into",
          "fetch the backup, and name its file to the other cluster's restore",
        );
      return runInPodWithFiles(invocation, podArgs);
  }
}

/** The console runs beside the steward for as long as this command does, and kubectl leads there: nobody else has a way to it. */
async function serveConsoleViaPortForward({ io, topology, options }: RemoteInvocation): Promise<number> {
  const port = options.port ?? String(CONSOLE_PORT);
  if (port === "0")
    throw createNotOnKubernetesError(
      "console --port 0",
      "name a port: it is the same here and in the steward's pod",
    );
  const kubectl = new Kubectl(topology.kubernetes);
  const activity = `serving the console of ${topology.name}`;
  const controller = new AbortController();
  const interrupted = createStopSignal();
  interrupted.addEventListener("abort", () => controller.abort());
  const extraArgs = options.newPassword === true ? ["--new-password"] : [];
  const command = buildPodExecArgs(
    topology,
    [],
    ["console", "--port", port, ...extraArgs],
    EXIT_ON_STDIN_CLOSE,
  );
  let onListening = (_url: string) => {};
  const listening = new Promise<string>((resolve) => (onListening = resolve));
  const serving = kubectl.runUntilAborted(activity, command, controller.signal, {
    onStdout: onListening,
    onStderr: (text) => io.log(text),
  });
  // Not before it listens: since 1.23 kubectl ends with the first connection that the pod refuses, such as that of a page left open.
  const forwarding = Promise.race([listening, serving]).then(async (url) => {
    if (url === undefined || controller.signal.aborted) return;
    const onLine = (output: string) => {
      if (!output.startsWith("Forwarding from 127.0.0.1")) return;
      io.out(url);
      if (io.terminal) openInBrowser(url);
    };
    await kubectl.runUntilAborted(
      activity,
      ["port-forward", `pod/${getSupervisorPodName(topology)}`, `${port}:${port}`],
      controller.signal,
      {
        onStdout: onLine,
      },
    );
  });
  try {
    await Promise.race([serving, forwarding]);
  } finally {
    controller.abort();
    await Promise.allSettled([serving, forwarding]);
  }
  return 0;
}

const CONSOLE_PORT = 6500;

/** Kubernetes leaves a command running whose caller has gone: this one ends with what it reads. */
const EXIT_ON_STDIN_CLOSE = [
  "sh",
  "-c",
  'exec 3<&0; "$@" & page=$!; { cat <&3 >/dev/null; kill "$page"; } & wait "$page"',
  "vedette",
];

/** The old server's password goes there by a file that the command takes away: arguments are read by others, and Kubernetes passes no variables. */
async function adoptInPod(invocation: RemoteInvocation, argv: readonly string[]): Promise<number> {
  const password = process.env["REDISCLI_AUTH"] ?? "";
  if (password === "") return runInSupervisorPod(invocation, argv);
  const { topology } = invocation;
  const writePasswordArgs = [
    "exec",
    "--stdin",
    getSupervisorPodName(topology),
    "--container",
    SUPERVISOR_COMPONENT,
    "--",
    "sh",
    "-c",
    SAVE_PASSWORD_SCRIPT,
  ];
  await new Kubectl(topology.kubernetes).run(
    "telling the steward's pod the old server's password",
    writePasswordArgs,
    password,
  );
  return runInSupervisorPod(invocation, argv, LOAD_PASSWORD_WRAPPER);
}

const PASSWORD_FILE = `${POD_STATE_DIR}/adopt-login`;
const SAVE_PASSWORD_SCRIPT = `umask 077 && cat >${PASSWORD_FILE}`;
const LOAD_PASSWORD_WRAPPER = [
  "sh",
  "-c",
  `REDISCLI_AUTH=$(cat ${PASSWORD_FILE}) && export REDISCLI_AUTH && rm ${PASSWORD_FILE} && exec "$@"`,
  "vedette",
];

/** Without the options that say which cluster it is: in its pod there is one. */
function stripClusterOptions(argv: readonly string[]): string[] {
  const clusterFlags = new Set(["-f", "--file", "--runtime"]);
  return argv.filter(
    (word, index) =>
      !clusterFlags.has(word) &&
      !clusterFlags.has(argv[index - 1] ?? "") &&
      !/^--(?:file|runtime)=/.test(word),
  );
}
