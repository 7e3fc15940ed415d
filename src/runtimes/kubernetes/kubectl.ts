import { spawn, type StdioOptions } from "node:child_process";
import { createInterface } from "node:readline";
import { Readable, type Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { isDeepStrictEqual } from "node:util";
import { errorCode, VedetteError } from "../../errors.ts";
import {
  manifest,
  selector,
  type KubernetesObject,
  type Component,
} from "../../render/kubernetes/objects.ts";
import type { KubernetesSettings } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";

export const APPLY = [
  "apply",
  "--server-side",
  "--force-conflicts",
  "--field-manager=vedette",
  "-f",
  "-",
] as const;

/** The line that kubectl adds for a command in a pod that ends with another code than 0. */
const FAILED_IN_POD = /^command terminated with exit code \d+$/m;

export interface Ended<Out> {
  code: number;
  out: Out;
  complaint: string;
}

/**
 * kubectl, with which people reach their Kubernetes: whatever way in they have, plugins for clouds included, is ours as well.
 */
export class Kubectl {
  /** In front of every command. */
  readonly where: readonly string[];

  constructor({ context, namespace }: Pick<KubernetesSettings, "context" | "namespace">) {
    this.where = [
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
  async run(doing: string, args: readonly string[], input: string | Readable = ""): Promise<string> {
    return (await this.answer(doing, args, input, text)).out;
  }

  /** As `run` for an `exec`, but the failure of the command in the pod is an answer. Throws where it was not carried out. */
  exec(doing: string, args: readonly string[]): Promise<Ended<string>> {
    return this.answer(doing, args, "", text, true);
  }

  /** As `run`, for what is too large for memory, or no text. */
  async into(doing: string, args: readonly string[], output: Writable): Promise<void> {
    await this.answer(doing, args, "", (out) => pipeline(out, output));
  }

  private async answer<T>(
    doing: string,
    args: readonly string[],
    input: string | Readable,
    read: (out: Readable) => Promise<T>,
    mayFailInPod = false,
  ): Promise<Ended<T>> {
    const child = spawn("kubectl", [...this.where, ...args]);
    child.stdin.on("error", () => {}); // it has ended before it read all, and says why
    const source = typeof input === "string" ? Readable.from([input]) : input;
    const unread = new Promise<never>((_, reject) =>
      source.on("error", (cause) => reject(new VedetteError(doing, { cause }))),
    );
    source.pipe(child.stdin);
    const all = Promise.all([endOf(child, doing), read(child.stdout), text(child.stderr)]);
    const [code, out, complaint] = await Promise.race([all, unread]).finally(() => child.kill());
    if (code === 0 || (mayFailInPod && FAILED_IN_POD.test(complaint)))
      return { code, out, complaint: complaint.replace(FAILED_IN_POD, "").trim() };
    throw new VedetteError(
      `${doing}: kubectl: ${complaint.trim() || `exit code ${code}`}`,
      remedyFor(complaint),
    );
  }

  /**
   * Has a command talk to whoever talks to us, and returns its exit code; null when the machine on which it was to run does not answer.
   *
   * @param note told what it says beside its answer
   * @param out told each line of its answer, which otherwise goes where ours does
   */
  async handOver(
    doing: string,
    args: readonly string[],
    note: (text: string) => void,
    out?: (line: string) => void,
  ): Promise<number | null> {
    const child = this.spawn(args, ["inherit", out === undefined ? "inherit" : "pipe", "pipe"]);
    if (child.stdout !== null && out !== undefined) createInterface({ input: child.stdout }).on("line", out);
    const lines = createInterface({ input: child.stderr ?? Readable.from([]) });
    let isLost = false;
    lines.on("line", (line) => {
      if (FAILED_IN_POD.test(line)) return;
      if (LOST.test(line)) {
        isLost = true;
        return;
      }
      note(line);
      const { next } = remedyFor(/^(?:error|Error from server)/.test(line) ? line : "");
      if (next !== undefined) note(`  ${next}`);
    });
    const code = await endOf(child, doing);
    return isLost ? null : code;
  }

  /**
   * Has a command work until `signal` aborts, or it ends by itself. What it reads ends with us, however we end.
   *
   * @param line told each line that it answers; `note` each that it says beside
   * @throws VedetteError with its last words when it ends by itself
   */
  async keep(
    doing: string,
    args: readonly string[],
    signal: AbortSignal,
    { line = () => {}, note = () => {} }: { line?: (text: string) => void; note?: (text: string) => void },
  ): Promise<void> {
    const child = this.spawn(args, "pipe");
    const ended = endOf(child, doing);
    const end = () => void child.kill();
    signal.addEventListener("abort", end, { once: true });
    let last = "";
    createInterface({ input: child.stdout ?? Readable.from([]) }).on("line", line);
    createInterface({ input: child.stderr ?? Readable.from([]) }).on("line", (said) => note((last = said)));
    try {
      const code = await ended;
      if (!signal.aborted)
        throw new VedetteError(`${doing}: kubectl: ${last || `exit code ${code}`}`, remedyFor(last));
    } finally {
      signal.removeEventListener("abort", end);
    }
  }

  private spawn(args: readonly string[], stdio: StdioOptions) {
    return spawn("kubectl", [...this.where, ...args], { stdio });
  }
}

/** One thing that is done to a cluster from outside, however many commands it takes: all of their errors say so. */
export class Errand {
  constructor(
    readonly topology: Topology,
    readonly doing: string,
  ) {}

  run(args: readonly string[], input?: string): Promise<string> {
    return new Kubectl(this.topology.kubernetes).run(this.doing, args, input);
  }

  /** Has Kubernetes have these objects, whoever has changed them. */
  async apply(objects: readonly KubernetesObject[]): Promise<void> {
    await this.run(APPLY, manifest(objects));
  }

  /** Null where there is none of that name. */
  async find(kind: string, name: string): Promise<unknown> {
    const said = await this.run(["get", kind, name, "--ignore-not-found", "-o", "json"]);
    return said === "" ? null : JSON.parse(said);
  }

  /** The cluster's objects of some kinds, as `nameOf` has them. */
  async names(kinds: string, component?: Component): Promise<string[]> {
    const said = await this.run(["get", kinds, "-o", "name", "-l", selector(this.topology, component)]);
    return said.split("\n").filter((name) => name !== "");
  }
}

function endOf(child: ReturnType<typeof spawn>, doing: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", (cause) => {
      const missing = errorCode(cause) === "ENOENT";
      const next = "install kubectl (kubernetes.io/docs/tasks/tools), and have it reach your Kubernetes";
      reject(
        new VedetteError(
          `${doing}: ${missing ? "there is no kubectl here" : "kubectl"}`,
          missing ? { next } : { cause },
        ),
      );
    });
    child.once("close", (code) => resolve(code ?? 1));
  });
}

