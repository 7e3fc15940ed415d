import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { InMemoryHosts } from "../../../../test/support/fakes/in-memory-hosts.ts";
import { tryReadDir } from "../../../base/file-reads.ts";
import type { OperationKind } from "../../../cluster/snapshot.ts";
import type { ClusterStore, StateRecord } from "../../../state/cluster-store.ts";
import { HostUnreachableError } from "../agent-transport.ts";
import { DELETION_RETENTION_MS } from "./copy-decision.ts";
import { STATE_FORMAT_VERSION } from "../../../state/state-format.ts";
import { getRecordFiles, readRecordCopy } from "./record-files.ts";

const NOTE: StateRecord<string> = {
  name: "run/note",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.string(),
};
const ENTRY: StateRecord<string> = { ...NOTE, name: "lost-writes/1" };
const LIST: StateRecord<string[]> = {
  name: "list",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(z.string()),
  merge: (preferred, other) => [...new Set([...preferred, ...other])].toSorted(),
};
const PAUSE: StateRecord<string> = {
  name: "run/pause",
  scope: "cluster",
  ifDamaged: "rebuild",
  schema: z.string(),
};

/** Reads a record on each host in turn, as a new process. */
async function readOn<T>(hosts: InMemoryHosts, record: StateRecord<T>, names = "abc") {
  const values: (T | null)[] = [];
  for (const name of names) values.push(await hosts.openStore(name).read(record));
  return values;
}

const updateOn = <T>(hosts: InMemoryHosts, name: string, record: StateRecord<T>, value: T | null) =>
  hosts.openStore(name).update(record, () => value);

async function writeWithLease(store: ClusterStore, kind: OperationKind, value: string | null) {
  const lease = await store.acquireLease("test", kind);
  try {
    await store.write(PAUSE, value);
  } finally {
    await lease.release();
  }
}

