import type { PlaceFacts } from "../runtime.ts";
import { listContainers } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { fieldsOf } from "../file-reads.ts";

const OF_THE_ENGINE = [
  "ServerVersion",
  "OperatingSystem",
  "OSType",
  "Architecture",
  "KernelVersion",
  "NCPU",
  "MemTotal",
  "Driver",
  "CgroupDriver",
  "CgroupVersion",
  "SecurityOptions",
  "LoggingDriver",
  "LiveRestoreEnabled",
  "Containers",
  "ContainersRunning",
  "Warnings",
];

/** Not their environment, labels and commands: they may hold what is nobody's business. */
const OF_A_CONTAINER = ["Name", "Image", "Created", "State", "RestartCount", "Driver"];
const OF_ITS_HOST = [
  "Memory",
  "MemorySwap",
  "NanoCpus",
  "RestartPolicy",
  "NetworkMode",
  "PortBindings",
  "Ulimits",
  "Sysctls",
  "ReadonlyRootfs",
  "LogConfig",
];
const OF_ITS_MOUNTS = ["Type", "Name", "Source", "Destination", "RW"];
const OF_ITS_NETWORK = ["IPAddress", "Aliases", "MacAddress"];
const OF_ITS_CONFIG = ["Image", "User", "Healthcheck", "StopTimeout"];

/** The engine's own facts and those of a cluster's containers, the volumes' names included. */
export async function placeFacts(engine: Pick<Engine, "json">, cluster: string): Promise<PlaceFacts> {
  const doing = "asking Docker what the cluster runs with";
  const [version, info, ids] = await Promise.all([
    engine.json("GET", "/version", { doing }),
    engine.json("GET", "/info", { doing }),
    listContainers(engine, cluster),
  ]);
  const containers = await Promise.all(
    ids.map(async (id) => containerFacts(await engine.json("GET", `/containers/${id}/json`, { doing }))),
  );
  return {
    programs: [],
    docker: {
      engine: { ...pick(version, ["Version", "ApiVersion", "GitCommit"]), ...pick(info, OF_THE_ENGINE) },
      containers,
    },
  };
}

/** The useful part of `docker inspect`. */
export function containerFacts(answer: unknown): Record<string, unknown> {
  const { HostConfig, Config, Mounts, NetworkSettings } = fieldsOf(answer);
  const networks = Object.entries(fieldsOf(fieldsOf(NetworkSettings)["Networks"]));
  return {
    ...pick(answer, OF_A_CONTAINER),
    HostConfig: pick(HostConfig, OF_ITS_HOST),
    Config: pick(Config, OF_ITS_CONFIG),
    Mounts: Array.isArray(Mounts) ? Mounts.map((mount: unknown) => pick(mount, OF_ITS_MOUNTS)) : [],
    Networks: Object.fromEntries(networks.map(([name, network]) => [name, pick(network, OF_ITS_NETWORK)])),
  };
}

function pick(value: unknown, names: readonly string[]): Record<string, unknown> {
  const all = fieldsOf(value);
  return Object.fromEntries(names.flatMap((name) => (name in all ? [[name, all[name]]] : [])));
}
