import * as z from "zod";
import { getDockerNetworkName } from "../../config/settings/docker-settings.ts";
import { usesBridgeNetwork, type ClusterNode, type Topology } from "../../config/topology.ts";
import { getNodeSubnetAddress, hasCidrOverlap } from "../../config/docker-subnet.ts";
import { nullIfNotFound, removeDockerResource, type DockerEngine } from "./docker-engine.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { DockerContainer } from "./container-status.ts";

const networkSchema = z.object({
  Id: z.string(),
  Name: z.string(),
  IPAM: z.object({ Config: z.array(z.object({ Subnet: z.string().optional() })).nullish() }),
  Containers: z.record(z.string(), z.object({ Name: z.string() })).nullish(),
});

const networkListSchema = z.array(networkSchema);

/** Returns one sentence for each other Docker network that overlaps the cluster's subnet. */
export async function findSubnetConflicts(engine: DockerEngine, topology: Topology): Promise<string[]> {
  if (!usesBridgeNetwork(topology)) return [];
  const { subnet } = topology.docker;
  const response = await engine.json("GET", "/networks", { action: "listing Docker networks" });
  return networkListSchema.parse(response).flatMap(({ Name, IPAM }) => {
    if (Name === getDockerNetworkName(topology.name)) return [];
    const overlapping = (IPAM.Config ?? []).find(
      ({ Subnet }) => Subnet !== undefined && hasCidrOverlap(Subnet, subnet),
    );
    return overlapping === undefined
      ? []
      : [
          `subnet ${subnet} overlaps with ${overlapping.Subnet} of Docker network ${Name}: set docker.subnet to an unused subnet`,
        ];
  });
}

/** Inspects a Docker network. Returns null if it does not exist. */
export async function inspectNetwork(
  engine: Pick<DockerEngine, "json">,
  name: string,
): Promise<{ id: string; subnets: string[]; containers: string[] } | null> {
  const pending = engine.json("GET", `/networks/${name}`, { action: `inspecting network ${name}` });
  const network = await nullIfNotFound(pending.then((response) => networkSchema.parse(response)));
  if (network === null) return null;
  return {
    id: network.Id,
    subnets: (network.IPAM.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []),
    containers: Object.values(network.Containers ?? {}).map((each) => each.Name),
  };
}

/** Disconnects a container from the nodes' network, as if its host were unplugged. */
export async function disconnectContainer(
  engine: DockerEngine,
  topology: Topology,
  container: string,
): Promise<void> {
  await engine.json("POST", `/networks/${getDockerNetworkName(topology.name)}/disconnect`, {
    action: `disconnecting ${container} from the network`,
    body: { Container: container },
  });
}

/** Reconnects a node's container to the nodes' network at its fixed address. */
export async function reconnectContainer(
  engine: DockerEngine,
  topology: Topology,
  node: ClusterNode,
  container: string,
): Promise<void> {
  const index = topology[node.kind].nodes.findIndex(({ id }) => id === node.id);
  const address = getNodeSubnetAddress(topology.docker.subnet, node.kind, index);
  await engine.json("POST", `/networks/${getDockerNetworkName(topology.name)}/connect`, {
    action: `reconnecting ${container} to the network`,
    body: {
      Container: container,
      EndpointConfig: { IPAMConfig: { IPv4Address: address }, Aliases: [node.id] },
    },
  });
}

/**
 * Returns one sentence for each foreign container that is attached to the cluster's network, if the network
 * must be recreated because the subnet changed.
 */
export async function findNetworkRecreationBlockers(
  engine: Pick<DockerEngine, "json">,
  topology: Topology,
  managed: readonly DockerContainer[],
): Promise<string[]> {
  if (!usesBridgeNetwork(topology)) return [];
  const name = getDockerNetworkName(topology.name);
  const network = await inspectNetwork(engine, name);
  if (network === null || network.subnets.includes(topology.docker.subnet)) return [];
  const foreignNames = network.containers.filter((each) =>
    managed.every((container) => container.name !== each),
  );
  return foreignNames.map(
    (foreignName) =>
      `${foreignName} is connected to network ${name}, which must be recreated for subnet ${topology.docker.subnet}: run \`docker network disconnect ${name} ${foreignName}\`, and reconnect the container afterward`,
  );
}

/**
 * Removes what prevents a stopped cluster from starting: a network whose subnet differs from the topology,
 * and containers whose network no longer exists (`docker network prune` deletes the networks of stopped
 * clusters). Docker starts a container only with the exact network that it was created for. The data is in
 * volumes, which are kept.
 */
export async function removeStaleNetworkResources(
  engine: Pick<DockerEngine, "json">,
  topology: Topology,
  containers: readonly DockerContainer[],
): Promise<void> {
  if (!usesBridgeNetwork(topology)) return;
  const name = getDockerNetworkName(topology.name);
  const network = await inspectNetwork(engine, name);
  const hasSameSubnet = network?.subnets.includes(topology.docker.subnet) === true;
  const currentNetworkId = hasSameSubnet ? network.id : null;
  const staleContainers = containers.filter(
    ({ pid, networks }) =>
      pid === null &&
      (currentNetworkId === null || (networks[name] || currentNetworkId) !== currentNetworkId),
  );
  for (const container of staleContainers) await removeDockerResource(engine, "container", container.name);
  if (network === null || hasSameSubnet) return;
  if (network.containers.length > 0)
    throw new VedetteError(
      `recreating network ${name} for subnet ${topology.docker.subnet}: the network is still in use by ${network.containers.join(", ")}`,
      { next: advise`run ${vedette`restart --all-at-once`}` },
    );
  await removeDockerResource(engine, "network", name);
}
