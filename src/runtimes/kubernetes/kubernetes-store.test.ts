import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Clock } from "../../base/clock.ts";
import { PREVIOUS_BINARY_RECORD, TEST_ALERT_RECORD } from "../../state/state-records.ts";
import { EXTERNAL_MASTER_LOGIN_RECORD } from "../../state/adoption-records.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { KubernetesApiError, type KubernetesApi } from "./kubernetes-api.ts";
import { saveKeyDigests, saveLostWrites, type LostWrites } from "../../state/lost-writes-store.ts";
import { KubernetesClusterStore } from "./kubernetes-store.ts";

/** Tests timings and races that test/kubernetes/ cannot control, with a minimal fake API server. */

interface StoredObject {
  metadata?: { resourceVersion?: string };
  data?: Record<string, string | null>;
}

let lease: StoredObject | null;
let configMapData: Record<string, string | null>;

const fakeApiServer: KubernetesApi["json"] = async (path, { method, body }) => {
  const sent: StoredObject = body ?? {};
  if (path.startsWith("pods/")) return {};
  if (path.startsWith("configmaps/")) {
    configMapData = Object.fromEntries(
      Object.entries({ ...configMapData, ...sent.data }).filter(([, text]) => text !== null),
    );
    return { data: configMapData };
  }
  const version = lease?.metadata?.resourceVersion;
  if (method === "PUT" && sent.metadata?.resourceVersion !== version)
    throw new KubernetesApiError("conflict", 409);
  if (method === "PUT") lease = { ...sent, metadata: { resourceVersion: `${Number(version ?? 0) + 1}` } };
  if (lease === null) throw new KubernetesApiError("not found", 404);
  return lease;
};

const clock: Clock = {
  now: () => Date.now(),
  monotonic: () => Date.now(),
  sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
};

beforeEach(() => {
  [lease, configMapData] = [null, {}];
  vi.useFakeTimers();
});
afterEach(() => vi.useRealTimers());

/** Creates a supervisor pod with a new volume. */
function createPod(uid: string) {
  const topology = {
    ...buildDefaultCluster().topology,
    stateDir: mkdtempSync(join(tmpdir(), "vedette-pod-")),
  };
  onTestFinished(() => rmSync(topology.stateDir, { recursive: true }));
  const paths = getStatePaths(topology);
  const api = { json: fakeApiServer };
  const store = new KubernetesClusterStore(topology, paths, clock, api, uid);
  const shutdown = new AbortController();
  const tenure = { from: Infinity, until: Infinity, lossReason: "" };
  const start = async () => {
    const held = await store.takeOver(() => {});
    tenure.from = Date.now();
    held
      .keepRenewed(shutdown.signal)
      .catch((error: unknown) => Object.assign(tenure, { until: Date.now(), lossReason: String(error) }));
    writeStateDirMarker(topology, paths);
    await store.persistFile(paths.marker);
  };
  const disconnect = () => (api.json = () => Promise.reject(new Error("the request timed out")));
  return { store, paths, api, tenure, start, disconnect, shutdown };
}

const advanceSeconds = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1_000);