/** Kubernetes' errors for a pod's lost machine: the second since kubectl speaks WebSocket (1.30). */
const LOST = /error dialing backend|Internal error occurred: error sending request/i;

/** The advice for a lost machine. */
export const LOST_MACHINE =
  "clients and Sentinels go on without it. See which: kubectl get nodes, kubectl get pods -o wide";

function remedyFor(complaint: string): { next?: string } {
  if (LOST.test(complaint))
    return { next: `the machine with Vedette's own pod does not answer; ${LOST_MACHINE}` };
  if (
    /connection to the server|dial tcp|no such host|context .* does not exist|current-context/i.test(
      complaint,
    )
  )
    return {
      next: "see which Kubernetes it is: kubectl config get-contexts; another one is kubernetes.context in vedette.yaml",
    };
  if (/forbidden/i.test(complaint))
    return { next: "ask whoever runs that Kubernetes for the right, or work in a namespace of yours" };
  if (/container not found|pods? ".*" not found|unable to upgrade connection/i.test(complaint))
    return { next: "its pod is starting, or the cluster was never brought up: kubectl get pods, vedette up" };
  return {};
}

/** As kubectl takes it: `service/cache-master`. */
export function nameOf({ kind, metadata }: KubernetesObject): string {
  return `${kind.toLowerCase()}/${metadata.name}`;
}

/**
 * A line for each object that is new or another one afterwards. An apply on the server's side says "applied" of all of them, and
 * `kubectl diff` needs a program that not every machine has.
 *
 * @param now what `kubectl get -o json` has said of the objects; `then` the same of a dry run of their apply
 */
export function changesBetween(now: string, then: string): string[] {
  const there = new Map(objectsIn(now).map((each) => [nameOf(each), wishOf(each)]));
  return objectsIn(then).flatMap((each) => {
    const before = there.get(nameOf(each));
    if (isDeepStrictEqual(before, wishOf(each))) return [];
    return [`${nameOf(each)} ${before === undefined ? "created" : "changed"}`];
  });
}

/** kubectl says nothing of none, and prints a single one without a list. */
function objectsIn(said: string): KubernetesObject[] {
  if (said.trim() === "") return [];
  const told = JSON.parse(said) as KubernetesObject & { items?: KubernetesObject[] };
  return told.items ?? [told];
}

/** Without what Kubernetes keeps of an object by itself. */
function wishOf(object: KubernetesObject): object {
  const { labels, annotations } = object.metadata;
  return { ...object, metadata: { labels, annotations }, status: null };
}