describe("host records", () => {
  it("are written on an isolated host, and read everywhere after the partition", async () => {
    const hosts = new InMemoryHosts();
    hosts.isolate("a");
    await updateOn(hosts, "a", NOTE, "one");
    expect(await readOn(hosts, NOTE)).toEqual(["one", null, null]);
    hosts.isolate();
    expect(await readOn(hosts, NOTE)).toEqual(["one", "one", "one"]);
  });

  it("prefer a later write although its host's clock is behind, and do not bring a deleted value back", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "a", NOTE, "one");
    hosts.advance(-3_600_000);
    await updateOn(hosts, "b", NOTE, "two");
    expect(await readOn(hosts, NOTE)).toEqual(["two", "two", "two"]);
    hosts.isolate("b");
    await updateOn(hosts, "c", NOTE, null);
    hosts.isolate();
    expect(await readOn(hosts, NOTE)).toEqual([null, null, null]);
  });

  it("keep a value that a deletion had not seen", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "a", NOTE, "one");
    await readOn(hosts, NOTE);
    hosts.isolate("a");
    await updateOn(hosts, "a", NOTE, "unseen");
    for (const value of ["two", "three", null]) await updateOn(hosts, "b", NOTE, value);
    hosts.isolate();
    expect(await readOn(hosts, NOTE)).toEqual(["unseen", "unseen", "unseen"]);
  });

  it("merge concurrent writes, but not a copy that a later write has replaced", async () => {
    const hosts = new InMemoryHosts();
    hosts.isolate("a");
    for (const name of "ab") await updateOn(hosts, name, LIST, [name]);
    hosts.isolate();
    expect(await readOn(hosts, LIST, "c")).toEqual([["a", "b"]]);
    await updateOn(hosts, "c", LIST, ["b"]);
    expect(await readOn(hosts, LIST)).toEqual([["b"], ["b"], ["b"]]);
  });

  it("stay readable on the last survivor, also while its agent is down", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "a", NOTE, "one");
    await readOn(hosts, NOTE, "c");
    hosts.intercept = ({ to }) => Promise.reject(new HostUnreachableError(to, "down"));
    expect(await readOn(hosts, NOTE, "c")).toEqual(["one"]);
  });

  it.each([
    ["an operation", (store: ClusterStore) => store.acquireLease("down", "stop")],
    ["a task", (store: ClusterStore) => store.acquireLock("backup")],
  ])("reach the other hosts at the end of %s, without a reader", async (_, acquire) => {
    const hosts = new InMemoryHosts();
    const store = hosts.openStore("a");
    const lock = await acquire(store);
    await store.write(NOTE, "done");
    await lock.release();
    hosts.isolate("a");
    expect(await readOn(hosts, NOTE, "bc")).toEqual(["done", "done"]);
  });

  it("are current for the next holder of a task lock, although it has just read them", async () => {
    const hosts = new InMemoryHosts();
    const store = hosts.openStore("a");
    await store.read(NOTE);
    await updateOn(hosts, "b", NOTE, "one");
    const lock = await store.acquireLock("archive");
    expect(await store.read(NOTE)).toBe("one");
    await lock.release();
  });

  it.each([
    ["wiped", "a", (hosts: InMemoryHosts) => hosts.wipe("a")],
    ["removed", "d", (hosts: InMemoryHosts) => hosts.setHosts("b", "c", "d")],
  ])("of a %s host reach its replacement, whose next write wins", async (_, next, replace) => {
    const hosts = new InMemoryHosts();
    for (const value of ["one", "two", "three"]) await updateOn(hosts, "a", NOTE, value);
    await readOn(hosts, NOTE);
    replace(hosts);
    expect(await readOn(hosts, NOTE, `bc${next}`)).toEqual(["three", "three", "three"]);
    await updateOn(hosts, next, NOTE, "four");
    expect(await readOn(hosts, NOTE, `bc${next}`)).toEqual(["four", "four", "four"]);
  });

  it("stay deleted after the host that deleted them is wiped", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "a", NOTE, "one");
    await updateOn(hosts, "b", NOTE, null);
    await readOn(hosts, NOTE);
    hosts.wipe("b");
    expect(await readOn(hosts, NOTE, "acb")).toEqual([null, null, null]);
  });

  it("leave no file once every host has seen their deletion", async () => {
    const hosts = new InMemoryHosts();
    const listFiles = () =>
      ["a", "b", "c"].flatMap((name) =>
        readdirSync(hosts.getPaths(name).root, { recursive: true, encoding: "utf8" }).filter((path) =>
          path.includes("lost-writes+"),
        ),
      );
    const passTime = async () => {
      for (let round = 0; round < 4; round += 1) {
        hosts.advance(DELETION_RETENTION_MS);
        await readOn(hosts, ENTRY);
      }
    };
    await updateOn(hosts, "a", ENTRY, "keys");
    await passTime();
    expect(await hosts.openStore("c").listRecords("lost-writes")).toEqual(["1"]);
    hosts.isolate("a");
    await updateOn(hosts, "b", ENTRY, null);
    await passTime();
    hosts.isolate();
    expect(await readOn(hosts, ENTRY)).toEqual([null, null, null]);
    expect(await hosts.openStore("c").listRecords("lost-writes")).toEqual([]);
    await passTime();
    expect(listFiles()).toEqual([]);
  });

  /** Changes the format of the copy that a host has written, as if another version had. */
  function setFormat(hosts: InMemoryHosts, name: string, record: { name: string }, format?: number) {
    const file = getRecordFiles(hosts.getPaths(name).root, record.name).written;
    writeFileSync(file, JSON.stringify({ ...readRecordCopy(file), format }));
  }

  it("keep what a host with the first released format has dropped, and what it has added", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "a", LIST, ["new kind"]);
    await readOn(hosts, LIST);
    hosts.isolate("b");
    await updateOn(hosts, "b", LIST, ["old kind"]);
    setFormat(hosts, "b", LIST, undefined);
    hosts.isolate();
    expect(await readOn(hosts, LIST, "ac")).toEqual([
      ["new kind", "old kind"],
      ["new kind", "old kind"],
    ]);
    await updateOn(hosts, "a", LIST, []);
    expect(await readOn(hosts, LIST, "ac")).toEqual([[], []]);
  });

  it("name a record of a later format as such, unless it can be rebuilt", async () => {
    const hosts = new InMemoryHosts();
    const durable = { ...ENTRY, ifDamaged: { description: "an entry", next: "delete it" } };
    await updateOn(hosts, "a", durable, "one");
    setFormat(hosts, "a", durable, STATE_FORMAT_VERSION + 1);
    await expect(hosts.openStore("b").read(durable)).rejects.toThrow("a later version of Vedette");
    expect(await readOn(hosts, ENTRY, "b")).toEqual(["one"]);
  });

  it("report a corrupt critical record, unless a peer has an intact copy", async () => {
    const hosts = new InMemoryHosts();
    const critical = { ...ENTRY, ifDamaged: { description: "an entry", next: "delete it" } };
    await updateOn(hosts, "a", critical, "one");
    await readOn(hosts, critical);
    writeFileSync(join(hosts.getPaths("a").root, "records", "lost-writes+1.json"), "{");
    await expect(hosts.openStore("a").read(critical)).rejects.toThrow("which records an entry");
    expect(await readOn(hosts, critical, "b")).toEqual(["one"]);
  });

  it.each([
    ["../../../escaped.json", { host: "b", counter: 1, seen: {}, value: "x" }],
    ["run+note.json", { host: "c", counter: 1, seen: {}, value: "x" }],
    ["run+note.json", { host: "b", counter: 1, seen: {}, value: "x".repeat(17 * 1024 ** 2) }],
  ])("from a peer are rejected if the name, the writer or the size is wrong (%#)", async (file, copy) => {
    const hosts = new InMemoryHosts();
    const forged = { stamps: { [file]: "1" }, contents: { [file]: JSON.stringify(copy) } };
    hosts.intercept = async ({ to }, send) =>
      to === "b" ? { ...((await send()) as object), ...forged } : send();
    expect(await readOn(hosts, NOTE, "a")).toEqual([null]);
    const { root } = hosts.getPaths("a");
    expect([existsSync(join(root, "escaped.json")), tryReadDir(join(root, "peers/b/records"))]).toEqual([
      false,
      [],
    ]);
  });
});

