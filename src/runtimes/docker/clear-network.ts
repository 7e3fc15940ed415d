import { VedetteError } from "../../errors.ts";
import { networkName } from "../../topology/docker.ts";
import { isBridged, type Topology } from "../../topology/model.ts";
import { removeContainer, type Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { inspectNetwork, removeNetwork } from "./network.ts";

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
  for (const container of lost) await removeContainer(engine, container.name);
  if (network === null || fits) return;
  if (network.containers.length > 0)
    throw new VedetteError(
      `making the network ${name} anew for ${topology.docker.subnet}: ${network.containers.join(", ")} run in it`,
      { next: "vedette restart --all-at-once" },
    );
  await removeNetwork(engine, name);
}
