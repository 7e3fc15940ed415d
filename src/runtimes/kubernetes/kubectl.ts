import { spawn, type StdioOptions } from "node:child_process";
import { createInterface } from "node:readline";
import { Readable, type Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { isDeepStrictEqual } from "node:util";
import type { ConfigMap } from "kubernetes-types/core/v1.d.ts";
import { BROKEN_PIPE_EXIT_CODE, getErrorCode, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, setting, shell, vedette, type Advice } from "../../base/remedy.ts";
import {
  formatManifest,
  formatLabelSelector,
  type KubernetesObject,
  type PodComponent,
} from "../../render/kubernetes/object-helpers.ts";
import { BOOTSTRAP_DEADLINE_FILE } from "../../render/kubernetes/pod-paths.ts";
import type { KubernetesSettings } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { VIEWER_ROLE_HINT } from "./viewer-protocol.ts";

export const KUBECTL_APPLY_ARGS = [
  "apply",
  "--server-side",
  "--force-conflicts",
  "--field-manager=vedette",
  "-f",
  "-",
] as const;

/** Matches the line that kubectl prints when a command in a pod exits with a nonzero code. */
const POD_COMMAND_FAILED_PATTERN = /^command terminated with exit code \d+$/m;

const KUBECTL_ERROR_PATTERN = /^(?:error|Error from server)/;

export interface KubectlResult<Out> {
  code: number;
  stdout: Out;
  stderr: string;
}

/**
 * Runs kubectl, so that Vedette supports every authentication method that the user has configured, including
 * cloud plugins.
 */
export class Kubectl {
  /** The context and namespace flags that precede every command. */
  readonly globalArgs: readonly string[];

  constructor({ context, namespace }: Pick<KubernetesSettings, "context" | "namespace">) {
    this.globalArgs = [
      ...(context === null ? [] : ["--context", context]),
      ...(namespace === null ? [] : ["--namespace", namespace]),
    ];
  }

  /**
   * Runs a kubectl command and returns its stdout.
   *
   * @param action the action that the command is part of, for error messages
   * @param input the command's standard input
   * @throws {VedetteError} with kubectl's stderr if the command fails
   */
  async run(action: string, args: readonly string[], input: string | Readable = ""): Promise<string> {
    return (await this.execute(action, args, input, text)).stdout;
  }

  /**
   * Runs a `kubectl exec` and returns the result even if the command fails in the pod. Throws only if the
   * command could not be run.
   */
  exec(action: string, args: readonly string[]): Promise<KubectlResult<string>> {
    return this.execute(action, args, "", text, true);
  }

  /** Runs a kubectl command and pipes its stdout to `output`. Use it for large or binary output. */
  async runToStream(action: string, args: readonly string[], output: Writable): Promise<void> {
    await this.execute(action, args, "", (out) => pipeline(out, output));
  }

  private async execute<T>(
    action: string,
    args: readonly string[],
    input: string | Readable,
    read: (out: Readable) => Promise<T>,
    mayFailInPod = false,
  ): Promise<KubectlResult<T>> {
    const child = spawn("kubectl", [...this.globalArgs, ...args]);
    child.stdin.on("error", () => {}); // kubectl exited before reading all input; its stderr has the reason
    const source = typeof input === "string" ? Readable.from([input]) : input;
    const inputFailure = new Promise<never>((_, reject) =>
      source.on("error", (cause) => reject(new VedetteError(action, { cause }))),
    );
    source.pipe(child.stdin);
    const all = Promise.all([waitForExit(child, action), read(child.stdout), text(child.stderr)]);
    const [code, stdout, stderr] = await Promise.race([all, inputFailure]).finally(() => child.kill());
    if (code === 0 || (mayFailInPod && POD_COMMAND_FAILED_PATTERN.test(stderr)))
      return { code, stdout, stderr: stderr.replace(POD_COMMAND_FAILED_PATTERN, "").trim() };
    throw new VedetteError(
      `${action}: kubectl: ${stderr.trim() || `exit code ${code}`}`,
      findRemediation(stderr),
    );
  }

  /**
   * Runs a kubectl command attached to this process's standard input and output. Returns its exit code, or
   * the reason why `kubectl exec` could not start the command.
   *
   * @param onStderr receives each line of stderr
   * @param onStdout receives each line of stdout, which otherwise goes to this process's stdout
   */
  async runAttached(
    action: string,
    args: readonly string[],
    onStderr: (text: string) => void,
    onStdout?: (line: string) => void,
  ): Promise<number | ExecFailure> {
    const child = this.spawn(args, ["inherit", onStdout === undefined ? "inherit" : "pipe", "pipe"]);
    if (child.stdout !== null && onStdout !== undefined)
      createInterface({ input: child.stdout }).on("line", onStdout);
    const lines = createInterface({ input: child.stderr ?? Readable.from([]) });
    let failure: ExecFailure | null = null;
    lines.on("line", (line) => {
      if (POD_COMMAND_FAILED_PATTERN.test(line)) return;
      const lineFailure = parseExecFailure(line);
      failure ??= lineFailure;
      if (lineFailure !== null) return;
      onStderr(line);
      const { next } = findRemediation(KUBECTL_ERROR_PATTERN.test(line) ? line : "");
      if (next !== undefined) onStderr(`  ${formatAdvice(next)}`);
    });
    const code = await waitForExit(child, action);
    return code === 0 ? code : (failure ?? code);
  }

  /**
   * Runs a kubectl command until `signal` aborts or the command exits. Its standard input closes when this
   * process exits for any reason. The callbacks receive each line of stdout and stderr.
   *
   * @throws {VedetteError} with the last line of stderr if the command exits by itself
   */
  async runUntilAborted(
    action: string,
    args: readonly string[],
    signal: AbortSignal,
    {
      onStdout = () => {},
      onStderr = () => {},
    }: { onStdout?: (text: string) => void; onStderr?: (text: string) => void },
  ): Promise<void> {
    const child = this.spawn(args, "pipe");
    const exited = waitForExit(child, action);
    const kill = () => void child.kill();
    signal.addEventListener("abort", kill, { once: true });
    let lastStderrLine = "";
    createInterface({ input: child.stdout ?? Readable.from([]) }).on("line", onStdout);
    createInterface({ input: child.stderr ?? Readable.from([]) }).on("line", (stderrLine) =>
      onStderr((lastStderrLine = stderrLine)),
    );
    try {
      const code = await exited;
      if (!signal.aborted)
        throw new VedetteError(
          `${action}: kubectl: ${lastStderrLine || `exit code ${code}`}`,
          findRemediation(lastStderrLine),
        );
    } finally {
      signal.removeEventListener("abort", kill);
    }
  }

  private spawn(args: readonly string[], stdio: StdioOptions) {
    return spawn("kubectl", [...this.globalArgs, ...args], { stdio });
  }
}

/**
 * One operation on a cluster from outside Kubernetes, which may take several kubectl commands. All of their
 * errors name the operation.
 */
export class KubectlOperation {
  constructor(
    readonly topology: Topology,
    readonly action: string,
  ) {}

  run(args: readonly string[], input?: string): Promise<string> {
    return new Kubectl(this.topology.kubernetes).run(this.action, args, input);
  }

  /** Applies the objects server-side, with `--force-conflicts`. */
  async apply(objects: readonly KubernetesObject[]): Promise<void> {
    await this.run(KUBECTL_APPLY_ARGS, formatManifest(objects));
  }

  /** Returns an object by kind and name, or null if it does not exist. */
  async find(kind: string, name: string): Promise<unknown> {
    const output = await this.run(["get", kind, name, "--ignore-not-found", "-o", "json"]);
    return output === "" ? null : JSON.parse(output);
  }

  /** Lists the cluster's objects of the given kinds as `kind/name`. */
  async listNames(kinds: string, component?: PodComponent): Promise<string[]> {
    const output = await this.run([
      "get",
      kinds,
      "-o",
      "name",
      "-l",
      formatLabelSelector(this.topology, component),
    ]);
    return output.split("\n").filter((name) => name !== "");
  }
}

function waitForExit(child: ReturnType<typeof spawn>, action: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", (cause) => {
      const missing = getErrorCode(cause) === "ENOENT";
      const next =
        "install kubectl (kubernetes.io/docs/tasks/tools), and configure it for your Kubernetes cluster";
      reject(
        new VedetteError(
          `${action}: ${missing ? "kubectl was not found on PATH" : "kubectl"}`,
          missing ? { next } : { cause },
        ),
      );
    });
    child.once("close", (code, signal) =>
      resolve(code ?? (signal === "SIGPIPE" ? BROKEN_PIPE_EXIT_CODE : 1)),
    );
  });
}

