import { existsSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CompanionSeen } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { renderAlertmanagerWeb } from "../../render/alertmanager.ts";
import {
  companionArgs,
  EXPORTER_ADDRESS,
  exporterAddress,
  exporterUser,
} from "../../render/companion-command.ts";
import { companionFiles, grafanaHere, type RenderedFile } from "../../render/companion-files.ts";
import { ON_THIS_MACHINE } from "../../render/prometheus.ts";
import { ENDS_BY_ITSELF } from "../../render/haproxy.ts";
import { proxyArgs, PROXY_AUTH, PROXY_CONFIG } from "../../render/proxy-files.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { secretFiles } from "../../topology/monitoring.ts";
import { PROXY } from "../../topology/proxy.ts";
import {
  companions,
  COMPANION_HOST,
  isWatcher,
  monitoringOf,
  requireCompanion,
  urlOf,
  type Companion,
} from "../../topology/companions.ts";
import { NO_COMPANIONS, type CompanionChange, type CompanionHost } from "../companion-host.ts";
import {
  alertmanagerPassword,
  assertReadable,
  consolePassword,
  secretIn,
  grafanaPassword,
  grafanaPasswordFile,
  throughProxy,
} from "../state/companion-files.ts";
import { claimInTurn } from "../state/claims.ts";
import type { Secrets } from "../secrets.ts";
import { changeOf, markOf, noteMark, companionsSeen, type CompanionMark } from "../state/companion-marks.ts";
import { CompanionPorts } from "../state/companion-ports.ts";
import { makeDir, readText, updateFile } from "../state/files.ts";
import { packageFile } from "../state/package-root.ts";
import type { StatePaths } from "../state/paths.ts";
import { stewardName } from "../state/steward-process.ts";
import { forgetNote, readSupervision, readWanted } from "../state/supervision.ts";
import { findProgram, type Found } from "./companion-programs.ts";
import { disown, livingProcess, processOf, signal } from "./process-table.ts";
import { proxyFilesHere } from "./proxy-place.ts";
import { logTail, spawnClaimed } from "./spawn-claimed.ts";
import { stewardEnvironment } from "../state/environment.ts";

/** The companions of a cluster, as plain processes. */
export function localCompanions(
  topology: Topology,
  paths: StatePaths,
  secrets: Secrets,
  onEnd: (id: NodeId, how: string) => void,
): CompanionHost {
  return companions(topology).length === 0
    ? NO_COMPANIONS
    : new LocalCompanions(topology, paths, secrets, onEnd);
}

/** Alertmanager's web configuration, beside its other one. */
const WEB = "web.yml";

/** Longer than `spawnClaimed` waits: ms. */
const STARTED_WITHIN_MS = 15_000;

