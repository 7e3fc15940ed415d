import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import type { ConfigMap, Pod } from "kubernetes-types/core/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import { until, type Clock } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { untouched } from "../../errors.ts";
import { metadata } from "../../render/kubernetes/objects.ts";
import { NOTES, STEWARD } from "../../render/kubernetes/steward.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import type { Lease, LeaseWait, Note } from "../cluster-store.ts";
import { FileStore } from "../state/file-store.ts";
import { readText, replaceFile } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { orNull, type KubernetesApi } from "./api.ts";
import { PodLease, TAKEN_WITHIN_MS } from "./pod-lease.ts";

/** Directories of the state whose notes anybody may read: not `secrets`. */
const OPEN = ["", "run", "plans"];
/** The key of such a note in the ConfigMap: its path with dots, for a key has no slashes. */
const KEY = /^(?:(run|plans)\.)?([\w-]+\.json)$/;

/**
 * The shared state, as objects of Kubernetes: a Lease says which pod may change the cluster, and a ConfigMap has the notes, so that both
 * outlive the steward's machine and its disk. Within that pod all is as on any machine: notes are read from their files, and operations take
 * turns by claims. docs/decisions/lease-and-notes.md has why.
 */
export class ObjectStore extends FileStore {
  private readonly podLease: PodLease;
  private readonly notes: string;
  /** Changes of the ConfigMap go one after the other. */
  private sent: Promise<unknown> = Promise.resolve();

  /** @param pod the uid of the one in which we run */
  constructor(
    topology: Topology,
    paths: StatePaths,
    clock: Clock,
    private readonly api: Pick<KubernetesApi, "json">,
    pod: string,
  ) {
    super(topology, paths, clock);
    this.podLease = new PodLease(api, objectName(topology.name, STEWARD), pod, clock);
    this.notes = `configmaps/${objectName(topology.name, NOTES)}`;
  }

  /** For the steward, before all else: makes the cluster this pod's, and gives a new disk the notes. Returns the Lease, which it has to keep. */
  async takeOver(report: (line: string) => void): Promise<PodLease> {
    const doing = `taking over the notes of ${this.topology.name}`;
    const own = await this.ownedLikeOurPod(doing);
    await this.podLease.take(own(STEWARD), report);
    // Applied, since the right to create cannot be given for one name alone otherwise.
    const change = { apiVersion: "v1", kind: "ConfigMap", metadata: own(NOTES) };
    const { data = {} } = (await this.api.json(this.notes, { doing, method: "APPLY", change })) as ConfigMap;
    if (!existsSync(this.paths.marker)) this.bringBack(data);
    const gone = Object.fromEntries(Object.keys(data).map((key) => [key, null]));
    await this.send({ ...gone, ...this.entriesOf(this.files()) });
    return this.podLease;
  }

  override async lease(name: string, kind: OperationKind, wait: LeaseWait = {}): Promise<Lease> {
    // Repairs are the steward's, which does not outlive its Lease; and clients wait for them.
    if (kind !== "repair") await this.awaitTakenOver(name, wait);
    return super.lease(name, kind, wait);
  }

  /** Kubernetes first: what it refuses is not written down, and so not begun. Nobody waits for a note that may be lost anyway. */
  override async write<T>(note: Note<T>, value: T | null, options = { synced: true }): Promise<void> {
    const key = keyOf(`${note.name}.json`);
    if (KEY.test(key)) {
      const sending = this.send({ [key]: value === null ? null : JSON.stringify(value) });
      if (options.synced) await sending;
    }
    await super.write(note, value, options);
  }

  /** Has a file that the runtime writes itself outlive the disk, too. */
  async keep(file: string): Promise<void> {
    await this.send(this.entriesOf([file]));
  }

  private async awaitTakenOver(operation: string, { onWait, signal }: LeaseWait): Promise<void> {
    const isOurs = async () => existsSync(this.paths.marker) && this.podLease.isOurs();
    if (await isOurs()) return;
    onWait?.("the steward, which takes over from the pod before it");
    const patience = {
      deadlineMs: TAKEN_WITHIN_MS,
      everyMs: 500,
      clock: this.clock,
      ...(signal && { signal }),
    };
    if (await until(isOurs, patience)) return;
    signal?.throwIfAborted();
    const lease = objectName(this.topology.name, STEWARD);
    throw untouched(
      `beginning ${operation}: this pod does not have the Lease ${lease}`,
      `see who has: kubectl get lease ${lease}, vedette logs steward`,
    );
  }

  /** They end with the steward's StatefulSet, and Argo CD takes them for its children, not for drift. */
  private async ownedLikeOurPod(doing: string): Promise<(what: string) => ObjectMeta> {
    const pod = (await this.api.json(`pods/${objectName(this.topology.name, STEWARD)}-0`, { doing })) as Pod;
    const owners = pod.metadata?.ownerReferences ?? [];
    const ownerReferences = owners.map(({ apiVersion, kind, name, uid }) => ({
      apiVersion,
      kind,
      name,
      uid,
    }));
    return (what) => ({ ...metadata(this.topology, what, STEWARD), ownerReferences });
  }

  /** The marker last: until it is there the disk counts as new. */
  private bringBack(data: Readonly<Record<string, string>>): void {
    const notes = Object.entries(data).flatMap(([key, text]) => {
      const [, dir = "", name] = KEY.exec(key) ?? [];
      return name === undefined ? [] : [{ file: join(this.paths.root, dir, name), text }];
    });
    const isMarker = ({ file }: { file: string }) => Number(file === this.paths.marker);
    for (const { file, text } of notes.toSorted((a, b) => isMarker(a) - isMarker(b))) replaceFile(file, text);
  }

  /** Without what the steward finds out anew with each look. */
  private files(): string[] {
    const { root, positions, supervision } = this.paths;
    return OPEN.map((dir) => join(root, dir))
      .filter((dir) => existsSync(dir))
      .flatMap((dir) => readdirSync(dir).map((name) => join(dir, name)))
      .filter((file) => file.endsWith(".json") && file !== positions && file !== supervision);
  }

  private entriesOf(files: readonly string[]): Record<string, string | null> {
    return Object.fromEntries(files.map((file) => [keyOf(relative(this.paths.root, file)), readText(file)]));
  }

  /** Where there is no ConfigMap the next steward makes one of the files. */
  private send(data: Record<string, string | null>): Promise<unknown> {
    const doing = `keeping the notes of ${this.topology.name}`;
    const patch = () =>
      this.api.json(this.notes, { doing, method: "PATCH", change: { data } }).catch(orNull(404));
    const sending = this.sent.then(patch);
    this.sent = sending.catch(() => {}); // whoever waits for it is told
    return sending;
  }
}

const keyOf = (path: string) => path.replace("/", ".");
