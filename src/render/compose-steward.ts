import { basename } from "node:path";
import { containerName } from "../topology/docker.ts";
import { INSIDE_STATE } from "../topology/container-view.ts";
import { isBridged, type Topology } from "../topology/model.ts";
import {
  confined,
  hasPassword,
  LABELS,
  logging,
  loginFacts,
  SECRET,
  tlsMount,
  type Mapping,
} from "./compose-service.ts";

/** Of our own making: `docker build -t vedette-steward:local .` in a checkout. */
export const STEWARD_IMAGE = "vedette-steward:local";

/** The user that the official images of Node.js have. */
const STEWARD_USER = "1000:1000";

/**
 * A steward for those who use Compose alone, started by `docker compose --profile steward up -d`. It has no socket of the
 * engine, so it cannot see a process end: it watches, repairs settings, spreads decisions and records.
 */
export function stewardService(topology: Topology, dir: string): Mapping {
  const { name, file } = topology;
  const environment = loginFacts(topology);
  return {
    profiles: ["steward"],
    image: STEWARD_IMAGE,
    container_name: containerName(name, "redis-steward"),
    user: STEWARD_USER,
    init: true,
    restart: "unless-stopped",
    ...confined(),
    ...(isBridged(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    ...(hasPassword(topology) && { secrets: [SECRET.name] }),
    ...(Object.keys(environment).length > 0 && { environment }),
    volumes: [
      `steward-state:${INSIDE_STATE}`,
      ...(file === null ? [] : [`./${basename(file)}:/cluster/vedette.yaml:ro,z`]),
      ...tlsMount(topology, "client", dir),
    ],
    logging: logging(topology),
    labels: { [LABELS.cluster]: name },
  };
}
