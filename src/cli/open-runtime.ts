import type { Runtime } from "../runtimes/runtime.ts";
import { DockerRuntime } from "../runtimes/docker/docker-runtime.ts";
import { KubernetesRuntime } from "../runtimes/kubernetes/pods-runtime.ts";
import { LocalRuntime } from "../runtimes/local/local-runtime.ts";
import { UsageError } from "../errors.ts";
import type { Secrets } from "../runtimes/secrets.ts";
import type { ControlPlane } from "../runtimes/state/control-plane.ts";
import type { SupervisorRuntimeInfo } from "../runtimes/state/steward-place.ts";
import { getStatePaths } from "../runtimes/state/paths.ts";
import { readStateMarker } from "../runtimes/state/state-dir.ts";
import { assertStateDirReserved } from "../runtimes/state/reserved-path.ts";
import { POD_NAMESPACE_ENV, loadTopology } from "../topology/load.ts";
import type { ResolvedTopology, RuntimeKind, Topology } from "../topology/model.ts";
import { RUNTIME_KINDS } from "../topology/settings.ts";

export type ManagedRuntime = Runtime & ControlPlane & SupervisorRuntimeInfo;

/** The runtime of a topology, with its hand on the state directory. */
export function openRuntime(
  topology: Topology,
  secrets: Secrets,
  report: (line: string) => void,
): ManagedRuntime {
  switch (topology.runtime) {
    case "docker":
      return new DockerRuntime(topology, secrets, report);
    case "kubernetes":
      return new KubernetesRuntime(topology, secrets, process.env[POD_NAMESPACE_ENV] ?? "");
    case "local":
      return new LocalRuntime(topology, secrets);
  }
}

/**
 * The topology with the runtime that counts: the one that the cluster was started with, else the one asked for, else the
 * file's.
 *
 * @throws UsageError when another one is asked for than the cluster was started with: it would look for its nodes in
 *   the wrong place, and start a second cluster beside them
 */
export function loadTopologyWithRuntime(
  file: string | null,
  requestedName: string | undefined,
  warn: (line: string) => void,
): ResolvedTopology {
  const requested = requestedName === undefined ? undefined : parseRuntimeKind(requestedName);
  const resolved = loadTopology(file, process.cwd(), requested);
  const { topology } = resolved;
  const startedWith = readStateMarker(getStatePaths(topology))?.runtime;
  // A cluster on Kubernetes keeps its state in the supervisor's pod.
  if (topology.runtime !== "kubernetes" || startedWith !== undefined) assertStateDirReserved(topology);
  if (startedWith === undefined || startedWith === topology.runtime) return resolved;
  if (requested !== undefined) throw createRuntimeMismatchError(topology, startedWith);
  if (resolved.origins.get("runtime")?.from === "file")
    warn(
      `vedette.yaml says runtime ${topology.runtime}, and the cluster was started with ${startedWith}, which counts until \`vedette clean\``,
    );
  return loadTopology(file, process.cwd(), parseRuntimeKind(startedWith));
}

export function parseRuntimeKind(text: string): RuntimeKind {
  const runtime = RUNTIME_KINDS.find((kind) => kind === text);
  if (runtime !== undefined) return runtime;
  throw new UsageError(`choosing the runtime ${text}: there are ${RUNTIME_KINDS.join(", ")}`);
}

function createRuntimeMismatchError(topology: Topology, startedWith: string): UsageError {
  return new UsageError(
    `choosing the runtime ${topology.runtime}: cluster ${topology.name} was started with ${startedWith}, and its data is there`,
    {
      next: `leave --runtime out; to move, back it up (\`vedette backup\`), \`vedette clean\`, and start anew, or give the new cluster another \`name\``,
    },
  );
}
