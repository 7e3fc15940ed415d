import * as z from "zod";
import { DOCKER_LABELS } from "../../render/compose-service.ts";
import { nullIfNotFound, type DockerEngine } from "./engine.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { getCrashLoopStatus, type RestartState } from "../state/supervision.ts";

/** One container of the cluster, as the engine tells of it. */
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
    Healthcheck: z.object({ Test: z.array(z.string()).nullish() }).nullish(),
  }),
  Mounts: z.array(z.object({ Destination: z.string() })),
  NetworkSettings: z
    .object({
      Networks: z.record(z.string(), z.object({ NetworkID: z.string() })).nullish(),
    })
    .nullish(),
});

/** The ids of a cluster's containers, running or not. */
export async function listContainerIds(
  engine: Pick<DockerEngine, "json">,
  cluster: string,
): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${DOCKER_LABELS.cluster}=${cluster}`] });
  const action = `listing the containers of ${cluster}`;
  const response = await engine.json("GET", "/containers/json", { action, query: { all: true, filters } });
  return containerListSchema.parse(response).map(({ Id }) => Id);
}

/** A container by id or name, or null when there is none. */
export async function inspectContainer(
  engine: Pick<DockerEngine, "json">,
  container: string,
): Promise<DockerContainer | null> {
  const action = `looking at container ${container}`;
  return nullIfNotFound(engine.json("GET", `/containers/${container}/json`, { action }).then(parseContainer));
}

export function parseContainer(response: unknown) {
  const { Id, Name, Image, State, Config, Mounts, NetworkSettings } = containerInspectSchema.parse(response);
  const labels = Config.Labels ?? {};
  const isAlive = State.Status === "running" || State.Status === "paused";
  return {
    id: Id,
    name: Name.replace(/^\//, ""),
    node: labels[DOCKER_LABELS.node] ?? "",
    state: State.Status,
    /** Of its first process, on the engine's machine; null when none runs. */
    pid: isAlive && State.Pid > 0 ? State.Pid : null,
    /** Wall clock ms. */
    startedAt: isAlive ? parseDockerTime(State.StartedAt) : null,
    exitCode: isAlive || State.Status === "created" ? null : State.ExitCode,
    oomKilled: State.OOMKilled,
    /** Compose's directory of the project that made it; null when it was not Compose. */
    projectDir: labels["com.docker.compose.project.working_dir"] ?? null,
    /** The identity of the state directory whose `vedette up` made it; null when it was not one. */
    owner: labels[DOCKER_LABELS.owner] ?? null,
    /** The ids of the networks that it is in, or was when it last ran, by name; "" before its first start. */
    networks: Object.fromEntries(
      Object.entries(NetworkSettings?.Networks ?? {}).map(([name, { NetworkID }]) => [name, NetworkID]),
    ),
    /** Paths inside, of what is mounted. */
    mounts: Mounts.map(({ Destination }) => Destination),
    image: Config.Image,
    /** The image that this name meant when the container was made. */
    imageId: Image ?? null,
    /** The command by which the engine finds out whether it is healthy; null when it does not. */
    healthCheck: parseHealthCheck(Config.Healthcheck?.Test ?? []),
  };
}

/** Its first word says how the rest is run: `CMD`, `CMD-SHELL`, or `NONE` for not at all. */
function parseHealthCheck([mode, ...command]: readonly string[]): string[] | null {
  return mode === undefined || mode === "NONE" ? null : command;
}

/** The engine has the year 1 for never. */
function parseDockerTime(text: string): number | null {
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms < 0 ? null : ms;
}

/**
 * The state of a node's process, as far as it is known without asking Redis.
 *
 * @param waits what its start script says it waits for, also long after it has ended
 * @param ending how its last process ended, if that was seen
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
    reason:
      pid === null
        ? (nodeRestartState?.reason ?? describeStopReason(container, exitReason))
        : (waitReason?.trim() ?? null),
    wanted: wanted[node] === true,
    ...getCrashLoopStatus(nodeRestartState, pid),
    // While it runs, the address is its own: the engine has published it, and nobody else can have it.
    ...(pid === null && { serves: null }),
  };
}

function describeStopReason(container: DockerContainer | null, exitReason: string | null): string | null {
  if (container === null) return "it has no container";
  if (container.oomKilled) return "killed by the kernel: out of memory";
  const reason = exitReason ?? (container.exitCode === null ? null : describeExitCode(container.exitCode));
  if (container.state === "restarting")
    return `Docker restarts it again and again: ${reason ?? "it ends at once"}`;
  return container.state === "created" ? null : reason;
}

const SIGNAL_NAMES: Record<number, string> = { 6: "SIGABRT", 9: "SIGKILL", 11: "SIGSEGV", 15: "SIGTERM" };

/** The exit code of a container's process, as a shell would have it. */
export function describeExitCode(exitCode: number): string {
  const signal = exitCode - 128;
  if (exitCode <= 128 || exitCode > 192) return `exit code ${exitCode}`;
  return `ended by ${SIGNAL_NAMES[signal] ?? `signal ${signal}`}`;
}
