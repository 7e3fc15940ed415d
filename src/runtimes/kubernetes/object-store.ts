import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import type { ConfigMap, Pod } from "kubernetes-types/core/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import { pollUntil, type Clock } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { createRefusalError } from "../../errors.ts";
import { buildObjectMetadata } from "../../render/kubernetes/objects.ts";
import { STATE_CONFIG_MAP_SUFFIX, SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import type { Lease, LeaseWaitOptions, StateRecord } from "../cluster-store.ts";
import { FileStore } from "../state/file-store.ts";
import { readText, replaceFile } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { nullOnStatus, type KubernetesApi } from "./api.ts";
import { PodLease, LEASE_TAKEOVER_TIMEOUT_MS } from "./pod-lease.ts";

/** Directories of the state whose notes anybody may read: not `secrets`. */
const PUBLIC_STATE_DIRS = ["", "run", "plans"];
/** The key of such a note in the ConfigMap: its path with dots, for a key has no slashes. */
const RECORD_KEY_PATTERN = /^(?:(run|plans)\.)?([\w-]+\.json)$/;

/**
 * The shared state, as objects of Kubernetes: a Lease says which pod may change the cluster, and a ConfigMap has the notes, so that both
 * outlive the steward's machine and its disk. Within that pod all is as on any machine: notes are read from their files, and operations take
 * turns by claims. docs/decisions/lease-and-notes.md has why.
 */
export class KubernetesStore extends FileStore {
  private readonly podLease: PodLease;
  private readonly configMapPath: string;
  /** Changes of the ConfigMap go one after the other. */
  private updateQueue: Promise<unknown> = Promise.resolve();

  /** @param pod the uid of the one in which we run */
  constructor(
    topology: Topology,
    paths: StatePaths,
    clock: Clock,
    private readonly api: Pick<KubernetesApi, "json">,
    podUid: string,
  ) {
    super(topology, paths, clock);
    this.podLease = new PodLease(
      api,
      getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT),
      podUid,
      clock,
    );
    this.configMapPath = `configmaps/${getKubernetesObjectName(topology.name, STATE_CONFIG_MAP_SUFFIX)}`;
  }

  /** For the steward, before all else: makes the cluster this pod's, and gives a new disk the notes. Returns the Lease, which it has to keep. */
  async takeOver(report: (line: string) => void): Promise<PodLease> {
    const action = `taking over the notes of ${this.topology.name}`;
    const buildMetadata = await this.createMetadataBuilder(action);
    await this.podLease.acquire(buildMetadata(SUPERVISOR_COMPONENT), report);
    // Applied, since the right to create cannot be given for one name alone otherwise.
    const body = { apiVersion: "v1", kind: "ConfigMap", metadata: buildMetadata(STATE_CONFIG_MAP_SUFFIX) };
    const { data = {} } = (await this.api.json(this.configMapPath, {
      action,
      method: "APPLY",
      body,
    })) as ConfigMap;
    if (!existsSync(this.paths.marker)) this.restoreFiles(data);
    const deletions = Object.fromEntries(Object.keys(data).map((key) => [key, null]));
    await this.patchConfigMap({ ...deletions, ...this.readEntries(this.listMirroredFiles()) });
    return this.podLease;
  }

  override async acquireLease(
    name: string,
    kind: OperationKind,
    wait: LeaseWaitOptions = {},
  ): Promise<Lease> {
    // Repairs are the steward's, which does not outlive its Lease; and clients wait for them.
    if (kind !== "repair") await this.waitForTakeover(name, wait);
    return super.acquireLease(name, kind, wait);
  }

  /** Kubernetes first: what it refuses is not written down, and so not begun. Nobody waits for a note that may be lost anyway. */
  override async write<T>(
    record: StateRecord<T>,
    value: T | null,
    options = { synced: true },
  ): Promise<void> {
    const key = toConfigMapKey(`${record.name}.json`);
    if (RECORD_KEY_PATTERN.test(key)) {
      const sending = this.patchConfigMap({ [key]: value === null ? null : JSON.stringify(value) });
      if (options.synced) await sending;
    }
    await super.write(record, value, options);
  }

  /** Has a file that the runtime writes itself outlive the disk, too. */
  async persistFile(file: string): Promise<void> {
    await this.patchConfigMap(this.readEntries([file]));
  }

  private async waitForTakeover(operation: string, { onWait, signal }: LeaseWaitOptions): Promise<void> {
    const hasTakenOver = async () => existsSync(this.paths.marker) && this.podLease.isHolder();
    if (await hasTakenOver()) return;
    onWait?.("the steward, which takes over from the pod before it");
    const pollOptions = {
      timeoutMs: LEASE_TAKEOVER_TIMEOUT_MS,
      intervalMs: 500,
      clock: this.clock,
      ...(signal && { signal }),
    };
    if (await pollUntil(hasTakenOver, pollOptions)) return;
    signal?.throwIfAborted();
    const lease = getKubernetesObjectName(this.topology.name, SUPERVISOR_COMPONENT);
    throw createRefusalError(
      `beginning ${operation}: this pod does not have the Lease ${lease}`,
      `see who has: kubectl get lease ${lease}, vedette logs steward`,
    );
  }

  /** They end with the steward's StatefulSet, and Argo CD takes them for its children, not for drift. */
  private async createMetadataBuilder(action: string): Promise<(what: string) => ObjectMeta> {
    const pod = (await this.api.json(
      `pods/${getKubernetesObjectName(this.topology.name, SUPERVISOR_COMPONENT)}-0`,
      { action },
    )) as Pod;
    const owners = pod.metadata?.ownerReferences ?? [];
    const ownerReferences = owners.map(({ apiVersion, kind, name, uid }) => ({
      apiVersion,
      kind,
      name,
      uid,
    }));
    return (suffix) => ({
      ...buildObjectMetadata(this.topology, suffix, SUPERVISOR_COMPONENT),
      ownerReferences,
    });
  }

  /** The marker last: until it is there the disk counts as new. */
  private restoreFiles(data: Readonly<Record<string, string>>): void {
    const records = Object.entries(data).flatMap(([key, text]) => {
      const [, dir = "", name] = RECORD_KEY_PATTERN.exec(key) ?? [];
      return name === undefined ? [] : [{ file: join(this.paths.root, dir, name), text }];
    });
    const isMarker = ({ file }: { file: string }) => Number(file === this.paths.marker);
    for (const { file, text } of records.toSorted((a, b) => isMarker(a) - isMarker(b)))
      replaceFile(file, text);
  }

  /** Without what the steward finds out anew with each look. */
  private listMirroredFiles(): string[] {
    const { root, positions, restartState } = this.paths;
    return PUBLIC_STATE_DIRS.map((dir) => join(root, dir))
      .filter((dir) => existsSync(dir))
      .flatMap((dir) => readdirSync(dir).map((name) => join(dir, name)))
      .filter((file) => file.endsWith(".json") && file !== positions && file !== restartState);
  }

  private readEntries(files: readonly string[]): Record<string, string | null> {
    return Object.fromEntries(
      files.map((file) => [toConfigMapKey(relative(this.paths.root, file)), readText(file)]),
    );
  }

  /** Where there is no ConfigMap the next steward makes one of the files. */
  private patchConfigMap(data: Record<string, string | null>): Promise<unknown> {
    const action = `keeping the notes of ${this.topology.name}`;
    const patch = () =>
      this.api.json(this.configMapPath, { action, method: "PATCH", body: { data } }).catch(nullOnStatus(404));
    const sending = this.updateQueue.then(patch);
    this.updateQueue = sending.catch(() => {}); // whoever waits for it is told
    return sending;
  }
}

const toConfigMapKey = (path: string) => path.replace("/", ".");
