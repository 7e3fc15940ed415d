import { dirname, join } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import {
  listLocalAuxServices,
  MONITORING_HOST,
  isMonitoringService,
  requireMonitoring,
  requireAuxService,
  getAuxServiceUrl,
  type AuxService,
} from "../../config/aux-services.ts";
import { listAlertmanagerSecretFiles } from "../../config/settings/monitoring-settings.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { getTlsFiles, type TlsSettings } from "../../config/settings/security-settings.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  buildMonitoringServiceArgs,
  EXPORTER_ADDRESS_ENV,
  formatExporterRedisUrl,
  getExporterUserName,
  SENTINEL_EXPORTER_ENV,
  WEB_CONFIG_FILE,
} from "../../render/monitoring/monitoring-args.ts";
import type { RenderedFile } from "../../render/monitoring/monitoring-files.ts";
import {
  buildHaproxyArgs,
  PROXY_AUTH_FILE,
  renderProxyFiles,
  getLocalProxyAddressesAndPaths,
  PROXY_PEM_FILE,
  renderProxyAuth,
} from "../../render/proxy/proxy-files.ts";
import { acquireLock } from "../../state/file-locks.ts";
import { readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import type { PendingAuxServiceChange, AuxServiceHost } from "../interface/aux-service-host.ts";
import type { Secrets } from "../interface/credentials.ts";
import {
  getPendingAuxServiceChange,
  computeAuxServiceFingerprint,
  saveAuxServiceFingerprint,
  getAuxServiceStatuses,
  type AuxServiceFingerprint,
} from "../control-plane/aux-services/aux-service-fingerprints.ts";
import { CONSOLE_NODE_FLAGS } from "../control-plane/processes/detached-process.ts";
import { AuxServicePortChecker } from "../control-plane/aux-services/aux-service-ports.ts";
import {
  assertServiceFilesReadable,
  getConsolePassword,
  getGrafanaPassword,
  listStartupPasswords,
  selectGrafanaPasswordFile,
} from "../control-plane/secrets/aux-service-secrets.ts";
import { listProgramWords, PROGRAM_VARIABLE } from "../../base/program-name.ts";
import { getSupervisorEnv } from "../shared/os/child-environment.ts";
import { getPackageDocsDir, resolvePackageFile } from "../control-plane/package-files.ts";
import { withProxyTopologyOverrides } from "../control-plane/aux-services/proxy-overrides.ts";
import { getSupervisorLockName } from "../control-plane/supervisor/supervisor-process.ts";
import {
  clearRestartState,
  readRestartState,
  readDesiredState,
} from "../control-plane/supervisor/supervisor-records.ts";
import { findAuxServiceBinary, type FoundAuxServiceBinary } from "./aux-service-binaries.ts";
import { buildGrafanaCommand } from "./grafana-command.ts";
import { releasePidFile, toProcessStatus } from "./pid-files.ts";
import type { ProcessLauncher } from "./process-launcher.ts";
import type { GetAccess } from "./server-access.ts";
import { copyServerTlsFiles, getServerClientTlsFiles } from "./start-files.ts";

/**
 * Creates the host that runs a cluster's auxiliary services as local processes.
 * Returns null if the topology has none.
 */
export function createLocalAuxServices(
  topology: Topology,
  paths: StatePaths,
  secrets: Secrets,
  launcher: ProcessLauncher,
  getAccess: GetAccess,
): AuxServiceHost | null {
  return listLocalAuxServices(topology).length === 0
    ? null
    : new LocalAuxServices(topology, paths, secrets, launcher, getAccess);
}

/** How long to wait for the proxy's start lock, in ms. Must exceed the timeout of `spawnStartScript`. */
const START_LOCK_TIMEOUT_MS = 15_000;

class LocalAuxServices implements AuxServiceHost {
  private readonly ports: AuxServicePortChecker;

  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
    private readonly secrets: Secrets,
    private readonly launcher: ProcessLauncher,
    private readonly getAccess: GetAccess,
  ) {
    this.ports = new AuxServicePortChecker(topology, paths.root);
  }

  async inspect(): Promise<AuxServiceStatus[]> {
    const [desired, restartState] = [readDesiredState(this.paths), readRestartState(this.paths)];
    const statuses = listLocalAuxServices(this.topology).map(async (auxService) => {
      const { id } = auxService;
      const process = toProcessStatus(
        id,
        await this.getAccess(id).processes.inspect(id),
        desired,
        restartState,
      );
      const binary = process.pid === null ? this.findServiceBinary(auxService) : null;
      const missing = binary !== null && "missing" in binary ? binary.missing : null;
      return { auxService, process, missing };
    });
    return getAuxServiceStatuses(this.topology, this.paths, this.ports, await Promise.all(statuses));
  }

  async getPendingChanges(): Promise<PendingAuxServiceChange[]> {
    const services = listLocalAuxServices(this.topology);
    const pids = await Promise.all(services.map(({ id }) => this.findPid(id)));
    const running = services.filter((_, index) => pids[index] !== null);
    const changes = running.map(async (each) =>
      getPendingAuxServiceChange(this.paths, each.id, await this.computeFingerprint(each)),
    );
    const pendingChanges = (await Promise.all(changes)).filter((each) => each !== null);
    const restarting = running.filter(({ id }) =>
      pendingChanges.some((each) => each.id === id && each.action === "restart"),
    );
    const blocked = await this.ports.findConflicts(restarting, performance.now());
    return pendingChanges.map((change) => {
      const reason = blocked.get(change.id);
      return reason === undefined ? change : { ...change, blockedReason: reason };
    });
  }

  async prepare(): Promise<void> {
    copyServerTlsFiles(this.topology);
    for (const auxService of listLocalAuxServices(this.topology)) {
      if ("missing" in this.findServiceBinary(auxService)) continue;
      const [{ files }, dir] = [this.getAccess(auxService.id), this.getServiceDir(auxService)];
      await files.createDir(dir);
      for (const { path, content } of await this.renderFiles(auxService))
        if ((await files.read(join(dir, path))) !== content) await files.replace(join(dir, path), content);
    }
    if (this.topology.console !== null) getConsolePassword(this.paths.root);
    const grafana = this.topology.monitoring?.grafana ?? null;
    if (grafana !== null && !("missing" in findAuxServiceBinary("grafana", process.env)))
      getGrafanaPassword(grafana, this.paths.root);
  }

  async start(id: NodeId): Promise<{ pid: number; alreadyRunning: boolean }> {
    if (requireAuxService(this.topology, id).kind !== "proxy") return this.startUnlessRunning(id);
    // HAProxy shares its ports (`SO_REUSEPORT`). If a command and the supervisor started it concurrently, two
    // instances would run, and the one missing from the PID file would route clients with its initial
    // configuration forever.
    const startLock = await acquireLock(this.paths.lockDir("proxy"), `start ${id}`, START_LOCK_TIMEOUT_MS);
    if (startLock === null)
      throw new VedetteError(`starting ${id}: another process is already starting it`, {
        next: advise`run ${vedette`up`} again`,
      });
    return this.startUnlessRunning(id).finally(() => startLock.release());
  }

  private async startUnlessRunning(id: NodeId): Promise<{ pid: number; alreadyRunning: boolean }> {
    const auxService = requireAuxService(this.topology, id);
    const runningPid = await this.findPid(id);
    if (runningPid !== null) return { pid: runningPid, alreadyRunning: true };
    const binary = this.findServiceBinary(auxService);
    if ("missing" in binary)
      throw new VedetteError(`starting ${id}: ${binary.missing}`, {
        next: advise`install the missing binary, then run ${vedette`up`}`,
      });
    if (auxService.kind === "alertmanager")
      assertServiceFilesReadable(id, listAlertmanagerSecretFiles(requireMonitoring(this.topology)));
    clearRestartState(id, this.paths);
    saveAuxServiceFingerprint(this.paths, id, await this.computeFingerprint(auxService));
    const command = this.buildCommand(auxService, binary);
    const script = [resolvePackageFile("assets/aux-service-start.sh"), this.paths.pid(id), ...command];
    const pid = await this.launcher.launch({
      id,
      script,
      dir: this.getServiceDir(auxService),
      env: this.buildEnv(auxService),
    });
    if (pid !== null) return { pid, alreadyRunning: false };
    const logTail = await this.getAccess(id).logs.formatTail(id);
    throw new VedetteError(`starting ${id}: the process exited immediately${logTail}`, {
      next: advise`run ${vedette`logs ${id}`} to see its log`,
    });
  }

  async reload(id: NodeId): Promise<void> {
    const auxService = requireAuxService(this.topology, id);
    const pid = await this.findPid(id);
    if (pid === null) return;
    saveAuxServiceFingerprint(this.paths, id, await this.computeFingerprint(auxService));
    await this.getAccess(id).processes.signal(pid, "SIGHUP");
  }

  getRenewalAction(): PendingAuxServiceChange["action"] {
    return "restart";
  }

  async drainProxy(): Promise<void> {
    const pid = await this.findPid(PROXY_ID);
    if (pid === null) return;
    await this.getAccess(PROXY_ID).processes.signal(pid, "SIGUSR1");
    releasePidFile(PROXY_ID, this.paths);
  }

  async setAside(id: NodeId, part: string): Promise<string | null> {
    const dir = this.getServiceDir(requireAuxService(this.topology, id));
    const from = join(dir, "data", part);
    const { files } = this.getAccess(id);
    if ((await this.findPid(id)) !== null || !(await files.exists(from))) return null;
    const to = join(dir, "aside", `${Date.now()}-${part}`);
    await files.createDir(dirname(to));
    await files.rename(from, to);
    return to;
  }

  private async findPid(id: NodeId): Promise<number | null> {
    return (await this.getAccess(id).processes.inspect(id)).pid;
  }

  /** Finds a service's binary. The lookup is not cached, because the binary may be installed later. */
  private findServiceBinary({ kind }: AuxService): FoundAuxServiceBinary | { missing: string } {
    return kind === "console" ? getConsoleCommand(this.topology) : findAuxServiceBinary(kind, process.env);
  }

  private async computeFingerprint(auxService: AuxService): Promise<AuxServiceFingerprint> {
    // The console depends on the same settings and secrets as the supervisor.
    if (auxService.kind === "console")
      return computeAuxServiceFingerprint(
        getAuxServiceUrl(this.topology, auxService),
        getSupervisorLockName(this.topology, this.secrets),
        [],
      );
    const files = await this.renderFiles(auxService);
    // Only these services can reload their configuration.
    const canReload = auxService.kind === "prometheus" || auxService.kind === "alertmanager";
    const content = files.map((each) => each.content);
    // A service keeps its log open, so it must restart to follow a move to another file system.
    const { dir: logDir } = this.topology.logs;
    return computeAuxServiceFingerprint(
      getAuxServiceUrl(this.topology, auxService),
      [
        this.buildArgs(auxService),
        this.buildEnv(auxService),
        canReload ? [] : content,
        ...(logDir === null ? [] : [logDir]),
        ...listStartupPasswords(this.topology, auxService),
      ],
      canReload ? content : [],
    );
  }

  private buildCommand(auxService: AuxService, binary: FoundAuxServiceBinary): string[] {
    const args = this.buildArgs(auxService);
    if (auxService.kind !== "grafana") return [binary.path, ...binary.args, ...args];
    return buildGrafanaCommand(binary, args, {
      dataDir: join(this.getServiceDir(auxService), "data"),
      passwordFile: selectGrafanaPasswordFile(this.topology),
    });
  }

  private buildArgs(auxService: AuxService): string[] {
    const dir = this.getServiceDir(auxService);
    const { topology, secrets } = this;
    if (auxService.kind === "console") return [];
    if (!isMonitoringService(auxService))
      return buildHaproxyArgs(dir, secrets.passwords === null ? null : join(dir, PROXY_AUTH_FILE));
    return buildMonitoringServiceArgs(topology, requireMonitoring(topology), auxService, {
      listen: `${MONITORING_HOST}:${auxService.port}`,
      configDir: dir,
      dataDir: join(dir, "data"),
      docsDir: getPackageDocsDir(),
      webConfigFile: join(dir, WEB_CONFIG_FILE),
      tls: secrets.tls && getServerClientTlsFiles(topology),
    });
  }

  /**
   * Builds a service's environment variables. Unlike arguments, they are not visible to other users of the
   * host.
   */
  private buildEnv({ target, kind }: AuxService): Record<string, string> {
    // The commands that the console starts may need the supervisor's full environment. The commands that it
    // suggests must start as in the user's shell, such as `./vedette`.
    if (kind === "console")
      return { ...getSupervisorEnv(this.topology), [PROGRAM_VARIABLE]: listProgramWords().join("\t") };
    const { passwords, tls } = this.secrets;
    const env = target?.kind === "sentinel" ? SENTINEL_EXPORTER_ENV : {};
    if (target === null || this.topology.security.auth === "off") return env;
    const login =
      passwords && `${getExporterUserName(this.topology)}:${encodeURIComponent(passwords.exporter)}`;
    return { ...env, [EXPORTER_ADDRESS_ENV]: formatExporterRedisUrl(target, tls !== null, login) };
  }

  private async renderFiles(auxService: AuxService): Promise<RenderedFile[]> {
    const { topology, secrets } = this;
    if (auxService.kind === "console") return [];
    if (!isMonitoringService(auxService))
      return renderLocalProxyFiles(topology, secrets, this.getServiceDir(auxService));
    // Imported only now, because most commands only inspect the services.
    const { renderLocalMonitoringFiles } = await import("./local-monitoring-files.ts");
    return renderLocalMonitoringFiles(topology, this.paths.root, auxService.kind);
  }

  private getServiceDir({ id, kind }: AuxService): string {
    return join(this.paths.processRoot(id), kind);
  }
}

