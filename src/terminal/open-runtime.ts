import { withRecordedDefaultImage } from "../cluster/versions/default-image-policy.ts";
import type { SupervisableRuntime } from "../runtimes/runtime.ts";
import { createDockerRuntime } from "../runtimes/docker/docker-runtime.ts";
import { createKubernetesRuntime } from "../runtimes/kubernetes/kubernetes-runtime.ts";
import { createLocalRuntime } from "../runtimes/local/local-runtime.ts";
import { createHostsRuntime } from "../runtimes/hosts/hosts-runtime.ts";
import { UsageError } from "../base/errors.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, setting, vedette } from "../base/remedy.ts";
import type { Secrets } from "../runtimes/interface/credentials.ts";
import { readNonEmptyText } from "../state/state-files.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { assertStateFormatSupported, readStateDirMarker } from "../state/state-marker.ts";
import { assertStateDirNotHijackable } from "../runtimes/control-plane/reserved-path.ts";
import { POD_NAMESPACE_ENV, loadTopology } from "../config/load-topology.ts";
import {
  isOnWorkstation,
  type ResolvedTopology,
  type RuntimeKind,
  type Topology,
} from "../config/topology.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { RUNTIME_KINDS } from "../config/settings/cluster-settings.ts";

/**
 * Creates the runtime for a topology, including access to its state directory.
 * @param excludedHosts the names of hosts that operations may ignore (`--exclude-host`)
 */
export function openRuntime(
  topology: Topology,
  secrets: Secrets,
  report: (line: string) => void,
  excludedHosts: readonly string[] = [],
): SupervisableRuntime {
  switch (topology.runtime) {
    case "docker":
      return createDockerRuntime(topology, secrets, report);
    case "kubernetes":
      return createKubernetesRuntime(topology, secrets, process.env[POD_NAMESPACE_ENV] ?? "");
    case "local":
      return createLocalRuntime(topology, secrets);
    case "hosts":
      return createHostsRuntime(topology, secrets, excludedHosts);
  }
}

/**
 * Loads the topology with the effective runtime: the one that the cluster was started with, otherwise the
 * requested one, otherwise the one in the configuration file.
 *
 * @throws UsageError if the requested runtime differs from the one that the cluster was started with. Vedette
 *   would not find the existing nodes and would start a second cluster.
 * @throws UsageError if the state directory has the format of another Vedette version
 */
export function loadTopologyWithRuntime(
  file: string | null,
  requestedName: string | undefined,
  warn: (line: string) => void,
): ResolvedTopology {
  const requested = requestedName === undefined ? undefined : parseRuntimeKind(requestedName);
  const resolved = loadTopology(file, process.cwd(), requested);
  const { topology } = resolved;
  if (isOnWorkstation(topology)) return resolved;
  const paths = getStatePaths(topology);
  assertStateFormatSupported(topology, paths);
  const startedWith = readStateDirMarker(paths)?.runtime;
  // If commands run in the cluster, the state directory is there and not on this host.
  if (!RUNTIME_TRAITS[topology.runtime].runsCommandsInCluster || startedWith !== undefined)
    assertStateDirNotHijackable(topology);
  if (startedWith === undefined || startedWith === topology.runtime) return keepRecordedImage(resolved);
  if (requested !== undefined) throw createRuntimeMismatchError(topology, startedWith);
  if (resolved.origins.get("runtime")?.from === "file")
    warn(
      `vedette.yaml specifies runtime ${topology.runtime}, but the cluster was started with ${startedWith}; using ${startedWith} until you run ${formatAdvice(vedette`clean`)}`,
    );
  return keepRecordedImage(loadTopology(file, process.cwd(), parseRuntimeKind(startedWith)));
}

/**
 * Applies the server image that the state directory records; see `withRecordedDefaultImage`.
 * @throws if it records one, and another user could have written it
 */
export function keepRecordedImage(resolved: ResolvedTopology): ResolvedTopology {
  const { topology } = resolved;
  if (RUNTIME_TRAITS[topology.runtime].spansHosts) return resolved;
  const image = readNonEmptyText(getStatePaths(topology).serverImage);
  if (image === null) return resolved;
  assertStateDirNotHijackable(topology);
  return { ...resolved, topology: withRecordedDefaultImage(topology, image) };
}

/**
 * Parses a runtime name.
 * @throws UsageError if the name is unknown
 */
export function parseRuntimeKind(text: string): RuntimeKind {
  const runtime = RUNTIME_KINDS.find((kind) => kind === text);
  if (runtime !== undefined) return runtime;
  throw new UsageError(
    `selecting runtime ${text}: unknown runtime; valid values are ${RUNTIME_KINDS.join(", ")}`,
  );
}

function createRuntimeMismatchError(topology: Topology, startedWith: string): UsageError {
  return new UsageError(
    `selecting runtime ${topology.runtime}: cluster ${topology.name} was started with runtime ${startedWith}, which has its data`,
    {
      next: advise`omit --runtime; to change the runtime, run ${vedette`backup`} and ${vedette`clean`} and start the cluster again, or give the new cluster a different ${setting("name")}`,
    },
  );
}
