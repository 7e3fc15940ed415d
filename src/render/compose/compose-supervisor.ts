import { basename } from "node:path";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { CONTAINER_STATE_DIR } from "../../config/container-view.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import {
  createHardeningSettings,
  isAuthEnabled,
  DOCKER_LABELS,
  createComposeLogging,
  buildAccessEnv,
  REDIS_PASSWORD_SECRET,
  listTlsMounts,
  type ComposeMapping,
} from "./compose-node-service.ts";

/** The supervisor's image. Build it in a checkout with `docker build -t vedette-supervisor:local .`. */
export const SUPERVISOR_IMAGE = "vedette-supervisor:local";

/** The unprivileged user of the official Node.js images. */
const SUPERVISOR_USER = "1000:1000";

/**
 * Returns the supervisor's Compose service, for users of plain Compose. Start it with
 * `docker compose --profile supervisor up -d`.
 *
 * It has no Docker socket, so it cannot detect process exits. It monitors the cluster, repairs settings,
 * propagates failover decisions and records history.
 */
export function createSupervisorComposeService(topology: Topology, dir: string): ComposeMapping {
  const { name, file } = topology;
  const environment = buildAccessEnv(topology);
  return {
    profiles: ["supervisor"],
    image: SUPERVISOR_IMAGE,
    container_name: getContainerName(name, "redis-supervisor"),
    user: SUPERVISOR_USER,
    init: true,
    restart: "unless-stopped",
    ...createHardeningSettings(),
    ...(usesBridgeNetwork(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    ...(isAuthEnabled(topology) && { secrets: [REDIS_PASSWORD_SECRET.name] }),
    ...(Object.keys(environment).length > 0 && { environment }),
    volumes: [
      `supervisor-state:${CONTAINER_STATE_DIR}`,
      ...(file === null ? [] : [`./${basename(file)}:/cluster/vedette.yaml:ro,z`]),
      ...listTlsMounts(topology, "client", dir),
    ],
    logging: createComposeLogging(topology),
    labels: { [DOCKER_LABELS.cluster]: name },
  };
}
