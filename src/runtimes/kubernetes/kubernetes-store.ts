import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import type { ConfigMap, Pod } from "kubernetes-types/core/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import { pollUntil, type Clock } from "../../base/clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import {
  buildObjectMetadata,
  STATE_CONFIG_MAP_SUFFIX,
  SUPERVISOR_COMPONENT,
} from "../../render/kubernetes/object-helpers.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import type { Lease, LeaseWaitOptions, StateRecord } from "../../state/cluster-store.ts";
import { FileClusterStore } from "../control-plane/file-store.ts";
import { readText, replaceFile } from "../../state/state-files.ts";
import { assertMarkerFormatSupported } from "../../state/state-format.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { nullOnHttpStatus, type KubernetesApi } from "./kubernetes-api.ts";
import { SupervisorPodLease, LEASE_TAKEOVER_TIMEOUT_MS } from "./pod-lease.ts";

/** The state directories whose records are not confidential. This excludes `secrets`. */
const PUBLIC_STATE_DIRS = ["", "run", "plans"];
/**
 * Matches the ConfigMap key of a non-confidential state record. The key is the record's path with dots,
 * because keys cannot contain slashes.
 */
const RECORD_KEY_PATTERN = /^(?:(run|plans)\.)?([\w-]+\.json)$/;

/**
 * Stores the shared state in Kubernetes objects, so that it survives the loss of the supervisor's host and
 * volume. A Lease determines which pod may change the cluster, and a ConfigMap holds the state records.
 * Within that pod the store works as on any host: records are read from files, and locks serialize
 * operations. See docs/decisions/lease-and-state-records.md.
 */
export class KubernetesClusterStore extends FileClusterStore {
  private readonly podLease: SupervisorPodLease;
  private readonly configMapPath: string;
  /** Serializes the updates of the ConfigMap. */
  private updateQueue: Promise<unknown> = Promise.resolve();

  /** @param podUid the UID of the pod that this process runs in */
  constructor(
    topology: Topology,
    paths: StatePaths,
    clock: Clock,
    private readonly api: Pick<KubernetesApi, "json">,
    podUid: string,
  ) {
    super(topology, paths, clock);
    this.podLease = new SupervisorPodLease(
      api,
      getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT),
      podUid,
      clock,
    );
    this.configMapPath = `configmaps/${getKubernetesObjectName(topology.name, STATE_CONFIG_MAP_SUFFIX)}`;
  }

  /**
   * Acquires the Kubernetes Lease for this pod and restores the state records if the volume has no intact marker. The
   * supervisor must call it before anything else, and must keep renewing the returned Lease.
   */
  async takeOver(report: (line: string) => void): Promise<SupervisorPodLease> {
    const action = `taking over the state records of ${this.topology.name}`;
    const buildMetadata = await this.createMetadataBuilder(action);
    await this.podLease.acquire(buildMetadata(SUPERVISOR_COMPONENT), report);
    // Use server-side apply, because RBAC cannot otherwise restrict the `create` permission to one name.
    const body = { apiVersion: "v1", kind: "ConfigMap", metadata: buildMetadata(STATE_CONFIG_MAP_SUFFIX) };
    const { data = {} } = (await this.api.json(this.configMapPath, {
      action,
      method: "APPLY",
      body,
    })) as ConfigMap;
    if (readStateDirMarker(this.paths) === null) this.restoreFiles(data);
    const deletions = Object.fromEntries(Object.keys(data).map((key) => [key, null]));
    await this.patchConfigMap({ ...deletions, ...this.readEntries(this.listMirroredFiles()) });
    return this.podLease;
  }

  override async acquireLease(
    name: string,
    kind: OperationKind,
    wait: LeaseWaitOptions = {},
  ): Promise<Lease> {
    // Repairs skip this check: they run in the supervisor, which exits when it loses the Lease, and clients
    // are waiting for them.
    if (kind !== "repair") await this.waitForTakeover(name, wait);
    return super.acquireLease(name, kind, wait);
  }

  /**
   * Writes the record to the ConfigMap before the file, so that work is neither recorded nor started if
   * Kubernetes rejects it. An unsynced write does not wait for Kubernetes, because it may be lost anyway.
   */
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

  /**
   * Copies a file that the runtime writes directly to the ConfigMap, so that it also survives the loss of the
   * volume.
   */
  async persistFile(file: string): Promise<void> {
    await this.patchConfigMap(this.readEntries([file]));
  }

  private async waitForTakeover(operation: string, { onWait, signal }: LeaseWaitOptions): Promise<void> {
    const hasTakenOver = async () => existsSync(this.paths.marker) && this.podLease.isHolder();
    if (await hasTakenOver()) return;
    onWait?.("the supervisor to take over from the previous pod");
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
      `starting ${operation}: this pod does not hold the Lease ${lease}`,
      advise`run ${shell`kubectl get lease ${lease}`} and ${vedette`logs supervisor`} to find the holder`,
    );
  }

  /**
   * Returns a builder for object metadata with the same owner as the supervisor's pod. The objects are then
   * deleted with the supervisor's StatefulSet, and Argo CD treats them as its children instead of drift.
   */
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

  /**
   * Restores the state files from the ConfigMap. The marker is written last, because the volume counts as new
   * until it exists.
   */
  private restoreFiles(data: Readonly<Record<string, string>>): void {
    const records = Object.entries(data).flatMap(([key, text]) => {
      const [, dir = "", name] = RECORD_KEY_PATTERN.exec(key) ?? [];
      return name === undefined ? [] : [{ file: join(this.paths.root, dir, name), text }];
    });
    const isMarker = ({ file }: { file: string }) => Number(file === this.paths.marker);
    assertMarkerFormatSupported(this.paths.marker, tryParseJson(records.find(isMarker)?.text ?? "null"));
    for (const { file, text } of records.toSorted((a, b) => isMarker(a) - isMarker(b)))
      replaceFile(file, text);
  }

  /** Lists the state files to mirror. Omits those that the supervisor regenerates with every observation. */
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

  /**
   * Patches the ConfigMap. A missing ConfigMap is ignored, because the next supervisor recreates it from the
   * files.
   */
  private patchConfigMap(data: Record<string, string | null>): Promise<unknown> {
    const action = `saving the state records of ${this.topology.name}`;
    const patch = () =>
      this.api
        .json(this.configMapPath, { action, method: "PATCH", body: { data } })
        .catch(nullOnHttpStatus(404));
    const sending = this.updateQueue.then(patch);
    this.updateQueue = sending.catch(() => {}); // the caller receives the error through the returned promise
    return sending;
  }
}

const toConfigMapKey = (path: string) => path.replace("/", ".");
