import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import type { Clock } from "../../clock.ts";
import { GUEST_LOGIN, RAN_BEFORE, TEST_ALERT } from "../notes.ts";
import { statePaths } from "../state/paths.ts";
import { writeMarker } from "../state/state-dir.ts";
import { Refused, type KubernetesApi } from "./api.ts";
import { noteKeyStates, noteLostWrites, type LostWrites } from "../lost-writes.ts";
import { ObjectStore } from "./object-store.ts";

/** The times and races that test/kubernetes/ cannot choose, with what is used here of an API server. */

interface Kept {
  metadata?: { resourceVersion?: string };
  data?: Record<string, string | null>;
}

let lease: Kept | null;
let notes: Record<string, string | null>;

const server: KubernetesApi["json"] = async (path, { method, change }) => {
  const sent: Kept = change ?? {};
  if (path.startsWith("pods/")) return {};
  if (path.startsWith("configmaps/")) {
    notes = Object.fromEntries(
      Object.entries({ ...notes, ...sent.data }).filter(([, text]) => text !== null),
    );
    return { data: notes };
  }
  const version = lease?.metadata?.resourceVersion;
  if (method === "PUT" && sent.metadata?.resourceVersion !== version) throw new Refused("conflict", 409);
  if (method === "PUT") lease = { ...sent, metadata: { resourceVersion: `${Number(version ?? 0) + 1}` } };
  if (lease === null) throw new Refused("not found", 404);
  return lease;
};

const clock: Clock = {
  now: () => Date.now(),
  monotonic: () => Date.now(),
  sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
};

beforeEach(() => {
  [lease, notes] = [null, {}];
  vi.useFakeTimers();
});
afterEach(() => vi.useRealTimers());

/** A steward's pod with a new disk. */
function pod(uid: string) {
  const topology = { ...seedCluster().topology, stateDir: mkdtempSync(join(tmpdir(), "vedette-pod-")) };
  onTestFinished(() => rmSync(topology.stateDir, { recursive: true }));
  const paths = statePaths(topology);
  const api = { json: server };
  const store = new ObjectStore(topology, paths, clock, api, uid);
  const end = new AbortController();
  const life = { from: Infinity, until: Infinity, why: "" };
  const begin = async () => {
    const held = await store.takeOver(() => {});
    life.from = Date.now();
    held
      .keep(end.signal)
      .catch((error: unknown) => Object.assign(life, { until: Date.now(), why: String(error) }));
    writeMarker(topology, paths);
    await store.keep(paths.marker);
  };
  const cutOff = () => (api.json = () => Promise.reject(new Error("it does not answer")));
  return { store, paths, api, life, begin, cutOff, end };
}

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1_000);

describe("the Lease", () => {
  it("goes to one of two pods that begin at once, and the other begins no operation", async () => {
    const [one, other] = [pod("one"), pod("other")];
    writeMarker({ ...seedCluster().topology, stateDir: other.paths.root }, other.paths);
    void Promise.all([one.begin(), other.begin()]);
    const refused = other.store.lease("switchover", "move-master").catch(String);
    await pass(600);
    expect([one.life.until, other.life.from]).toEqual([Infinity, Infinity]);
    expect(await refused).toContain("does not have the Lease");
    expect(await one.store.lease("switchover", "move-master")).toMatchObject({ token: 1 });
  });

  it("is given up by a pod that is cut off before the next one takes it", async () => {
    const [old, next] = [pod("old"), pod("next")];
    await old.begin();
    old.cutOff();
    void next.begin();
    await pass(60);
    expect(old.life.why).toContain("runs out");
    expect(old.life.until).toBeLessThan(next.life.from);
    expect(next.life.from).toBeLessThan(Infinity);
  });

  it("stays with a pod whose answers were lost for a while", async () => {
    const own = pod("own");
    await own.begin();
    own.api.json = (...asked) => server(...asked).then(() => Promise.reject(new Error("lost")));
    await pass(10);
    own.api.json = server;
    await pass(60);
    expect(own.life.why).toBe("");
  });
});

describe("notes", () => {
  const ran = { by: "redis:7", version: null };

  it("come to a new disk with the cluster's identity, but for secrets, users' keys and what was taken back", async () => {
    const [old, next] = [pod("old"), pod("next")];
    await old.begin();
    await old.store.write(RAN_BEFORE, ran);
    await old.store.write(RAN_BEFORE, null);
    await old.store.write(TEST_ALERT, { id: "a", until: 1 }, { synced: false });
    await old.store.write(GUEST_LOGIN, {
      masteruser: "",
      masterauth: "",
      username: null,
      password: "ancient",
    });
    await noteKeyStates(old.store, { id: "20260101-000000-a" }, { "0:a key of the ancient kind": null });
    await noteLostWrites(old.store, { id: "20260101-000000-a", cause: "ancient" } as LostWrites);
    old.end.abort();
    await pass(5);
    expect(JSON.stringify(notes)).not.toContain("ancient");
    await next.begin(); // at once, for no time passes here
    expect(await next.store.read(TEST_ALERT)).toEqual({ id: "a", until: 1 });
    expect(await next.store.read(RAN_BEFORE)).toBeNull();
    const idOf = ({ paths }: typeof old) => /"id": "[\w-]{36}"/.exec(readFileSync(paths.marker, "utf8"))![0];
    expect(idOf(next)).toBe(idOf(old));
  });

  it("of a disk that has lived take the place of those in Kubernetes", async () => {
    const own = pod("own");
    await own.begin();
    await own.store.write(RAN_BEFORE, ran);
    await own.store.write(GUEST_LOGIN, {
      masteruser: "",
      masterauth: "",
      username: null,
      password: "ancient",
    });
    notes = { "run.pause.json": "{}" };
    await own.store.takeOver(() => {});
    expect(Object.keys(notes).toSorted()).toEqual(["cluster.json", "ran-before.json"]);
    expect(existsSync(own.paths.pause)).toBe(false);
  });

  it("are not written where Kubernetes does not take them", async () => {
    const own = pod("own");
    await own.begin();
    own.cutOff();
    await expect(own.store.write(RAN_BEFORE, ran)).rejects.toThrow("does not answer");
    expect(await own.store.read(RAN_BEFORE)).toBeNull();
  });
});
