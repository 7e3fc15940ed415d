import { join } from "node:path";
import type { LetIn } from "../secrets.ts";
import { applyChanges, type ConfChange } from "../../render/merge-conf.ts";
import { renderRedisConf } from "../../render/redis-conf.ts";
import { renderSentinelConf } from "../../render/sentinel-conf.ts";
import type { ClusterNode, Topology } from "../../topology/model.ts";
import { readdressed, startedAnywhere, withPlaces, type Memory, type Placed } from "../readdress.ts";
import type { InitialMaster } from "../node-host.ts";
import { makeDir, readNonEmptyText, readText, replaceFile } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { asOfNow, type ForNow } from "../for-now.ts";
import {
  appointed,
  broughtUpToDate,
  nextText,
  confLine,
  pendingIn,
  workingTemplate,
  type WorkingCopy,
} from "../working-text.ts";

/** Of whom the nodes are. */
export interface CopyPlace {
  topology: Topology;
  paths: StatePaths;
  secrets: LetIn;
}

/** The working copy of a node of this machine, and what the node remembers beside it. */
export class LocalCopy {
  private readonly topology: Topology;
  private readonly files: Record<"live" | "installed" | "started", string>;

  constructor(
    private readonly place: CopyPlace,
    private readonly node: ClusterNode,
  ) {
    const { topology, paths } = place;
    const live = paths.conf(node);
    this.topology = topology;
    this.files = { live, installed: `${live}.rendered`, started: join(paths.home(node), "started") };
  }

  makeDirs(): void {
    const { paths } = this.place;
    makeDir(paths.home(this.node));
    if (this.node.kind === "redis") makeDir(this.node.dataDir);
    makeDir(paths.logs);
    makeDir(paths.run);
  }

  /** Changes of the topology since it was last brought up to date. Empty without a copy. */
  pending(): ConfChange[] {
    return pendingIn(this.read(), this.template());
  }

  /** The configuration with which the node would start after an `up`; null without a copy. */
  next(): string | null {
    return nextText(this.read(), this.template());
  }

  /** Makes it if there is none, else carries over what changed; never overwrites it. */
  bringUpToDate(first: InitialMaster | null): void {
    const [copy, next] = [this.read(), this.template()];
    const live = broughtUpToDate(this.topology, this.node, copy, next, first);
    if (live !== copy.live) replaceFile(this.files.live, live);
    replaceFile(this.files.installed, next);
  }

  /** Has that of a node that is about to start say what holds for now. */
  bringUpToNow(forNow: ForNow): void {
    const conf = readNonEmptyText(this.files.live);
    if (conf === null) return;
    const next = asOfNow(this.topology, this.node, conf, forNow);
    if (next !== conf) replaceFile(this.files.live, next);
  }

  /** Overrules what a stopped node remembers of roles and epochs. */
  setInitialMaster(first: InitialMaster): void {
    const next = this.template();
    replaceFile(this.files.live, appointed(this.topology, this.node, this.read(), next, first));
    replaceFile(this.files.installed, next);
  }

  /** The node's notes, with the others where they are now. */
  readdressed(placed: readonly Placed[]): Memory {
    return readdressed(this.topology, this.memory(), placed);
  }

  /** Writes that down, for a stopped node. */
  readdress(placed: readonly Placed[]): void {
    const { conf, started } = this.readdressed(placed);
    if (started !== null) replaceFile(this.files.started, started);
    if (conf !== null) replaceFile(this.files.live, conf);
  }

  /** Has a node that is to be told of its master's new address not take that for a failover at its next start. */
  expectNewPlace(): void {
    const { conf, started } = this.memory();
    if (conf !== null && started !== null) replaceFile(this.files.started, startedAnywhere(conf, started));
  }

  /** Notes that a running node has taken these changes, and no others, and that all nodes are where the topology has them. */
  markTaken(changes: readonly ConfChange[]): void {
    const { live } = this.read();
    if (live !== null) replaceFile(this.files.live, withPlaces(this.topology, live));
    this.markApplied(changes);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  markApplied(changes?: readonly ConfChange[]): void {
    const { installed } = this.read();
    if (changes === undefined) replaceFile(this.files.installed, this.template());
    else if (installed !== null) replaceFile(this.files.installed, applyChanges(installed, changes));
  }

  /** The rendered configuration plus what only this machine knows. */
  private template(): string {
    const { topology, node, place } = this;
    const rendered =
      node.kind === "redis"
        ? renderRedisConf(topology, node, { paths: "absolute" })
        : renderSentinelConf(topology, node, { paths: "absolute" });
    const own = [confLine("logfile", [place.paths.log(node.id)])];
    return workingTemplate(topology, node, rendered, own, place.secrets);
  }

  private read(): WorkingCopy {
    return { live: readNonEmptyText(this.files.live), installed: readNonEmptyText(this.files.installed) };
  }

  private memory(): Memory {
    return { conf: readNonEmptyText(this.files.live), started: readText(this.files.started) };
  }
}