describe("Kubernetes Lease", () => {
  it("grants the Lease to one of two pods that start together, and refuses operations in the other", async () => {
    const [one, other] = [createPod("one"), createPod("other")];
    writeStateDirMarker({ ...buildDefaultCluster().topology, stateDir: other.paths.root }, other.paths);
    void Promise.all([one.start(), other.start()]);
    const refused = other.store.acquireLease("switchover", "move-master").catch(String);
    await advanceSeconds(600);
    expect([one.tenure.until, other.tenure.from]).toEqual([Infinity, Infinity]);
    expect(await refused).toContain("does not hold the Lease");
    expect(await one.store.acquireLease("switchover", "move-master")).toMatchObject({ token: 1 });
  });

  it("makes a disconnected pod give up the Lease before the next pod acquires it", async () => {
    const [old, next] = [createPod("old"), createPod("next")];
    await old.start();
    old.disconnect();
    void next.start();
    await advanceSeconds(60);
    expect(old.tenure.lossReason).toContain("could not renew the Lease");
    expect(old.tenure.until).toBeLessThan(next.tenure.from);
    expect(next.tenure.from).toBeLessThan(Infinity);
  });

  it("keeps the Lease with a pod whose API responses were lost briefly", async () => {
    const holder = createPod("own");
    await holder.start();
    holder.api.json = (...args) => fakeApiServer(...args).then(() => Promise.reject(new Error("lost")));
    await advanceSeconds(10);
    holder.api.json = fakeApiServer;
    await advanceSeconds(60);
    expect(holder.tenure.lossReason).toBe("");
  });
});

describe("state records", () => {
  const previousBinary = { by: "redis:7", version: null };

  it("restores records and the cluster ID to a new volume, except secrets, user keys and deleted records", async () => {
    const [old, next] = [createPod("old"), createPod("next")];
    await old.start();
    await old.store.write(PREVIOUS_BINARY_RECORD, previousBinary);
    await old.store.write(PREVIOUS_BINARY_RECORD, null);
    await old.store.write(TEST_ALERT_RECORD, { id: "a", until: 1 }, { synced: false });
    await old.store.write(EXTERNAL_MASTER_LOGIN_RECORD, {
      masteruser: "",
      masterauth: "",
      username: null,
      password: "ancient",
    });
    await saveKeyDigests(old.store, { id: "20260101-000000-a" }, { "0:an ancient key": null });
    await saveLostWrites(old.store, { id: "20260101-000000-a", cause: "ancient" } as LostWrites);
    old.shutdown.abort();
    await advanceSeconds(5);
    expect(JSON.stringify(configMapData)).not.toContain("ancient");
    await next.start(); // must finish immediately, because the fake clock does not advance
    expect(await next.store.read(TEST_ALERT_RECORD)).toEqual({ id: "a", until: 1 });
    expect(await next.store.read(PREVIOUS_BINARY_RECORD)).toBeNull();
    const readClusterId = ({ paths }: typeof old) =>
      /"id": "[\w-]{36}"/.exec(readFileSync(paths.marker, "utf8"))![0];
    expect(readClusterId(next)).toBe(readClusterId(old));
  });

  it("refuses to restore the records of another schema to a new volume", async () => {
    const pod = createPod("new");
    const records = { "cluster.json": '{"schema":99}', "run.pause.json": "{}" };
    configMapData = { ...records };
    await expect(pod.start()).rejects.toThrow("a later version of Vedette");
    expect([existsSync(pod.paths.marker), existsSync(pod.paths.pause)]).toEqual([false, false]);
    expect(configMapData).toEqual(records);
  });

  it("replaces the ConfigMap's records with those of an existing volume", async () => {
    const holder = createPod("own");
    await holder.start();
    await holder.store.write(PREVIOUS_BINARY_RECORD, previousBinary);
    await holder.store.write(EXTERNAL_MASTER_LOGIN_RECORD, {
      masteruser: "",
      masterauth: "",
      username: null,
      password: "ancient",
    });
    configMapData = { "run.pause.json": "{}" };
    await holder.store.takeOver(() => {});
    expect(Object.keys(configMapData).toSorted()).toEqual(["cluster.json", "previous-binary.json"]);
    expect(existsSync(holder.paths.pause)).toBe(false);
  });

  it("does not write a record locally if the write to Kubernetes fails", async () => {
    const holder = createPod("own");
    await holder.start();
    holder.disconnect();
    await expect(holder.store.write(PREVIOUS_BINARY_RECORD, previousBinary)).rejects.toThrow(
      "the request timed out",
    );
    expect(await holder.store.read(PREVIOUS_BINARY_RECORD)).toBeNull();
  });
});