class LocalCompanions implements CompanionHost {
  private readonly ports: CompanionPorts;

  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
    private readonly secrets: Secrets,
    private readonly onEnd: (id: NodeId, how: string) => void,
  ) {
    this.ports = new CompanionPorts(topology, paths.root);
  }

  async inspect(): Promise<CompanionSeen[]> {
    const [wanted, supervision] = [readWanted(this.paths), readSupervision(this.paths)];
    const seen = companions(this.topology).map((companion) => {
      const process = processOf(companion, this.paths, wanted, supervision);
      const found = process.pid === null ? this.program(companion) : null;
      const missing = found !== null && "missing" in found ? found.missing : null;
      return { companion, process, missing };
    });
    return companionsSeen(this.topology, this.paths, this.ports, seen);
  }

  async pending(): Promise<CompanionChange[]> {
    const running = companions(this.topology).filter(({ id }) => livingProcess(id, this.paths) !== null);
    const changes = running.map(async (each) => changeOf(this.paths, each.id, await this.mark(each)));
    const found = (await Promise.all(changes)).filter((each) => each !== null);
    const restarting = running.filter(({ id }) =>
      found.some((each) => each.id === id && each.how === "restart"),
    );
    const blocked = await this.ports.blocked(restarting, performance.now());
    return found.map((each) => {
      const why = blocked.get(each.id);
      return why === undefined ? each : { ...each, blocked: why };
    });
  }

  async prepare(): Promise<void> {
    for (const companion of companions(this.topology)) {
      if ("missing" in this.program(companion)) continue;
      makeDir(this.dir(companion));
      for (const { path, content } of await this.files(companion))
        updateFile(join(this.dir(companion), path), content);
    }
    if (this.topology.console !== null) consolePassword(this.paths.root);
    const grafana = this.topology.monitoring?.grafana ?? null;
    if (grafana !== null && !("missing" in findProgram("grafana", process.env)))
      grafanaPassword(grafana, this.paths.root);
  }

  async start(id: NodeId): Promise<{ pid: number; already: boolean }> {
    if (id !== PROXY) return this.startUnlessRunning(id);
    // HAProxy shares its ports (SO_REUSEPORT). Started by a command and by the steward at once, two would stay, and the one
    // that the pid file does not name would lead clients by its first configuration for ever.
    const turn = await claimInTurn(this.paths.claims("proxy"), `start ${id}`, STARTED_WITHIN_MS);
    if (turn === null)
      throw new VedetteError(`starting ${id}: somebody else is at it`, { next: "vedette up" });
    return this.startUnlessRunning(id).finally(() => turn.release());
  }

  private async startUnlessRunning(id: NodeId): Promise<{ pid: number; already: boolean }> {
    const companion = requireCompanion(this.topology, id);
    const running = livingProcess(id, this.paths);
    if (running !== null) return { pid: running.pid, already: true };
    const found = this.program(companion);
    if ("missing" in found)
      throw new VedetteError(`starting ${id}: ${found.missing}`, { next: "install it, then vedette up" });
    if (companion.kind === "alertmanager") assertReadable(id, secretFiles(monitoringOf(this.topology)));
    forgetNote(id, this.paths);
    noteMark(this.paths, id, await this.mark(companion));
    const command = [found.path, ...found.args, ...this.args(companion)];
    const script = [packageFile("assets/companion-start.sh"), this.paths.pid(id), ...command];
    const pid = await spawnClaimed(
      { id, script, dir: this.dir(companion), env: this.env(companion) },
      this.paths,
      (end) => this.onEnd(id, end),
    );
    if (pid !== null) return { pid, already: false };
    throw new VedetteError(`starting ${id}: it ended at once${logTail(id, this.paths)}`, {
      next: `look at \`vedette logs ${id}\``,
    });
  }

  async reload(id: NodeId): Promise<void> {
    const companion = requireCompanion(this.topology, id);
    const running = livingProcess(id, this.paths);
    if (running === null) return;
    noteMark(this.paths, id, await this.mark(companion));
    signal(running.pid, "SIGHUP");
  }

  renewal(): CompanionChange["how"] {
    return "restart";
  }

  async retireProxy(): Promise<void> {
    const running = livingProcess(PROXY, this.paths);
    // One of an earlier version would never end.
    const conf = readText(join(this.paths.root, "proxy", PROXY_CONFIG)) ?? "";
    if (running === null || !conf.includes(ENDS_BY_ITSELF)) return;
    signal(running.pid, "SIGUSR1");
    disown(PROXY, this.paths);
  }

  async holdProxy(): Promise<void> {
    await this.retireProxy();
  }

  async setAside(id: NodeId, part: string): Promise<string | null> {
    const dir = this.dir(requireCompanion(this.topology, id));
    const from = join(dir, "data", part);
    if (livingProcess(id, this.paths) !== null || !existsSync(from)) return null;
    const to = join(dir, "aside", `${Date.now()}-${part}`);
    makeDir(dirname(to));
    renameSync(from, to);
    return to;
  }

  /** Looked up anew each time: it may be installed later. */
  private program({ kind }: Companion): Found | { missing: string } {
    return kind === "console" ? consoleProgram(this.topology) : findProgram(kind, process.env);
  }

  private async mark(companion: Companion): Promise<CompanionMark> {
    // It works with all that the steward works with.
    if (companion.kind === "console")
      return markOf(urlOf(this.topology, companion), stewardName(this.topology, this.secrets), []);
    const files = await this.files(companion);
    // Only these read their files again when they are told to.
    const reloads = companion.kind === "prometheus" || companion.kind === "alertmanager";
    const content = files.map((each) => each.content);
    return markOf(
      urlOf(this.topology, companion),
      [this.args(companion), this.env(companion), reloads ? [] : content],
      reloads ? content : [],
    );
  }

  private args(companion: Companion): string[] {
    const dir = this.dir(companion);
    const { topology, secrets } = this;
    if (companion.kind === "console") return [];
    if (!isWatcher(companion))
      return proxyArgs(dir, secrets.passwords === null ? null : join(dir, PROXY_AUTH));
    return companionArgs(topology, monitoringOf(topology), companion, {
      listen: `${COMPANION_HOST}:${companion.port}`,
      config: dir,
      data: join(dir, "data"),
      web: join(dir, WEB),
      tls: secrets.tls?.files ?? null,
    });
  }

  /** Which nobody else on this machine may read, unlike arguments. */
  private env({ of, kind }: Companion): Record<string, string> {
    // The commands that the console starts may need all of it.
    if (kind === "console") return stewardEnvironment(this.topology);
    const { passwords, tls } = this.secrets;
    if (of === null || this.topology.security.auth === "off") return {};
    const login = passwords && `${exporterUser(this.topology)}:${encodeURIComponent(passwords.exporter)}`;
    return { [EXPORTER_ADDRESS]: exporterAddress(of, tls !== null, login) };
  }

  private async files(companion: Companion): Promise<RenderedFile[]> {
    const { topology, secrets } = this;
    if (companion.kind === "console") return [];
    if (!isWatcher(companion)) return proxyFilesHere(topology, secrets, this.dir(companion));
    const monitoring = monitoringOf(topology);
    const passwordFile = monitoring.grafana?.passwordFile ?? grafanaPasswordFile(this.paths.root);
    const view = {
      reach: ON_THIS_MACHINE,
      secret: (file: string) => file,
      link: (file: string) => ({ url: secretIn(file) }),
      through: throughProxy(false),
      grafana: grafanaHere(monitoring, join(this.paths.root, "grafana"), passwordFile),
    };
    const files = await companionFiles(topology, monitoring, companion.kind, view);
    return [...files, ...this.alertmanagerLogin(companion.kind)];
  }

  /** The list of users who may ask Alertmanager, for Alertmanager itself, and the password for Prometheus. */
  private alertmanagerLogin(kind: Companion["kind"]): RenderedFile[] {
    if (monitoringOf(this.topology).alertmanager === null) return [];
    const password = () => alertmanagerPassword(this.paths.root);
    if (kind === "alertmanager") return [{ path: WEB, content: renderAlertmanagerWeb(password()) }];
    return kind === "prometheus" ? [{ path: ON_THIS_MACHINE.alertmanagerPassword, content: password() }] : [];
  }

  private dir({ kind }: Companion): string {
    return join(this.paths.root, kind);
  }
}

/** Its pages are small, and V8 would otherwise keep what it can; what runs once a second never earns back what it costs to optimize it. */
const NODE_FLAGS = ["--max-old-space-size=64", "--max-semi-space-size=1", "--optimize-for-size", "--no-opt"];

/** The console is a program of our own, run by the Node that runs us. */
function consoleProgram({ file, baseDir }: Topology): { path: string; args: string[] } {
  const where = file === null ? [] : ["-f", file];
  return {
    path: process.execPath,
    args: [...NODE_FLAGS, packageFile("dist/console.js"), "--dir", baseDir, ...where],
  };
}
