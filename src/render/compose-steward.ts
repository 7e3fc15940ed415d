import { basename } from "node:path";
import { getContainerName } from "../topology/docker.ts";
import { CONTAINER_STATE_DIR } from "../topology/container-view.ts";
import { usesBridgeNetwork, type Topology } from "../topology/model.ts";
import {
  createHardeningSettings,
  isAuthEnabled,
  DOCKER_LABELS,
  createComposeLogging,
  buildAccessEnv,
  REDIS_PASSWORD_SECRET,
  listTlsMounts,
  type ComposeMapping,
} from "./compose-service.ts";

/** Of our own making: `docker build -t vedette-steward:local .` in a checkout. */
export const SUPERVISOR_IMAGE = "vedette-steward:local";

/** The user that the official images of Node.js have. */
const SUPERVISOR_USER = "1000:1000";

/**
 * A steward for those who use Compose alone, started by `docker compose --profile steward up -d`. It has no socket of the
 * engine, so it cannot see a process end: it watches, repairs settings, spreads decisions and records.
 */
export function createSupervisorComposeService(topology: Topology, dir: string): ComposeMapping {
  const { name, file } = topology;
  const environment = buildAccessEnv(topology);
  return {
    profiles: ["steward"],
    image: SUPERVISOR_IMAGE,
    container_name: getContainerName(name, "redis-steward"),
    user: SUPERVISOR_USER,
    init: true,
    restart: "unless-stopped",
    ...createHardeningSettings(),
    ...(usesBridgeNetwork(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    ...(isAuthEnabled(topology) && { secrets: [REDIS_PASSWORD_SECRET.name] }),
    ...(Object.keys(environment).length > 0 && { environment }),
    volumes: [
      `steward-state:${CONTAINER_STATE_DIR}`,
      ...(file === null ? [] : [`./${basename(file)}:/cluster/vedette.yaml:ro,z`]),
      ...listTlsMounts(topology, "client", dir),
    ],
    logging: createComposeLogging(topology),
    labels: { [DOCKER_LABELS.cluster]: name },
  };
}
