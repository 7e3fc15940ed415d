import { text } from "node:stream/consumers";
import { until } from "../../clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { POD_NODE, POD_PROGRAM } from "../../render/kubernetes/places.ts";
import { OWN_POD } from "../../render/kubernetes/steward.ts";
import { shellQuote } from "../../render/shell-word.ts";
import type { ConfChange } from "../../render/merge-conf.ts";
import { allNodes, findNode, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import { isIp } from "../../topology/names.ts";
import type { Passwords, User } from "../../topology/users.ts";
import { readForNow } from "../for-now.ts";
import { localStage } from "../local/local-stage.ts";
import { programHere } from "../local/programs-here.ts";
import { LogMirrors } from "../logs/log-mirrors.ts";
import type { NodeData } from "../node-data.ts";
import { NodeFiles, type NodeDisk } from "../node-files.ts";
import {
  notSaved,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
} from "../node-host.ts";
import { RemoteNodes } from "../remote-nodes.ts";
import type { Records } from "../records.ts";
import type { Program, ProgramUse, RedisProgram, Runtime, Wanted } from "../runtime.ts";
import type { Secrets } from "../secrets.ts";
import type { Stage } from "../stage.ts";
import { findBinaries, withPrograms } from "../state/binaries.ts";
import { logFilesOf } from "../state/log-files.ts";
import { readPositions, readWanted } from "../state/supervision.ts";
import { adoptedFiles } from "../state/rotation-files.ts";
import { readSecrets } from "../state/secrets.ts";
import { writeMarker } from "../state/state-dir.ts";
import { KubernetesApi } from "./api.ts";
import { ObjectStore } from "./object-store.ts";
import { diskOf, PodData } from "./pod-data.ts";
import { Pods, refuses } from "./pods.ts";
import { PID_INSIDE, holdLine, isHoldActive } from "../../render/start-facts.ts";

/** The signal that a fault sends to the server's process. */
const SIGNALS: Partial<Record<ProcessFault, string>> = { kill: "KILL", hang: "STOP", continue: "CONT" };

/** Has the steward begin anew, without an end of its process. */
export const BEGIN_ANEW = "SIGUSR2";

const POD_SCRIPT = `sh ${POD_PROGRAM}/assets/pod.sh ${POD_NODE}`;

/** Has the server in a pod end, and stay away. */
const END = `${POD_SCRIPT} end "$1" "$2"`;

/** Until the process of a node exists that was told to start: ms. */
const START_MS = 5_000;

/**
 * A machine that dies may refuse a connection first, and say nothing from then on. The steward that waited for it had the lease when the
 * Sentinels had decided, and could not spread that: ms.
 */
const HOLD_WITHIN_MS = 3_000;

/**
 * Nodes as pods, seen from the steward's, in which all commands run. Kubernetes starts what has ended, and who comes back as what is
 * decided in the pod, by assets/node-start.sh.
 */
export class PodsRuntime extends RemoteNodes implements Runtime {
  readonly restartsByItself = "always";
  override readonly store: ObjectStore;
  readonly data: NodeData;
  readonly pods: Pods;
  private readonly files: NodeFiles;
  private readonly logs: LogMirrors;

  constructor(topology: Topology, secrets: Secrets, namespace: string) {
    super(topology, secrets);
    const own = process.env[OWN_POD.name] ?? "";
    this.store = new ObjectStore(topology, this.paths, this.clock, new KubernetesApi(namespace), own);
    this.pods = new Pods(topology, namespace);
    this.files = new NodeFiles(topology, secrets);
    this.logs = new LogMirrors((...asked) => this.pods.readLog(...asked));
    this.data = new PodData(this.pods);
  }

  /** Has Kubernetes tell what happens to pods, until `signal` aborts or it ends the answer. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    await this.pods.watch(signal, onChange);
  }

  /**
   * The marker has the cluster's identity, by which it knows its backups in a bucket. Behind other Services than it names this may be the copy of a
   * namespace whose original runs on, and must not prune that one's backups.
   */
  override async claimState(): Promise<void> {
    const hosts = [this.placed()[0]?.host ?? "", this.topology.redis.nodes[0].host];
    writeMarker(this.topology, this.paths, hosts.every(isIp) && hosts[0] !== hosts[1]);
    await this.store.keep(this.paths.marker);
  }

  override async want(wishes: Partial<Record<NodeId, Wanted>>): Promise<void> {
    await super.want(wishes);
    await this.store.keep(this.paths.wanted);
  }

  async inspect(): Promise<NodeProcess[]> {
    return this.pods.inspect(readWanted(this.paths));
  }

  async fault(id: NodeId, fault: ProcessFault): Promise<void> {
    if (fault === "stop") {
      await this.releaseHold(id); // a drill's: the pod would take it for a switchover's, and wait for that
      return this.pods.replace(id);
    }
    const signal = SIGNALS[fault];
    if (signal === undefined)
      throw new VedetteError(
        `having ${id} fail (${fault}): on Kubernetes no pod is taken out of the network`,
      );
    const script = `read -r pid _ <${PID_INSIDE} && kill -${signal} "$pid"`;
    await this.inPod(id, script, `sending ${id} a SIG${signal}`);
  }

  /**
   * Nobody can write into a pod that has no process. None has to: the start script waits a second before it has a master back, and that
   * is time enough for the failover that this is about.
   */
  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    const { host, port } = this.node(id);
    if (await refuses(host, port)) return;
    const line = shellQuote(holdLine(untilMs, reason).trimEnd());
    const doing = `holding ${id} back`;
    const over = new AbortController();
    const silence = this.clock.sleep(HOLD_WITHIN_MS, over.signal).then(() => {
      throw new VedetteError(`${doing}: its pod has not answered within ${HOLD_WITHIN_MS / 1000} s`, {
        next: "try again; kubectl get nodes says whether its machine is there",
      });
    });
    const held = Promise.race([this.inPod(id, `${POD_SCRIPT} hold ${line}`, doing), silence]);
    await this.whereItRuns(id, held).finally(() => over.abort());
  }

  async isHeld(id: NodeId): Promise<boolean> {
    const files = await this.diskOf(id).files(POD_NODE, ["hold"]);
    return isHoldActive(files.get("hold") ?? null, this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    await this.inPod(id, `rm -f ${POD_NODE}/hold`, `letting ${id} start`).catch(() => {}); // it ends by itself
  }

  /** Kubernetes starts what has ended by itself; this is for a node that was stopped, and stays so until it is told. */
  async start(id: NodeId, { force = false } = {}): Promise<StartResult> {
    const pid = async () => (await this.inspect()).find(({ node }) => node === id)?.pid ?? null;
    const before = await pid();
    if (before !== null && !force) return { pid: before, already: true };
    const script = `${force ? `echo now >${POD_NODE}/force; ` : ""}rm -f ${POD_NODE}/stopped`;
    await this.inPod(id, script, `starting ${id}`);
    const started = await until(pid, { deadlineMs: START_MS, everyMs: 100, clock: this.clock });
    return { pid: started, already: before !== null };
  }

  /** Its pod stays, with the node's disk in it; and a pod that takes its place does not start the node either. */
  async stop(id: NodeId, mode: StopMode, deadlineMs: number): Promise<StopResult> {
    const begun = this.clock.monotonic();
    const end = async (signal: "TERM" | "KILL") => {
      const args = [signal, String(Math.ceil(deadlineMs / 1000))];
      return (await text(await this.pods.shellIn(id)(`stopping ${id}`, END, args))).trim();
    };
    const told = (how: StopResult["how"]): StopResult => {
      return { node: id, how, ms: Math.round(this.clock.monotonic() - begun) };
    };
    const said = await end(mode === "kill" ? "KILL" : "TERM");
    if (said === "already") return told("already");
    if (said === "gone") return told(mode === "kill" ? "killed" : "graceful");
    if (findNode(this.topology, id)?.kind === "redis" && !(await this.startsFromAppendOnly(id)))
      throw notSaved(id, deadlineMs);
    if ((await end("KILL")) !== "living") return told("killed");
    throw new VedetteError(`stopping ${id}: its process survived SIGKILL for ${deadlineMs} ms`, {
      next: "a process that cannot be killed waits for a disk: look at `dmesg` of its pod's machine",
    });
  }

  async prepare(id: NodeId, first: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.diskOf(id), this.node(id)];
    const copy = await this.files.copy(disk, node);
    const forNow = await readForNow(this.store, this.clock.now());
    await this.files.bringUpToDate({ disk, node, copy }, first, forNow);
    // The password that the start script asks with.
    if (this.secrets.passwords !== null) await this.tellPassword(id, this.secrets.passwords);
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    await this.files.markApplied(this.diskOf(id), this.node(id), changes);
  }

  async overrule(id: NodeId, first: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.diskOf(id), this.node(id)];
    if (first === null) return this.files.forget(disk);
    await this.files.setInitialMaster(disk, node, first);
    await this.files.readdress(disk, node, allNodes(this.topology)); // a copy made anew has to say where they are
  }

  /** The Secret first: should this pod end in between, it begins anew with what is there. */
  override async adoptNextPasswords(users: readonly User[]): Promise<void> {
    await this.pods.keepPasswords(adoptedFiles(this.topology, users));
    await super.adoptNextPasswords(users);
    const { passwords } = readSecrets(this.topology);
    if (passwords === null) return;
    // Probes ask with it, Sentinels' too: Kubernetes would begin them anew every few minutes. A pod that is away has it from its beginning.
    const tell = ({ id }: ClusterNode) => this.whereItRuns(id, this.tellPassword(id, passwords));
    await Promise.all(allNodes(this.topology).map(tell));
  }

  private async tellPassword(id: NodeId, { operator }: Passwords): Promise<void> {
    await this.diskOf(id).write(POD_NODE, new Map([["secret", operator]]));
  }

  override async forgetPreviousPasswords(users: readonly User[]): Promise<void> {
    await super.forgetPreviousPasswords(users);
    await this.pods.keepPasswords(Object.fromEntries(users.map((user) => [`${user}.previous`, null])));
  }

  /** Of a pod that is not there nothing is known. */
  async records(): Promise<Records> {
    const records = await this.files.records(({ id }, read) => read(this.diskOf(id)).catch(() => null), []);
    return { ...records, positions: readPositions(this.paths) };
  }

  /** Each pod does that for itself before its server starts (prepare-pod.ts). */
  protected async readdress(): Promise<void> {}

  /** Kubernetes has it run. */
  override async startSteward(): Promise<{ pid: number; already: boolean }> {
    return { pid: (await this.steward()).pid ?? 0, already: true };
  }

  /** This very command runs beside it, and its end would be ours: so it reads all anew that another process would. */
  override async stopSteward(deadlineMs: number): Promise<void> {
    const { pid, startedAt } = await this.steward();
    if (pid === null) return;
    process.kill(pid, BEGIN_ANEW);
    const isAnew = async () => {
      const now = await this.steward();
      return now.running && now.startedAt !== startedAt;
    };
    if (await until(isAnew, { deadlineMs, everyMs: 50, clock: this.clock })) return;
    throw new VedetteError(`having the steward begin anew: it has not within ${deadlineMs} ms`, {
      next: "see what keeps it: vedette logs steward",
    });
  }

  /** The steward's pod has the nodes' image, and so its programs. */
  async program(name: RedisProgram, use: ProgramUse = {}): Promise<Program> {
    return programHere(this.topology, this.secrets, name, use);
  }

  async stage(): Promise<Stage> {
    return localStage(this.topology, findBinaries(withPrograms(this.topology)));
  }

  async ranBy(id: NodeId): Promise<string | null> {
    return this.pods.imageOf(id);
  }

  /** `vedette clean` has kubectl do it. */
  async delete(): Promise<void> {}

  async logFiles(id: NodeId): Promise<string[]> {
    if (findNode(this.topology, id) === null) return logFilesOf(this.paths.log(id)); // the steward's
    return this.logs.files(id, this.pods.nameOf(id));
  }

  /** A node without a process has no use for what was to be done in its pod, nor anybody who could do it. */
  private async whereItRuns(id: NodeId, done: Promise<void>): Promise<void> {
    try {
      await done;
    } catch (error) {
      if ((await this.inspect()).some(({ node, pid }) => node === id && pid !== null)) throw error;
    }
  }

  /** @param what for errors: `doing this`, to which the pod is added */
  private async inPod(id: NodeId, script: string, what: string): Promise<void> {
    await text(await this.pods.shellIn(id)(what, script, []));
  }

  private diskOf(id: NodeId): NodeDisk {
    return diskOf(this.pods.shellIn(id));
  }
}
