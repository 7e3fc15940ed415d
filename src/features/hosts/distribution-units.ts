import type { Topology } from "../../config/topology.ts";
import { listHostPorts } from "../../render/systemd/host-layout.ts";

/** A unit that its package enables and starts, and that could then take one of a cluster's ports. */
interface DistributionUnit {
  unit: string;
  /** The ports of the packaged configuration. */
  ports: readonly number[];
  /** The file whose `port` directive sets the port, if there is one. */
  configFile?: string;
}

/** The units of the Debian and Ubuntu packages, and of Grafana's own, that listen on a port that a cluster may use. */
export const DISTRIBUTION_UNITS: readonly DistributionUnit[] = [
  ...["redis", "valkey", "redict"].flatMap((name) => [
    { unit: `${name}-server.service`, ports: [6379], configFile: `/etc/${name}/${name}.conf` },
    { unit: `${name}-sentinel.service`, ports: [26379], configFile: `/etc/${name}/sentinel.conf` },
  ]),
  { unit: "prometheus-redis-exporter.service", ports: [9121] },
  { unit: "prometheus.service", ports: [9090] },
  { unit: "prometheus-alertmanager.service", ports: [9093, 9094] },
  { unit: "grafana-server.service", ports: [3000] },
];

/** Returns the units that would listen on one of the cluster's ports if their packages were installed on a host. */
export function listCompetingUnits(topology: Topology, hostName: string): string[] {
  const used = listHostPorts(topology, hostName).map(({ port }) => port);
  const competing = DISTRIBUTION_UNITS.filter(({ ports }) => ports.some((port) => used.includes(port)));
  return competing.map(({ unit }) => unit);
}
