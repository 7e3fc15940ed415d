import { CONTAINER_TLS_DIR } from "../../config/container-view.ts";
import type { Topology } from "../../config/topology.ts";
import type { RuntimeAccessMigrator } from "../runtime.ts";
import { explainProxyBindMigrationBlocker } from "../control-plane/address-changes.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import {
  withPendingMigrationCache,
  startRecoveryProcess,
} from "../control-plane/access-migration-helpers.ts";
import type { ContainerStateCache } from "./container-cache.ts";
import type { ComposeProject } from "./compose-project.ts";

/** The cluster and the Compose project that the containers belong to. */
interface ContainerSetup {
  topology: Topology;
  paths: StatePaths;
  cache: Pick<ContainerStateCache, "getAll">;
  project: Pick<ComposeProject, "write" | "writeSecrets">;
}

/**
 * Creates the access migration support for Docker. A containerized server applies new users, passwords and
 * TLS settings like any other. Its next start reads them from the certificate directory, which is mounted
 * when the container is created.
 */
export function createDockerAccessMigrator(
  setup: ContainerSetup,
  {
    getPendingMigration,
    markApplied,
    finish,
  }: Pick<RuntimeAccessMigrator, "getPendingMigration" | "markApplied" | "finish">,
): RuntimeAccessMigrator {
  const { topology, paths, cache, project } = setup;
  return {
    startRecoveryProcess: (options) => startRecoveryProcess(topology, paths, options),
    findBlocker: async () => {
      const ids = topology.redis.nodes.map(({ id }) => id);
      const running = (await cache.getAll()).filter(({ node, pid }) => pid !== null && ids.includes(node));
      const withoutTlsMount = running.find(({ mounts }) => !mounts.includes(CONTAINER_TLS_DIR));
      return withoutTlsMount === undefined
        ? explainProxyBindMigrationBlocker(topology, readStateDirMarker(paths))
        : `the container of ${withoutTlsMount.node} was created by an earlier Vedette version and has no mount for passwords and certificates`;
    },
    ...withPendingMigrationCache(getPendingMigration),
    begin: async () => project.writeSecrets(),
    markApplied,
    finish: async () => {
      await finish();
      await project.write();
    },
  };
}