describe("calls to peers", () => {
  it("are one per peer for all reads of an observation", async () => {
    const hosts = new InMemoryHosts();
    await updateOn(hosts, "b", NOTE, "one");
    const calls: string[] = [];
    hosts.intercept = ({ to, method }, send) => (calls.push(`${to} ${method}`), send());
    const { clock } = hosts;
    const frozenAt = clock.monotonic();
    clock.monotonic = () => frozenAt;
    const store = hosts.openStore("a");
    await Promise.all([store.read(NOTE), store.read(PAUSE), store.listRecords("lost-writes")]);
    await store.readHistory();
    expect(calls).toEqual(["a records.fetchChanges", "b records.getChanges", "c records.getChanges"]);
  });

  it("delay neither a cluster record, nor a write, nor an event after the first read", async () => {
    const hosts = new InMemoryHosts();
    const store = hosts.openStore("a");
    await store.read(PAUSE);
    hosts.advance(60_000);
    hosts.intercept = ({ to }, send) => (to === "a" ? send() : new Promise(() => {}));
    void store.read(NOTE);
    expect(await store.read(PAUSE)).toBeNull();
    await store.write(NOTE, "one");
    await store.update(NOTE, (before) => `${before} two`);
    await store.appendEvent({ time: 1, kind: "drill", by: "test" });
  });
});

describe("cluster records", () => {
  it("cannot be written without the lease, or created by a repair", async () => {
    const store = new InMemoryHosts().openStore("a");
    await expect(store.write(PAUSE, "one")).rejects.toThrow("without the lease");
    await expect(writeWithLease(store, "repair", "one")).rejects.toThrow("cannot create");
  });

  it("are amended by a repair on an isolated host, and an operation's later write wins", async () => {
    const hosts = new InMemoryHosts();
    await writeWithLease(hosts.openStore("a"), "change", "one");
    hosts.isolate("c");
    await writeWithLease(hosts.openStore("c"), "repair", null);
    expect(await readOn(hosts, PAUSE)).toEqual(["one", "one", null]);
    await writeWithLease(hosts.openStore("a", ["c"]), "change", "two");
    hosts.isolate();
    expect(await readOn(hosts, PAUSE, "ab")).toEqual(["two", "two"]);
    await (await hosts.openStore("c").acquireLease("up", "change")).release();
    expect(await readOn(hosts, PAUSE)).toEqual(["two", "two", "two"]);
  });

  it("take the latest amendment, which the next operation makes permanent", async () => {
    const hosts = new InMemoryHosts();
    await writeWithLease(hosts.openStore("a"), "change", "running");
    await writeWithLease(hosts.openStore("b"), "repair", "restoring");
    expect(await readOn(hosts, PAUSE)).toEqual(["restoring", "restoring", "restoring"]);
    await writeWithLease(hosts.openStore("c"), "repair", "done");
    await (await hosts.openStore("a").acquireLease("up", "change")).release();
    for (const name of "abc") rmSync(join(hosts.getPaths(name).root, "peers"), { recursive: true });
    hosts.isolate("a");
    expect(await readOn(hosts, PAUSE, "a")).toEqual(["done"]);
  });

  it("ignore an amendment after an operation has written the amended value again", async () => {
    const hosts = new InMemoryHosts();
    await writeWithLease(hosts.openStore("a"), "change", "one");
    await writeWithLease(hosts.openStore("b"), "repair", null);
    await writeWithLease(hosts.openStore("a"), "change", "one");
    expect(await readOn(hosts, PAUSE)).toEqual(["one", "one", "one"]);
  });
});
