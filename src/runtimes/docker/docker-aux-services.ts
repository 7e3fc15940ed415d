import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { createMonitoringComposeService } from "../../render/compose/compose-monitoring.ts";
import { createProxyComposeService } from "../../render/compose/compose-proxy.ts";
import { renderContainerServiceFiles } from "../../render/compose/docker-config-files.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  listContainerAuxServices,
  isMonitoringService,
  requireMonitoring,
  requireContainerAuxService,
  getAuxServiceUrl,
  type AuxServiceKind,
  type ContainerAuxService,
} from "../../config/aux-services.ts";
import {
  createHttpProxyResolver,
  listStartupPasswords,
} from "../control-plane/secrets/aux-service-secrets.ts";
import type { PendingAuxServiceChange, AuxServiceHost } from "../interface/aux-service-host.ts";
import {
  getPendingAuxServiceChange,
  computeAuxServiceFingerprint,
  saveAuxServiceFingerprint,
  recordAuxServiceReload,
  getAuxServiceStatuses,
  type AuxServiceFingerprint,
} from "../control-plane/aux-services/aux-service-fingerprints.ts";
import { AuxServicePortChecker } from "../control-plane/aux-services/aux-service-ports.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { withProxyTopologyOverrides } from "../control-plane/aux-services/proxy-overrides.ts";
import {
  clearRestartState,
  readRestartState,
  readDesiredState,
} from "../control-plane/supervisor/supervisor-records.ts";
import type { ContainerProvisioner } from "./container-provisioner.ts";
import type { ContainerStateCache } from "./container-cache.ts";
import { getContainerProcessStatus, type DockerContainer } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { getHostAddressForContainers } from "../shared/os/host-addresses.ts";
import { signalContainer, startContainer } from "./container-control.ts";
import { runScriptOnVolume, getVolumeAccessParams } from "./docker-volumes.ts";

/** The dependencies for creating and finding the containers of auxiliary services. */
interface AuxServiceDependencies {
  engine: DockerEngine;
  paths: StatePaths;
  cache: ContainerStateCache;
  provisioner: ContainerProvisioner;
  /**
   * Returns a container's current state from the engine. Returns null if it is missing or is a foreign
   * container with the same name.
   */
  findContainer: (id: NodeId) => Promise<DockerContainer | null>;
}

/** Renames an entry in `/data`. The new name must not be one that Prometheus treats as its own data. */
const SET_ASIDE_SCRIPT = '[ ! -e "/data/$1" ] || { mv "/data/$1" "/data/$2" && echo moved; }';

/**
 * Creates the host that runs a cluster's auxiliary services as Compose containers next to the nodes.
 * Returns null if the topology has none.
 */
export function createDockerAuxServices(
  topology: Topology,
  deps: AuxServiceDependencies,
): AuxServiceHost | null {
  return listContainerAuxServices(topology).length === 0 ? null : new DockerAuxServices(topology, deps);
}

class DockerAuxServices implements AuxServiceHost {
  private readonly ports: AuxServicePortChecker;

  constructor(
    private readonly topology: Topology,
    private readonly deps: AuxServiceDependencies,
  ) {
    this.ports = new AuxServicePortChecker(topology, deps.paths.root);
  }

  async inspect(): Promise<AuxServiceStatus[]> {
    const { cache, paths } = this.deps;
    const containers = await cache.getAll();
    const facts = { wanted: readDesiredState(paths), supervision: readRestartState(paths) };
    const statuses = listContainerAuxServices(this.topology).map((auxService) => {
      const container = containers.find(({ node }) => node === auxService.id) ?? null;
      const process = getContainerProcessStatus(
        auxService.id,
        container,
        null,
        cache.getExitReason(auxService.id),
        facts,
      );
      return { auxService, process, missing: null };
    });
    return getAuxServiceStatuses(this.topology, paths, this.ports, statuses);
  }

