import * as z from "zod";
import { LABELS } from "../../render/compose-service.ts";
import { unlessMissing, type Engine } from "./engine.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { failingIn, type Supervision } from "../state/supervision.ts";

/** One container of the cluster, as the engine tells of it. */
export type Container = ReturnType<typeof parseContainer>;

const Listed = z.array(z.object({ Id: z.string(), Labels: z.record(z.string(), z.string()).nullish() }));

const Inspected = z.object({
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
export async function listContainers(engine: Pick<Engine, "json">, cluster: string): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${LABELS.cluster}=${cluster}`] });
  const doing = `listing the containers of ${cluster}`;
  const answer = await engine.json("GET", "/containers/json", { doing, query: { all: true, filters } });
  return Listed.parse(answer).map(({ Id }) => Id);
}

/** A container by id or name, or null when there is none. */
export async function inspectContainer(
  engine: Pick<Engine, "json">,
  container: string,
): Promise<Container | null> {
  const doing = `looking at container ${container}`;
  return unlessMissing(engine.json("GET", `/containers/${container}/json`, { doing }).then(parseContainer));
}

export function parseContainer(answer: unknown) {
  const { Id, Name, Image, State, Config, Mounts, NetworkSettings } = Inspected.parse(answer);
  const labels = Config.Labels ?? {};
  const lives = State.Status === "running" || State.Status === "paused";
  return {
    id: Id,
    name: Name.replace(/^\//, ""),
    node: labels[LABELS.node] ?? "",
    state: State.Status,
    /** Of its first process, on the engine's machine; null when none runs. */
    pid: lives && State.Pid > 0 ? State.Pid : null,
    /** Wall clock ms. */
    startedAt: lives ? timeOf(State.StartedAt) : null,
    exitCode: lives || State.Status === "created" ? null : State.ExitCode,
    oomKilled: State.OOMKilled,
    /** Compose's directory of the project that made it; null when it was not Compose. */
    project: labels["com.docker.compose.project.working_dir"] ?? null,
    /** The identity of the state directory whose `vedette up` made it; null when it was not one. */
    owner: labels[LABELS.owner] ?? null,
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
    healthCheck: commandOf(Config.Healthcheck?.Test ?? []),
  };
}

/** Its first word says how the rest is run: `CMD`, `CMD-SHELL`, or `NONE` for not at all. */
function commandOf([how, ...command]: readonly string[]): string[] | null {
  return how === undefined || how === "NONE" ? null : command;
}

/** The engine has the year 1 for never. */
function timeOf(text: string): number | null {
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms < 0 ? null : ms;
}

/**
 * The state of a node's process, as far as it is known without asking Redis.
 *
 * @param waits what its start script says it waits for, also long after it has ended
 * @param ending how its last process ended, if that was seen
 */
export function processOf(
  node: NodeId,
  container: Container | null,
  waits: string | null,
  ending: string | null,
  { wanted, supervision }: { wanted: Record<NodeId, boolean>; supervision: Supervision },
): NodeProcess {
  const pid = container?.pid ?? null;
  const noted = supervision[node];
  return {
    node,
    state: pid === null ? "stopped" : waits === null ? "running" : "waiting",
    pid,
    startedAt: container?.startedAt ?? null,
    reason: pid === null ? (noted?.reason ?? whyStopped(container, ending)) : (waits?.trim() ?? null),
    wanted: wanted[node] === true,
    ...failingIn(noted, pid),
    // While it runs, the address is its own: the engine has published it, and nobody else can have it.
    ...(pid === null && { serves: null }),
  };
}

function whyStopped(container: Container | null, ending: string | null): string | null {
  if (container === null) return "it has no container";
  if (container.oomKilled) return "killed by the kernel: out of memory";
  const how = ending ?? (container.exitCode === null ? null : endingText(container.exitCode));
  if (container.state === "restarting")
    return `Docker restarts it again and again: ${how ?? "it ends at once"}`;
  return container.state === "created" ? null : how;
}

const SIGNALS: Record<number, string> = { 6: "SIGABRT", 9: "SIGKILL", 11: "SIGSEGV", 15: "SIGTERM" };

/** The exit code of a container's process, as a shell would have it. */
export function endingText(exitCode: number): string {
  const signal = exitCode - 128;
  if (exitCode <= 128 || exitCode > 192) return `exit code ${exitCode}`;
  return `ended by ${SIGNALS[signal] ?? `signal ${signal}`}`;
}
