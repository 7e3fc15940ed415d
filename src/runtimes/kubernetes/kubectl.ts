import { spawn, type StdioOptions } from "node:child_process";
import { createInterface } from "node:readline";
import { Readable, type Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { isDeepStrictEqual } from "node:util";
import { getErrorCode, VedetteError } from "../../errors.ts";
import {
  formatManifest,
  formatLabelSelector,
  type KubernetesObject,
  type PodComponent,
} from "../../render/kubernetes/objects.ts";
import type { KubernetesSettings } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";

export const KUBECTL_APPLY_ARGS = [
  "apply",
  "--server-side",
  "--force-conflicts",
  "--field-manager=vedette",
  "-f",
  "-",
] as const;

/** The line that kubectl adds for a command in a pod that ends with another code than 0. */
const POD_COMMAND_FAILED_PATTERN = /^command terminated with exit code \d+$/m;

export interface KubectlResult<Out> {
  code: number;
  out: Out;
  complaint: string;
}

/**
 * kubectl, with which people reach their Kubernetes: whatever way in they have, plugins for clouds included, is ours as well.
 */
export class Kubectl {
  /** In front of every command. */
  readonly globalArgs: readonly string[];

  constructor({ context, namespace }: Pick<KubernetesSettings, "context" | "namespace">) {
    this.globalArgs = [
      ...(context === null ? [] : ["--context", context]),
      ...(namespace === null ? [] : ["--namespace", namespace]),
    ];
  }

  /**
   * The output of a command.
   *
   * @param doing for errors: what it is part of
   * @param input what it reads
   * @throws VedetteError with what it has complained of
   */
  async run(action: string, args: readonly string[], input: string | Readable = ""): Promise<string> {
    return (await this.execute(action, args, input, text)).out;
  }

  /** As `run` for an `exec`, but the failure of the command in the pod is an answer. Throws where it was not carried out. */
  exec(action: string, args: readonly string[]): Promise<KubectlResult<string>> {
    return this.execute(action, args, "", text, true);
  }

  /** As `run`, for what is too large for memory, or no text. */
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
    child.stdin.on("error", () => {}); // it has ended before it read all, and says why
    const source = typeof input === "string" ? Readable.from([input]) : input;
    const inputFailure = new Promise<never>((_, reject) =>
      source.on("error", (cause) => reject(new VedetteError(action, { cause }))),
    );
    source.pipe(child.stdin);
    const all = Promise.all([waitForExit(child, action), read(child.stdout), text(child.stderr)]);
    const [code, stdout, stderr] = await Promise.race([all, inputFailure]).finally(() => child.kill());
    if (code === 0 || (mayFailInPod && POD_COMMAND_FAILED_PATTERN.test(stderr)))
      return { code, out: stdout, complaint: stderr.replace(POD_COMMAND_FAILED_PATTERN, "").trim() };
    throw new VedetteError(
      `${action}: kubectl: ${stderr.trim() || `exit code ${code}`}`,
      findRemediation(stderr),
    );
  }

  /**
   * Has a command talk to whoever talks to us, and returns its exit code; null when the machine on which it was to run does not answer.
   *
   * @param note told what it says beside its answer
   * @param out told each line of its answer, which otherwise goes where ours does
   */
  async runAttached(
    action: string,
    args: readonly string[],
    onStderr: (text: string) => void,
    onStdout?: (line: string) => void,
  ): Promise<number | null> {
    const child = this.spawn(args, ["inherit", onStdout === undefined ? "inherit" : "pipe", "pipe"]);
    if (child.stdout !== null && onStdout !== undefined)
      createInterface({ input: child.stdout }).on("line", onStdout);
    const lines = createInterface({ input: child.stderr ?? Readable.from([]) });
    let isHostUnreachable = false;
    lines.on("line", (line) => {
      if (POD_COMMAND_FAILED_PATTERN.test(line)) return;
      if (HOST_UNREACHABLE_PATTERN.test(line)) {
        isHostUnreachable = true;
        return;
      }
      onStderr(line);
      const { next } = findRemediation(/^(?:error|Error from server)/.test(line) ? line : "");
      if (next !== undefined) onStderr(`  ${next}`);
    });
    const code = await waitForExit(child, action);
    return isHostUnreachable ? null : code;
  }

  /**
   * Has a command work until `signal` aborts, or it ends by itself. What it reads ends with us, however we end.
   *
   * @param line told each line that it answers; `note` each that it says beside
   * @throws VedetteError with its last words when it ends by itself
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

/** One thing that is done to a cluster from outside, however many commands it takes: all of their errors say so. */
export class KubectlOperation {
  constructor(
    readonly topology: Topology,
    readonly action: string,
  ) {}

  run(args: readonly string[], input?: string): Promise<string> {
    return new Kubectl(this.topology.kubernetes).run(this.action, args, input);
  }

  /** Has Kubernetes have these objects, whoever has changed them. */
  async apply(objects: readonly KubernetesObject[]): Promise<void> {
    await this.run(KUBECTL_APPLY_ARGS, formatManifest(objects));
  }

  /** Null where there is none of that name. */
  async find(kind: string, name: string): Promise<unknown> {
    const output = await this.run(["get", kind, name, "--ignore-not-found", "-o", "json"]);
    return output === "" ? null : JSON.parse(output);
  }

  /** The cluster's objects of some kinds, as `nameOf` has them. */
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
      const next = "install kubectl (kubernetes.io/docs/tasks/tools), and have it reach your Kubernetes";
      reject(
        new VedetteError(
          `${action}: ${missing ? "there is no kubectl here" : "kubectl"}`,
          missing ? { next } : { cause },
        ),
      );
    });
    child.once("close", (code) => resolve(code ?? 1));
  });
}