  async getPendingChanges(): Promise<PendingAuxServiceChange[]> {
    const running = new Set((await this.inspect()).filter(({ pid }) => pid !== null).map(({ node }) => node));
    const changes = listContainerAuxServices(this.topology)
      .filter(({ id }) => running.has(id))
      .map(async (each) =>
        getPendingAuxServiceChange(this.deps.paths, each.id, await this.computeFingerprint(each)),
      );
    return (await Promise.all(changes)).filter((each) => each !== null);
  }

  async prepare(): Promise<void> {
    await this.deps.provisioner.provisionAuxServices(listContainerAuxServices(this.topology));
  }

  async start(id: NodeId): Promise<{ pid: number; alreadyRunning: boolean }> {
    const { engine, paths, provisioner } = this.deps;
    const auxService = requireContainerAuxService(this.topology, id);
    const running = await this.getPid(id);
    if (running !== null) return { pid: running, alreadyRunning: true };
    await provisioner.provisionAuxServices([auxService]); // the topology may have changed since it was created
    clearRestartState(id, paths);
    saveAuxServiceFingerprint(paths, id, await this.computeFingerprint(auxService));
    await startContainer(engine, this.getContainerName(id));
    const pid = await this.getPid(id);
    if (pid !== null) return { pid, alreadyRunning: false };
    throw new VedetteError(`starting ${id}: the container exited immediately`, {
      next: advise`run ${vedette`logs ${id}`}`,
    });
  }

  async reload(id: NodeId): Promise<void> {
    const { engine, paths, provisioner } = this.deps;
    const auxService = requireContainerAuxService(this.topology, id);
    await provisioner.provisionAuxServices([]); // only updates the files
    recordAuxServiceReload(paths, id, (await this.computeFingerprint(auxService)).config);
    await signalContainer(
      engine,
      this.getContainerName(id),
      auxService.kind === "proxy" ? "SIGUSR2" : "SIGHUP",
    );
  }

  /**
   * Returns `reload` for the proxy, whose master process then starts a new worker that reads all passwords
   * and certificates. Other services must restart.
   */
  getRenewalAction(kind: AuxServiceKind): PendingAuxServiceChange["action"] {
    return kind === "proxy" ? "reload" : "restart";
  }

  /** Does nothing: the new proxy container has the same name, so it cannot start before the old one stops. */
  async drainProxy(): Promise<void> {}

  async setAside(id: NodeId, part: string): Promise<string | null> {
    if ((await this.getPid(id)) !== null) return null;
    // Run as root, because each image uses a different user.
    const mount = { ...getVolumeAccessParams(this.deps.engine, this.topology, id), user: "0:0" };
    const to = `aside-${Date.now()}-${part}`;
    const output = await runScriptOnVolume(mount, `setting aside ${part} of ${id}`, SET_ASIDE_SCRIPT, [
      part,
      to,
    ]);
    return output.trim() === "" ? null : `${to} in volume ${mount.volume}`;
  }

  private async computeFingerprint(auxService: ContainerAuxService): Promise<AuxServiceFingerprint> {
    const { topology } = this;
    const service = isMonitoringService(auxService)
      ? createMonitoringComposeService(topology, requireMonitoring(topology), auxService, ".")
      : createProxyComposeService(topology, auxService, ".");
    const files = await renderContainerServiceFiles(
      withProxyTopologyOverrides(topology),
      auxService.kind,
      getHostAddressForContainers(topology.docker.subnet),
      createHttpProxyResolver(true),
    );
    const content = files.map((each) => each.content);
    const canReload = auxService.kind !== "grafana";
    return computeAuxServiceFingerprint(
      getAuxServiceUrl(topology, auxService),
      [service, canReload ? [] : content, ...listStartupPasswords(topology, auxService)],
      canReload ? content : [],
    );
  }

  private async getPid(id: NodeId): Promise<number | null> {
    return (await this.deps.findContainer(id))?.pid ?? null;
  }

  private getContainerName(id: NodeId): string {
    return getContainerName(this.topology.name, id);
  }
}
