import * as z from "zod";
import { DOCKER_LABELS } from "../../render/compose/compose-node-service.ts";
import { nullIfNotFound, type DockerEngine } from "./docker-engine.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { getCrashLoopStatus, type RestartState } from "../control-plane/supervisor/supervisor-records.ts";
import { parseWaitFile } from "../shared/logs/script-events.ts";

/** A container's state as reported by the Docker engine. */
export type DockerContainer = ReturnType<typeof parseContainer>;

const containerListSchema = z.array(
  z.object({ Id: z.string(), Labels: z.record(z.string(), z.string()).nullish() }),
);

const containerInspectSchema = z.object({
  Id: z.string(),
  Name: z.string(),
  Image: z.string().optional(),
  State: z.object({
    Status: z.enum(["created", "running", "paused", "restarting", "removing", "exited", "dead"]),
    Pid: z.number(),
    StartedAt: z.string(),
    ExitCode: z.number(),
    OOMKilled: z.boolean(),
  }),
  Config: z.object({
    Image: z.string(),
    Labels: z.record(z.string(), z.string()).nullish(),
  }),
  NetworkSettings: z
    .object({
      Networks: z.record(z.string(), z.object({ NetworkID: z.string() })).nullish(),
    })
    .nullish(),
});

/** Returns the IDs of a cluster's containers, including stopped ones. */
export async function listContainerIds(
  engine: Pick<DockerEngine, "json">,
  cluster: string,
): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${DOCKER_LABELS.cluster}=${cluster}`] });
  const action = `listing the containers of ${cluster}`;
  const response = await engine.json("GET", "/containers/json", { action, query: { all: true, filters } });
  return containerListSchema.parse(response).map(({ Id }) => Id);
}

/** Inspects a container by ID or name. Returns null if it does not exist. */
export async function inspectContainer(
  engine: Pick<DockerEngine, "json">,
  container: string,
): Promise<DockerContainer | null> {
  const action = `inspecting container ${container}`;
  return nullIfNotFound(engine.json("GET", `/containers/${container}/json`, { action }).then(parseContainer));
}

/** Parses the Docker engine's response to a container inspect request. */
export function parseContainer(response: unknown) {
  const { Id, Name, Image, State, Config, NetworkSettings } = containerInspectSchema.parse(response);
  const labels = Config.Labels ?? {};
  const isAlive = State.Status === "running" || State.Status === "paused";
  return {
    id: Id,
    name: Name.replace(/^\//, ""),
    node: labels[DOCKER_LABELS.node] ?? "",
    state: State.Status,
    /** The PID of the container's main process on the engine's host. Null if it is not running. */
    pid: isAlive && State.Pid > 0 ? State.Pid : null,
    /** The start time (Unix ms), or null if the container is not running. */
    startedAt: isAlive ? parseDockerTime(State.StartedAt) : null,
    exitCode: isAlive || State.Status === "created" ? null : State.ExitCode,
    oomKilled: State.OOMKilled,
    /** The directory of the Compose project that created the container. Null if Compose did not create it. */
    projectDir: labels["com.docker.compose.project.working_dir"] ?? null,
    /**
     * The ID of the state directory whose `vedette up` created the container. Null if it was created another
     * way.
     */
    owner: labels[DOCKER_LABELS.owner] ?? null,
    /**
     * The ID of each network, by name, that the container is in or was in when it last ran. The ID is ""
     * before its first start.
     */
    networks: Object.fromEntries(
      Object.entries(NetworkSettings?.Networks ?? {}).map(([name, { NetworkID }]) => [name, NetworkID]),
    ),
    image: Config.Image,
    /** The ID that the image name resolved to when the container was created. */
    imageId: Image ?? null,
  };
}

/** Parses a Docker timestamp to Unix ms. Returns null for the year 1, which Docker uses for "never". */
function parseDockerTime(text: string): number | null {
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms < 0 ? null : ms;
}

/**
 * Derives a node's process status from its container, without querying Redis.
 *
 * @param waitReason what the start script last reported waiting for; the value may remain long after the
 *   script has exited
 * @param exitReason why the node's last process exited, if that was observed
 */
export function getContainerProcessStatus(
  node: NodeId,
  container: DockerContainer | null,
  waitReason: string | null,
  exitReason: string | null,
  { wanted, supervision }: { wanted: Record<NodeId, boolean>; supervision: RestartState },
): NodeProcess {
  const pid = container?.pid ?? null;
  const nodeRestartState = supervision[node];
  return {
    node,
    state: pid === null ? "stopped" : waitReason === null ? "running" : "waiting",
    pid,
    startedAt: container?.startedAt ?? null,
    reason: pid === null ? (nodeRestartState?.reason ?? describeStopReason(container, exitReason)) : null,
    ...(pid !== null && waitReason !== null && parseWaitFile(waitReason)),
    shouldRun: wanted[node] === true,
    ...getCrashLoopStatus(nodeRestartState, pid),
    // A running container owns its address: the engine has published the port, so no other process can listen
    // on it.
    ...(pid === null && { serverPid: null }),
  };
}

function describeStopReason(container: DockerContainer | null, exitReason: string | null): string | null {
  if (container === null) return "the container does not exist";
  if (container.oomKilled) return "killed by the kernel: out of memory";
  const reason = exitReason ?? (container.exitCode === null ? null : describeExitCode(container.exitCode));
  if (container.state === "restarting")
    return `Docker keeps restarting the container: ${reason ?? "it exits immediately"}`;
  return container.state === "created" ? null : reason;
}

const SIGNAL_NAMES: Record<number, string> = { 6: "SIGABRT", 9: "SIGKILL", 11: "SIGSEGV", 15: "SIGTERM" };

/** Describes a container's exit code. As in a shell, codes above 128 stand for a signal. */
export function describeExitCode(exitCode: number): string {
  const signal = exitCode - 128;
  if (exitCode <= 128 || exitCode > 192) return `exit code ${exitCode}`;
  return `killed by ${SIGNAL_NAMES[signal] ?? `signal ${signal}`}`;
}
