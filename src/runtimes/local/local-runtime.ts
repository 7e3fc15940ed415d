import { existsSync, rmSync } from "node:fs";
import { until } from "../../clock.ts";
import type { NodeProcess, OperationKind, Progress } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { ConfChange } from "../../render/merge-conf.ts";
import { allNodes, findNode, type NodeId } from "../../topology/model.ts";
import { isOurs } from "../../topology/companions.ts";
import type { CompanionHost } from "../companion-host.ts";
import type { NodeData } from "../node-data.ts";
import { processProgress, processUsage } from "../process-progress.ts";
import type { Placed } from "../readdress.ts";
import type { Records } from "../records.ts";
import type { Lease, LeaseWait } from "../cluster-store.ts";
import {
  notSaved,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
  type Usage,
} from "../node-host.ts";
import { holdLine, isHoldActive } from "../../render/start-facts.ts";
import type { OwnedResource, Program, ProgramUse, RedisProgram, Runtime, PlaceFacts } from "../runtime.ts";
import { readForNow } from "../for-now.ts";
import { concernsData } from "../unread-data.ts";
import type { Stage } from "../stage.ts";
import { ControlPlane } from "../state/control-plane.ts";
import { findBinaries, withPrograms } from "../state/binaries.ts";
import { readText, removeTree, replaceFile } from "../state/files.ts";
import { logFilesOf } from "../state/log-files.ts";
import { portOwner, portSentence, takenPorts } from "../state/ports.ts";
import { movedFrom } from "../state/state-dir.ts";
import { forgetNote, readSupervision, readWanted } from "../state/supervision.ts";
import { ownedResources, ownData, takenData } from "./data-owner.ts";
import { localCompanions } from "./local-companions.ts";
import { LocalData } from "./local-data.ts";
import { livingProcess, namedIn, pidFiles, processOf, reminder, SIGNALS, signal } from "./process-table.ts";
import { localStage } from "./local-stage.ts";
import { readDataSets, readRecords } from "./records.ts";
import { endedForMemory } from "./kernel-log.ts";
import { newWay, writeStart } from "./next-start.ts";
import { logTail, spawnClaimed } from "./spawn-claimed.ts";
import { keptPrograms, programHere, programsHere } from "./programs-here.ts";
import { LocalCopy } from "./working-copy.ts";

/** How long what `up` has seen of a cluster without data counts: until its nodes have been started, and no longer. */
const NEWBORN_MS = 30_000;

/** Nodes as plain processes of this machine, which outlive whoever started them. */
export class LocalRuntime extends ControlPlane implements Runtime {
  readonly runsHere = true;
  readonly restartsByItself = false;
  private readonly endings = new Map<NodeId, string>();
  readonly data: NodeData = new LocalData(this.topology, this.paths);
  readonly companions: CompanionHost = localCompanions(this.topology, this.paths, this.secrets, (id, end) =>
    this.endings.set(id, end),
  );

  readonly newWay = newWay(this, (id) => this.node(id), {
    toTake: async (id) => ({ changes: await this.pending(id), inForce: await this.inForce(id) }),
    done: () => this.takePlaces(),
  });

  async inspect(): Promise<NodeProcess[]> {
    const wanted = readWanted(this.paths);
    const supervision = readSupervision(this.paths);
    return allNodes(this.topology).map((node) => processOf(node, this.paths, wanted, supervision));
  }

  async progress(id: NodeId): Promise<Progress | null> {
    const process = livingProcess(id, this.paths);
    return process === null ? null : processProgress(process.pid);
  }

  async usage(id: NodeId): Promise<Usage | null> {
    const process = livingProcess(id, this.paths);
    return process === null ? null : processUsage(process.pid);
  }

  async records(): Promise<Records> {
    return readRecords(this.topology, this.paths, this.placed());
  }