/**
 * Matches the Kubernetes errors for a pod whose host is unreachable. kubectl prints the second one
 * since 1.30.
 */
const HOST_UNREACHABLE_PATTERN = /error dialing backend|Internal error occurred: error sending request/i;

const EXEC_FORBIDDEN_PATTERN = /cannot \w+ resource "pods\/exec"/;

/** Matches the errors of the API server, the kubelet and containerd for a pod or container that is not running. */
const NOT_RUNNING_PATTERN =
  /(?:pods|namespaces) ".*" not found|does not have a host assigned|container not found|pod does not exist|in a completed pod|CONTAINER_EXITED|cannot exec in a (?:stopped|deleted)/;

/** The reason why `kubectl exec` did not start a command. */
export type ExecFailure = "forbidden" | "host-unreachable" | "not-running";

/** Returns the failure that a line of kubectl's stderr reports, or null for any other line. */
export function parseExecFailure(line: string): ExecFailure | null {
  // A command in the pod can quote the same errors about another pod, but not with kubectl's prefix.
  if (!KUBECTL_ERROR_PATTERN.test(line)) return null;
  // kubectl reads the pod before it runs the command.
  if (EXEC_FORBIDDEN_PATTERN.test(line) || line.includes('cannot get resource "pods"')) return "forbidden";
  if (HOST_UNREACHABLE_PATTERN.test(line)) return "host-unreachable";
  return NOT_RUNNING_PATTERN.test(line) ? "not-running" : null;
}