/** Returns the command that runs the console, which is part of Vedette, with the current Node.js binary. */
function getConsoleCommand({ file, baseDir }: Topology): { path: string; args: string[] } {
  const fileArgs = file === null ? [] : ["-f", file];
  return {
    path: process.execPath,
    args: [...CONSOLE_NODE_FLAGS, resolvePackageFile("dist/console.js"), "--dir", baseDir, ...fileArgs],
  };
}

/** Renders all files of a local proxy. `dir` is the proxy's working directory. */
function renderLocalProxyFiles(topology: Topology, { passwords }: Secrets, dir: string): RenderedFile[] {
  const effectiveTopology = withProxyTopologyOverrides(topology);
  const { tls } = topology.security;
  return [
    ...renderProxyFiles(effectiveTopology, getLocalProxyAddressesAndPaths(topology, dir)),
    ...(passwords === null ? [] : [{ path: PROXY_AUTH_FILE, content: renderProxyAuth(topology, passwords) }]),
    ...renderProxyPem(tls),
  ];
}

/**
 * Combines the proxy's certificate and key in one PEM file. HAProxy accepts separate files only with specific
 * names, which user-provided files may not have.
 */
function renderProxyPem(tls: TlsSettings | null): RenderedFile[] {
  if (tls === null) return [];
  const { cert, key } = getTlsFiles(tls, PROXY_ID);
  const content = [cert, key].map((file) => `${(readText(file) ?? "").trimEnd()}\n`).join("");
  return [{ path: PROXY_PEM_FILE, content }];
}
