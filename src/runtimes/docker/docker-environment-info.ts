import type { BinariesAndContainersInfo } from "../runtime.ts";
import { listContainerIds } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { toPlainObject } from "../../base/file-reads.ts";

const ENGINE_FIELDS = [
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

/** Excludes the environment, labels and command, which may contain secrets. */
const CONTAINER_FIELDS = ["Name", "Image", "Created", "State", "RestartCount", "Driver"];
const HOST_CONFIG_FIELDS = [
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
const MOUNT_FIELDS = ["Type", "Name", "Source", "Destination", "RW"];
const NETWORK_FIELDS = ["IPAddress", "Aliases", "MacAddress"];
const CONFIG_FIELDS = ["Image", "User", "Healthcheck", "StopTimeout"];

/**
 * Collects diagnostic information about the Docker engine and a cluster's containers, including their volume
 * names.
 */
export async function collectDockerInfo(
  engine: Pick<DockerEngine, "json">,
  cluster: string,
): Promise<BinariesAndContainersInfo> {
  const action = "collecting Docker engine and container information";
  const [version, info, ids] = await Promise.all([
    engine.json("GET", "/version", { action }),
    engine.json("GET", "/info", { action }),
    listContainerIds(engine, cluster),
  ]);
  const containers = await Promise.all(
    ids.map(async (id) =>
      extractContainerInfo(await engine.json("GET", `/containers/${id}/json`, { action })),
    ),
  );
  return {
    binaries: [],
    docker: {
      engine: { ...pick(version, ["Version", "ApiVersion", "GitCommit"]), ...pick(info, ENGINE_FIELDS) },
      containers,
    },
  };
}

/** Extracts the fields of a `docker inspect` response that are useful for diagnostics. */
export function extractContainerInfo(response: unknown): Record<string, unknown> {
  const { HostConfig, Config, Mounts, NetworkSettings } = toPlainObject(response);
  const networks = Object.entries(toPlainObject(toPlainObject(NetworkSettings)["Networks"]));
  return {
    ...pick(response, CONTAINER_FIELDS),
    HostConfig: pick(HostConfig, HOST_CONFIG_FIELDS),
    Config: pick(Config, CONFIG_FIELDS),
    Mounts: Array.isArray(Mounts) ? Mounts.map((mount: unknown) => pick(mount, MOUNT_FIELDS)) : [],
    Networks: Object.fromEntries(networks.map(([name, network]) => [name, pick(network, NETWORK_FIELDS)])),
  };
}

function pick(value: unknown, names: readonly string[]): Record<string, unknown> {
  const fields = toPlainObject(value);
  return Object.fromEntries(names.flatMap((name) => (name in fields ? [[name, fields[name]]] : [])));
}