  protected async readdress(placed: readonly Placed[]): Promise<void> {
    // Those that run have been told themselves.
    const stopped = allNodes(this.topology).filter(({ id }) => livingProcess(id, this.paths) === null);
    for (const { id } of stopped) this.copyOf(id).readdress(placed);
  }

  async dataSets(): Promise<Record<NodeId, string | null>> {
    return readDataSets(this.topology);
  }

  async pending(id: NodeId): Promise<ConfChange[]> {
    return this.copyOf(id).pending();
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    this.copyOf(id).markApplied(changes);
  }

  async overrule(id: NodeId, first: InitialMaster | null): Promise<void> {
    const node = this.node(id);
    if (first !== null) {
      if (livingProcess(id, this.paths) !== null)
        throw new VedetteError(`telling ${id} who is master: it runs`);
      this.copyOf(id).makeDirs();
      this.copyOf(id).setInitialMaster(first);
    }
    for (const memory of ["started", "sentinels"])
      rmSync(`${this.paths.home(node)}/${memory}`, { force: true });
  }

  async stage(): Promise<Stage> {
    return localStage(this.topology, findBinaries(withPrograms(this.topology)));
  }

  async obstacles(ids: readonly NodeId[]): Promise<string[]> {
    const ports = await takenPorts(ids.map((id) => this.node(id)));
    return [...takenData(this.topology, this.paths), ...ports.map(portSentence)];
  }

  /** Nodes rewrite their configuration where it was when they were started: by now that may be another cluster's place. */
  override async lease(name: string, kind: OperationKind, wait?: LeaseWait): Promise<Lease> {
    const from = movedFrom(this.paths);
    if (from === null || kind === "stop" || !(await this.inspect()).some(({ pid }) => pid !== null))
      return super.lease(name, kind, wait);
    throw new VedetteError(
      `beginning ${name}: the cluster was moved here from ${from} while it ran, and its nodes still write there`,
      { next: "vedette restart --all-at-once" },
    );
  }

  async portOwner(id: NodeId): Promise<string> {
    return portOwner(this.node(id).port) ?? "another process";
  }

  async prepare(id: NodeId, first: InitialMaster | null): Promise<void> {
    const [node, copy] = [this.node(id), this.copyOf(id)];
    copy.makeDirs();
    if (node.kind === "redis") ownData(node, this.paths);
    copy.bringUpToDate(first);
    copy.bringUpToNow(await readForNow(this.store, this.clock.now()));
    await writeStart(this, node);
    if (first?.newborn !== true) return;
    const untilSeconds = Math.ceil((this.clock.now() + NEWBORN_MS) / 1000);
    replaceFile(`${this.paths.home(node)}/newborn`, `${untilSeconds}\n`);
  }