/** The advice for an unreachable Kubernetes node. */
export const HOST_UNREACHABLE_HINT = advise`clients and Sentinels keep working without that Kubernetes node. To identify it, run ${shell`kubectl get nodes`} and ${shell`kubectl get pods -o wide`}`;

function findRemediation(stderr: string): { next?: Advice } {
  if (HOST_UNREACHABLE_PATTERN.test(stderr))
    return {
      next: advise`the Kubernetes node that runs the supervisor is not responding; ${HOST_UNREACHABLE_HINT}`,
    };
  if (
    /connection to the server|dial tcp|no such host|context .* does not exist|current-context/i.test(stderr)
  )
    return {
      next: advise`check the current context with ${shell`kubectl config get-contexts`}; to use another one, set ${setting("kubernetes.context")} in ${CONFIG_FILE}`,
    };
  if (EXEC_FORBIDDEN_PATTERN.test(stderr)) return { next: VIEWER_ROLE_HINT };
  if (/cannot \w+ resource "pods\/portforward"/.test(stderr))
    return { next: "ask your Kubernetes administrator to bind you to the cluster's Role NAME-viewer" };
  if (/unable to listen on any of the requested ports/.test(stderr))
    return { next: advise`use another port, for example ${vedette`console --port 6501`}` };
  if (/forbidden/i.test(stderr))
    return {
      next: "request the permission from your Kubernetes administrator, or use a namespace that you have access to",
    };
  if (/container not found|pods? ".*" not found|unable to upgrade connection/i.test(stderr))
    return {
      next: advise`run ${shell`kubectl get pods`} to see whether the pod is still starting, or ${vedette`up`} if the cluster was never deployed`,
    };
  return {};
}

/** Formats an object's reference as kubectl expects it, such as `service/cache-master`. */
export function formatObjectRef({ kind, metadata }: KubernetesObject): string {
  return `${kind.toLowerCase()}/${metadata.name}`;
}

/**
 * Returns one line for each object that an apply would create or change. Server-side apply reports "applied"
 * for every object, and `kubectl diff` needs a `diff` binary that not every host has.
 *
 * @param currentJson the output of `kubectl get -o json` for the objects
 * @param plannedJson the JSON output of a dry run of their apply
 */
export function diffKubernetesObjects(currentJson: string, plannedJson: string): string[] {
  const current = new Map(
    parseObjects(currentJson).map((each) => [formatObjectRef(each), getDesiredFields(each)]),
  );
  return parseObjects(plannedJson).flatMap((each) => {
    const before = current.get(formatObjectRef(each));
    if (isDeepStrictEqual(before, getDesiredFields(each))) return [];
    return [`${formatObjectRef(each)} ${before === undefined ? "created" : "changed"}`];
  });
}

/** Parses kubectl's JSON output, which is empty for no objects and is not a list for a single object. */
function parseObjects(output: string): KubernetesObject[] {
  if (output.trim() === "") return [];
  const parsed = JSON.parse(output) as KubernetesObject & { items?: KubernetesObject[] };
  return parsed.items ?? [parsed];
}

/**
 * Returns an object without the status and metadata that Kubernetes maintains. Also omits the bootstrap
 * deadline, which only the first deployment has and which expires by itself.
 */
function getDesiredFields(object: KubernetesObject): object {
  const { labels, annotations } = object.metadata;
  const { [BOOTSTRAP_DEADLINE_FILE]: _, ...data } = (object as ConfigMap).data ?? {};
  return { ...object, data, metadata: { labels, annotations }, status: null };
}
