import { readFileSync } from "node:fs";
import { systemClock, type Clock } from "../../clock.ts";
import type { NodeProcess, OperationKind, StewardSeen } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import {
  findNode,
  type ClusterNode,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../topology/model.ts";
import { HALF_WAY, NOT_LIVE, wayOut } from "../../topology/apply-way.ts";
import { BETWEEN_WAYS } from "../old-way.ts";
import type { NodeData } from "../node-data.ts";
import { isAppending, serverIn } from "../process-progress.ts";
import type { OwnOrigin } from "../origin.ts";
import type { Placed } from "../readdress.ts";
import type { Wanted, CertificateSeen } from "../runtime.ts";
import type { Secrets } from "../secrets.ts";
import type { ClusterStore, Lease, LeaseWait } from "../cluster-store.ts";
import type { User } from "../../topology/users.ts";
import { writtenBy } from "../unread-data.ts";
import type { InForce } from "../way-in.ts";
import { listRestartOnlyChanges } from "./address-changes.ts";
import { makeCertificates, readCertificates } from "./certificates.ts";
import { adoptNext, forgetPrevious, makeNext } from "./rotation-files.ts";
import { FileStore, readNote } from "./file-store.ts";
import { readInForce } from "./in-force.ts";
import { statePaths, type StatePaths } from "./paths.ts";
import {
  assertOwnState,
  leftBehind,
  movedNodes,
  otherSecurity,
  ownOrigin,
  readMarker,
  writeMarker,
} from "./state-dir.ts";
import {
  killStewardProcess,
  startStewardProcess,
  stewardClaim,
  stopStewardProcess,
} from "./steward-process.ts";
import { noteWishes, readSupervision, STEWARD } from "./supervision.ts";
import { PAUSE } from "../notes.ts";
import { helperEnvironment } from "./environment.ts";
import { packageFile } from "./package-root.ts";
import { spawnLogged } from "./detached-process.ts";

/**
 * The state that every runtime keeps on the machine where its commands are typed, wherever the nodes themselves run: who holds
 * the cluster, which nodes are meant to be up, a pause, the steward.
 */
export abstract class ControlPlane {
  readonly paths: StatePaths;
  readonly store: ClusterStore;

  constructor(
    readonly topology: Topology,
    readonly secrets: Secrets,
    protected readonly clock: Clock = systemClock,
  ) {
    this.paths = statePaths(topology);
    assertOwnState(topology, this.paths);
    this.store = new FileStore(topology, this.paths, clock);
  }

  async steward(): Promise<StewardSeen> {
    const held = stewardClaim(this.paths);
    if (held === null) return { running: false, pid: null, startedAt: null };
    const unserved = readSupervision(this.paths)[STEWARD]?.reason ?? null;
    return { running: true, pid: held.pid, startedAt: held.since, unserved };
  }

  /** Whether a cluster was ever started from this state directory. */
  wasStarted(): boolean {
    return readMarker(this.paths) !== null;
  }

  async claimState(): Promise<void> {
    const before = leftBehind(this.topology, this.paths);
    if (before !== null) {
      throw new UsageError(`opening ${this.paths.root}: this cluster and its data are in ${before}`, {
        next: "take it down if it runs, and move that directory to the new place (mv); or put stateDir back",
      });
    }
    if (movedNodes(this.topology, this.paths).length > 0) await this.assertReaddressed("opening its state");
    await this.takePlaces();
  }

  /** From now on the nodes are where the topology has them. */
  protected async takePlaces(): Promise<void> {
    if (movedNodes(this.topology, this.paths).length > 0) await this.readdress(this.placed());
    writeMarker(this.topology, this.paths);
  }

  /** Where the nodes were when the cluster was last brought up. */
  protected placed(): Placed[] {
    return readMarker(this.paths)?.nodes ?? [];
  }

  /** Has all that stopped nodes remember of one another say where they are now. */
  protected abstract readdress(placed: readonly Placed[]): Promise<void>;

  abstract inspect(): Promise<NodeProcess[]>;

  abstract readonly data: NodeData;

  async inForce(of?: NodeId): Promise<InForce | null> {
    const running = await this.inspect();
    const node = this.topology.redis.nodes.find(
      ({ id }) =>
        (of === undefined || of === id) &&
        running.some((each) => each.node === id && each.state === "running"),
    );
    return node === undefined ? null : this.wayIn(await this.data.configuration(node));
  }

  /** @param conf what a running node has rewritten its configuration to */
  protected wayIn(conf: string | null): InForce | null {
    const marker = readMarker(this.paths);
    return marker === null ? null : readInForce(this.topology, this.paths, marker, conf ?? "");
  }

  async leavesData(id: NodeId): Promise<boolean> {
    const pid = (await this.inspect()).find(({ node }) => node === id)?.pid ?? null;
    const { appends, saves } = writtenBy((await this.data.configuration(this.redis(id))) ?? "");
    return appends === null ? saves : pid !== null && isAppending(serverIn(pid) ?? pid, appends);
  }

  async startsFromAppendOnly(id: NodeId): Promise<boolean> {
    const node = this.redis(id);
    const conf = await this.data.configuration(node);
    return conf === null ? node.appendOnly : writtenBy(conf).appends !== null;
  }

  async addressDrift(): Promise<string | null> {
    const between = await this.store.read(BETWEEN_WAYS);
    if (between !== null && (await this.inspect()).some(({ pid }) => pid !== null)) return HALF_WAY;
    const restartOnly = listRestartOnlyChanges(this.topology, readMarker(this.paths));
    const moved = restartOnly.length > 0 ? restartOnly : movedNodes(this.topology, this.paths);
    const security = otherSecurity(this.topology, this.paths);
    if (moved.length === 0 && security === null) return null;
    if ((await this.inspect()).every(({ pid }) => pid === null)) return null;
    const [first, ...others] = moved;
    if (first === undefined) return security;
    const more = others.length === 0 ? "" : `, ${others.length} more`;
    const drift = `the addresses in vedette.yaml have changed (${first}${more}), and it runs with the old ones`;
    return restartOnly.length > 0 ? `${drift}; ${NOT_LIVE}` : drift;
  }

  private async assertReaddressed(doing: string): Promise<void> {
    const drift = await this.addressDrift();
    if (drift === null) return;
    throw new UsageError(`${doing} (cluster ${this.topology.name}): ${drift}`, {
      next: wayOut(drift),
    });
  }

  async origin(): Promise<OwnOrigin | null> {
    return ownOrigin(this.topology, this.paths);
  }

  async timePause(): Promise<void> {
    startPauseTimer(this.topology, this.paths);
  }

  async makeNextPasswords(users: readonly User[], given: string | null): Promise<void> {
    makeNext(this.topology, users, given);
  }

  async adoptNextPasswords(users: readonly User[]): Promise<void> {
    adoptNext(this.topology, users);
  }

  async forgetPreviousPasswords(users: readonly User[]): Promise<void> {
    forgetPrevious(this.topology, users);
  }

  certificates(): CertificateSeen[] | null {
    return readCertificates(this.topology);
  }

  async renewCertificates(): Promise<void> {
    await makeCertificates(this.topology, this.clock.now(), { renew: true });
  }

  async want(wishes: Partial<Record<NodeId, Wanted>>): Promise<void> {
    noteWishes(this.paths, wishes);
  }

  async lease(name: string, kind: OperationKind, wait?: LeaseWait): Promise<Lease> {
    // Stopping is about processes, wherever they listen.
    if (kind !== "stop" && kind !== "new-way") await this.assertReaddressed(`beginning ${name}`);
    return this.store.lease(name, kind, wait);
  }

  async startSteward(): Promise<{ pid: number; already: boolean }> {
    return startStewardProcess(this.topology, this.secrets, this.paths);
  }

  async stopSteward(deadlineMs: number): Promise<void> {
    await stopStewardProcess(this.paths, deadlineMs);
  }

  async killSteward(): Promise<void> {
    await killStewardProcess(this.paths);
  }

  protected node(id: NodeId): ClusterNode {
    const node = findNode(this.topology, id);
    if (node === null)
      throw new VedetteError(`looking for node ${id}: cluster ${this.topology.name} has none of that name`);
    return node;
  }

  protected redis(id: NodeId): RedisNode {
    const node = this.node(id);
    if (node.kind === "redis") return node;
    throw new VedetteError(`looking for the data of ${id}: it is a Sentinel`);
  }
}

/**
 * Starts assets/pause-timer.sh so that it outlives us and our terminal. Its text is handed over whole: a shell reads
 * a script as it goes, and in the hours of a pause the package may be replaced.
 */
function startPauseTimer(topology: Topology, paths: StatePaths): void {
  const record = readNote(paths.root, PAUSE);
  if (record === null) return;
  const where = topology.file === null ? [] : ["-f", topology.file];
  const resume = [process.execPath, packageFile("dist/vedette.js"), "resume", "--expired", ...where];
  const script = readFileSync(packageFile("assets/pause-timer.sh"), "utf8");
  const child = spawnLogged("sh", ["-c", script, "pause-timer", paths.pause, record.id, ...resume], {
    cwd: topology.baseDir,
    log: paths.log("pause"),
    env: helperEnvironment(),
  });
  child.on("error", () => {}); // there is no sh: the steward and every command put things back as well
}
