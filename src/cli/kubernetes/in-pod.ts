import { UsageError, VedetteError } from "../../errors.ts";
import { GUIDE } from "../../render/kubernetes/steward.ts";
import { Kubectl, LOST_MACHINE } from "../../runtimes/kubernetes/kubectl.ts";
import { inPodOf } from "../../runtimes/kubernetes/steward-pod.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";

/** A cluster on Kubernetes, and a command for it that was typed somewhere else. */
export interface FromOutside extends Invocation {
  topology: Topology;
}

/** The refusal of an option that would otherwise be passed over in silence. */
export function notThere(typed: string, next: string): UsageError {
  return new UsageError(`there is no \`vedette ${typed}\` on Kubernetes; nothing was touched`, { next });
}

/**
 * Has a command talk to whoever talks to us, and returns its exit code.
 *
 * @param reworded for what it says, which then has to be lines of text; not on a terminal, where it asks and draws
 */
export async function inPod(
  { io, topology }: FromOutside,
  typed: readonly string[],
  through: readonly string[] = [],
  reworded?: (line: string) => string,
): Promise<number> {
  const terminal = io.terminal && io.interactive ? ["--tty"] : [];
  const carriedOut = (pod?: { name: string; container: string }) => {
    const args = inPodOf(topology, terminal, typed, through, pod);
    const note = (line: string) => io.note(reworded?.(line) ?? line);
    const out = reworded && terminal.length === 0 ? (line: string) => io.out(reworded(line)) : undefined;
    return new Kubectl(topology.kubernetes).handOver("asking Vedette's pod", args, note, out);
  };
  const code = await carriedOut();
  if (code !== null) return code;
  const lost = "the machine with the steward does not answer";
  const lasts = typed.some((word) => /^(?:-[Fw]$|--(?:wait|watch|follow)\b)/.test(word)); // until the steward is back, and it would not see that
  if (lasts || !LOOKS.has(typed[0] ?? "")) throw new VedetteError(lost, { next: LOST_MACHINE });
  io.note(`${lost}; seen from another one:`);
  const guide = { name: `deployment/${objectName(topology.name, GUIDE)}`, container: GUIDE };
  return (await carriedOut(guide)) ?? 1;
}

/** Commands that need nothing of what the steward keeps. */
const LOOKS = new Set([
  "status",
  "health",
  "sentinel-status",
  "info",
  "ps",
  "logs",
  "addresses",
  "connect-info",
]);