  async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
    const node = this.node(id);
    const running = livingProcess(id, this.paths);
    // The order to start as master is for this start alone: left behind, it would make a master of the next one.
    const starts = running === null || existsSync(this.paths.wait(id));
    if (options.force && starts) replaceFile(this.paths.force(id), "");
    else rmSync(this.paths.force(id), { force: true });
    if (running !== null) return { pid: running.pid, already: true };
    if (!concernsData(await this.pending(id))) await this.prepare(id, null);
    rmSync(this.paths.wait(id), { force: true });
    forgetNote(id, this.paths);
    const dir = this.paths.home(node);
    const pid = await spawnClaimed({ id, script: [this.paths.script, dir], dir }, this.paths, (end) =>
      this.endings.set(id, end),
    );
    return { pid, already: false };
  }

  async droppedNodes(): Promise<NodeId[]> {
    return pidFiles(this.paths).filter(
      (id) => !isOurs(this.topology, id) && livingProcess(id, this.paths) !== null,
    );
  }

  async stop(id: NodeId, mode: StopMode, deadlineMs: number): Promise<StopResult> {
    const node = findNode(this.topology, id); // null for one that the topology has dropped
    const begun = this.clock.monotonic();
    const ms = () => Math.round(this.clock.monotonic() - begun);
    const target = livingProcess(id, this.paths);
    if (target === null) return { node: id, how: "already", ms: 0 };
    const served = !existsSync(this.paths.wait(id));
    const progress = async () => (await this.progress(id))?.done;
    const remind = mode !== "kill" ? reminder(target.pid, this.clock) : () => {};
    const ended = async () => {
      if (livingProcess(id, this.paths) === null) return true;
      remind();
      return false;
    };
    const gone = () => until(ended, { deadlineMs, everyMs: mode === "briefly" ? 5 : 20, progress });
    if (mode !== "kill") {
      // A stopped (SIGSTOP) process sees SIGTERM only once it goes on.
      signal(target.pid, "SIGTERM");
      signal(target.pid, "SIGCONT");
      if (await gone()) {
        // A node that only waited to start has saved nothing: how it ended before is what counts.
        if (node?.kind === "redis" && served) replaceFile(`${this.paths.home(node)}/clean-stop`, "");
        return { node: id, how: "graceful", ms: ms() };
      }
      if (node?.kind === "redis" && !(await this.startsFromAppendOnly(id)))
        throw notSaved(id, deadlineMs, this.logTail(id));
    }
    signal(target.pid, "SIGKILL");
    if (await gone()) return { node: id, how: "killed", ms: ms() };
    throw new VedetteError(`stopping ${id}: pid ${target.pid} survived SIGKILL for ${deadlineMs} ms`, {
      next: "a process that cannot be killed waits for a disk or a network file system: look at `dmesg`",
    });
  }

  async fault(id: NodeId, fault: ProcessFault): Promise<void> {
    const target = livingProcess(this.node(id).id, this.paths);
    if (fault === "disconnect" || fault === "reconnect")
      throw new VedetteError(`cutting ${id} off: a process of this machine has no network of its own`);
    if (target === null) throw new VedetteError(`sending ${SIGNALS[fault]} to ${id}: it has no process`);
    signal(target.pid, SIGNALS[fault]);
  }

  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    replaceFile(this.paths.hold(id), holdLine(untilMs, reason));
  }

  async isHeld(id: NodeId): Promise<boolean> {
    return isHoldActive(readText(this.paths.hold(id)), this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    rmSync(this.paths.hold(id), { force: true });
  }

  async program(name: RedisProgram, use: ProgramUse = {}): Promise<Program> {
    return programHere(this.topology, this.secrets, name, use);
  }

  async ranBy(id: NodeId): Promise<string | null> {
    const process = livingProcess(id, this.paths);
    return process === null ? null : keptPrograms(process.pid, this.paths);
  }

  async ownedResources(): Promise<OwnedResource[]> {
    return ownedResources(this.topology, this.paths).map((name) => ({ kind: "path", name }));
  }

  async delete({ name }: OwnedResource): Promise<void> {
    await removeTree(name);
  }

  /** How the node's last process ended, if this very process started it, or the kernel did it. */
  endingOf(id: NodeId, pid: number | null): string | null {
    const ended = namedIn(this.paths.pid(id));
    const forMemory = ended === null || ended.pid !== pid ? null : endedForMemory(ended);
    return forMemory ?? this.endings.get(id) ?? null;
  }

  async logFiles(id: NodeId): Promise<string[]> {
    return logFilesOf(this.paths.log(id));
  }

  async place(): Promise<PlaceFacts> {
    return { programs: await programsHere(this.topology), docker: null };
  }

  async healthCommands(): Promise<ReadonlyMap<NodeId, null>> {
    return new Map();
  }

  /** The last lines of a node's log as an appendix to an error message, or "". */
  logTail(id: NodeId): string {
    return logTail(this.node(id).id, this.paths);
  }

  private copyOf(id: NodeId): LocalCopy {
    return new LocalCopy(this, this.node(id));
  }
}