/** Kubernetes' errors for a pod's lost machine: the second since kubectl speaks WebSocket (1.30). */
const HOST_UNREACHABLE_PATTERN = /error dialing backend|Internal error occurred: error sending request/i;

/** The advice for a lost machine. */
export const HOST_UNREACHABLE_HINT =
  "clients and Sentinels go on without it. See which: kubectl get nodes, kubectl get pods -o wide";

function findRemediation(stderr: string): { next?: string } {
  if (HOST_UNREACHABLE_PATTERN.test(stderr))
    return { next: `the machine with Vedette's own pod does not answer; ${HOST_UNREACHABLE_HINT}` };
  if (
    /connection to the server|dial tcp|no such host|context .* does not exist|current-context/i.test(stderr)
  )
    return {
      next: "see which Kubernetes it is: kubectl config get-contexts; another one is kubernetes.context in vedette.yaml",
    };
  if (/forbidden/i.test(stderr))
    return { next: "ask whoever runs that Kubernetes for the right, or work in a namespace of yours" };
  if (/container not found|pods? ".*" not found|unable to upgrade connection/i.test(stderr))
    return { next: "its pod is starting, or the cluster was never brought up: kubectl get pods, vedette up" };
  return {};
}

/** As kubectl takes it: `service/cache-master`. */
export function formatObjectRef({ kind, metadata }: KubernetesObject): string {
  return `${kind.toLowerCase()}/${metadata.name}`;
}

/**
 * A line for each object that is new or another one afterwards. An apply on the server's side says "applied" of all of them, and
 * `kubectl diff` needs a program that not every machine has.
 *
 * @param now what `kubectl get -o json` has said of the objects; `then` the same of a dry run of their apply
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

/** kubectl says nothing of none, and prints a single one without a list. */
function parseObjects(output: string): KubernetesObject[] {
  if (output.trim() === "") return [];
  const parsed = JSON.parse(output) as KubernetesObject & { items?: KubernetesObject[] };
  return parsed.items ?? [parsed];
}

/** Without what Kubernetes keeps of an object by itself. */
function getDesiredFields(object: KubernetesObject): object {
  const { labels, annotations } = object.metadata;
  return { ...object, metadata: { labels, annotations }, status: null };
}
