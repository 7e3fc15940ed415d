import * as z from "zod";
import { networkName } from "../../topology/docker.ts";
import { isBridged, type ClusterNode, type Topology } from "../../topology/model.ts";
import { addressOf, overlap } from "../../topology/subnet.ts";
import { unlessMissing, remove, type Engine } from "./engine.ts";
import { VedetteError } from "../../errors.ts";
import type { Container } from "./containers.ts";

const Network = z.object({
  Id: z.string(),
  Name: z.string(),
  IPAM: z.object({ Config: z.array(z.object({ Subnet: z.string().optional() })).nullish() }),
  Containers: z.record(z.string(), z.object({ Name: z.string() })).nullish(),
});

const Networks = z.array(Network);

/** Other networks of the engine that have addresses of the subnet that the cluster is to have, as sentences. */
export async function takenSubnets(engine: Engine, topology: Topology): Promise<string[]> {
  if (!isBridged(topology)) return [];
  const { subnet } = topology.docker;
  const answer = await engine.json("GET", "/networks", { doing: "listing Docker's networks" });
  return Networks.parse(answer).flatMap(({ Name, IPAM }) => {
    if (Name === networkName(topology.name)) return [];
    const overlapping = (IPAM.Config ?? []).find(
      ({ Subnet }) => Subnet !== undefined && overlap(Subnet, subnet),
    );
    return overlapping === undefined
      ? []
      : [
          `the subnet ${subnet} overlaps with ${overlapping.Subnet} of Docker's network ${Name}: set docker.subnet to another`,
        ];
  });
}

/** A network as the engine tells of it, or null when there is none of that name. */
export async function inspectNetwork(
  engine: Pick<Engine, "json">,
  name: string,
): Promise<{ id: string; subnets: string[]; containers: string[] } | null> {
  const asked = engine.json("GET", `/networks/${name}`, { doing: `looking for network ${name}` });
  const network = await unlessMissing(asked.then((answer) => Network.parse(answer)));
  if (network === null) return null;
  return {
    id: network.Id,
    subnets: (network.IPAM.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []),
    containers: Object.values(network.Containers ?? {}).map((each) => each.Name),
  };
}

/** Takes a container out of the nodes' network, as if its host were unplugged. */
export async function disconnect(engine: Engine, topology: Topology, container: string): Promise<void> {
  await engine.json("POST", `/networks/${networkName(topology.name)}/disconnect`, {
    doing: `taking ${container} out of the network`,
    body: { Container: container },
  });
}

/** Puts it back at its own address. */
export async function reconnect(
  engine: Engine,
  topology: Topology,
  node: ClusterNode,
  container: string,
): Promise<void> {
  const index = topology[node.kind].nodes.findIndex(({ id }) => id === node.id);
  const address = addressOf(topology.docker.subnet, node.kind, index);
  await engine.json("POST", `/networks/${networkName(topology.name)}/connect`, {
    doing: `putting ${container} back into the network`,
    body: {
      Container: container,
      EndpointConfig: { IPAMConfig: { IPv4Address: address }, Aliases: [node.id] },
    },
  });
}

/** Containers of others in a network that has to be made anew, since the topology has another subnet by now: as sentences. */
export async function guestsInTheWay(
  engine: Pick<Engine, "json">,
  topology: Topology,
  own: readonly Container[],
): Promise<string[]> {
  if (!isBridged(topology)) return [];
  const name = networkName(topology.name);
  const network = await inspectNetwork(engine, name);
  if (network === null || network.subnets.includes(topology.docker.subnet)) return [];
  const guests = network.containers.filter((each) => own.every((container) => container.name !== each));
  return guests.map(
    (guest) =>
      `${guest} is in the network ${name}, which has to be made anew for ${topology.docker.subnet}: type docker network disconnect ${name} ${guest}, and connect it again afterwards`,
  );
}

/**
 * Takes away what keeps a stopped cluster from starting in its network: a network with other addresses than the topology's,
 * and containers of one that is no more (`docker network prune` deletes those of stopped clusters). The engine starts no
 * container without the very network that it was made for. All data is in volumes, which stay.
 */
export async function clearNetwork(
  engine: Pick<Engine, "json">,
  topology: Topology,
  containers: readonly Container[],
): Promise<void> {
  if (!isBridged(topology)) return;
  const name = networkName(topology.name);
  const network = await inspectNetwork(engine, name);
  const fits = network?.subnets.includes(topology.docker.subnet) === true;
  const current = fits ? network.id : null;
  const lost = containers.filter(
    ({ pid, networks }) => pid === null && (current === null || (networks[name] || current) !== current),
  );
  for (const container of lost) await remove(engine, "container", container.name);
  if (network === null || fits) return;
  if (network.containers.length > 0)
    throw new VedetteError(
      `making the network ${name} anew for ${topology.docker.subnet}: ${network.containers.join(", ")} run in it`,
      { next: "vedette restart --all-at-once" },
    );
  await remove(engine, "network", name);
}
