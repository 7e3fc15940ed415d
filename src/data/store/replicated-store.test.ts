import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, it } from "vitest";
import type { HostBackupFiles } from "../../runtimes/interface/backup-hosts.ts";
import { isStoreError, StoreFileMissingError } from "./backup-store.ts";
import { createHostBackupFiles } from "./host-backup-files.ts";
import { ReplicatedBackupStore } from "./replicated-store.ts";
import { defineStoreContract } from "../../../test/support/recovery/store-contract.ts";

const HOSTS = ["a", "b", "c"];
const OPTIONS = { cluster: "shop", signal: new AbortController().signal };

let dir: string;
let store: ReplicatedBackupStore;
let unreachable: string[];
let full: string[];
let warnings: string[];
let listed: unknown[] = [];

function openStore(getDir = (name: string) => join(dir, name)): ReplicatedBackupStore {
  const connect = (name: string) =>
    new Proxy(createHostBackupFiles(getDir(name)), {
      get: (files, method: keyof HostBackupFiles) => {
        if (unreachable.includes(name)) return () => Promise.reject(new Error(`host ${name} is unreachable`));
        if (method === "list")
          return (names?: string) => {
            listed.push(names);
            return files.list(names);
          };
        return method === "getFreeBytes" && full.includes(name) ? async () => 1_000 : files[method];
      },
    });
  const hosts = HOSTS.map((name) => ({ name, backups: connect(name) }));
  return new ReplicatedBackupStore("/backups", hosts, (line) => warnings.push(line));
}

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "vedette-replicated-"));
  [unreachable, full, warnings] = [[], [], []];
  store = openStore();
  await store.prepare("shop");
});
afterEach(() => rmSync(dir, { recursive: true }));

const create = (name: string, content: string) =>
  store.create(name, Readable.from([Buffer.from(content)]), OPTIONS);
const listNames = async () => (await store.list()).map(({ name }) => name);
const listFilesByHost = () => HOSTS.map((name) => readdirSync(join(dir, name)));
const readOn = (host: string, name: string) => readFileSync(join(dir, host, name), "utf8");

defineStoreContract(() => store);

it("lists only the files with a prefix, without those whose deletion a host has missed", async () => {
  for (const name of ["chain-1.aof", "dump-1.rdb", "dump-2.rdb"]) await create(name, "data");
  unreachable = ["a"];
  await store.delete("dump-2.rdb");
  unreachable = [];
  expect(await store.list("dump-")).toEqual([
    { name: "dump-1.rdb", bytes: 4, modifiedAt: expect.any(Number) },
  ]);
});

it("lists each stem once, without those whose deletion a host has missed", async () => {
  for (const name of ["chain-1.1.aof", "chain-1.json", "chain-2.json", "dump-1.rdb"]) await create(name, "1");
  unreachable = ["a"];
  for (const name of ["chain-1.1.aof", "chain-2.json"]) await store.delete(name);
  unreachable = [];
  expect(await store.listStems("chain-")).toEqual(["chain-1"]);
});

it("calls a file missing only if every host has replied", async () => {
  await expect(store.open("dump.rdb")).rejects.toBeInstanceOf(StoreFileMissingError);
  expect(await store.isListingComplete()).toBe(true);
  unreachable = ["a"];
  await expect(store.open("dump.rdb")).rejects.toSatisfy(isStoreError);
  expect(await store.isListingComplete()).toBe(false);
});

it("reads the newest heartbeat if most hosts have missed it", async () => {
  await store.replace("cluster-1.heartbeat", "old");
  unreachable = ["a", "b"];
  await store.replace("cluster-1.heartbeat", "new");
  unreachable = [];
  expect(await store.read("cluster-1.heartbeat")).toBe("new");
});

it("stores a file on every host, and reads it while any one of them is reachable", async () => {
  expect(await create("dump.rdb", "data")).toBe(true);
  expect(await create("dump.rdb", "other")).toBe(false);
  expect(warnings).toEqual([]);
  for (const survivor of HOSTS) {
    unreachable = HOSTS.filter((name) => name !== survivor);
    expect(await store.list()).toEqual([{ name: "dump.rdb", bytes: 4, modifiedAt: expect.any(Number) }]);
    expect(await text(await store.open("dump.rdb"))).toBe("data");
  }
  expect(warnings).toContain("warning: the backups on host a are unavailable; using only those on c");
});

it("fails instead of listing nothing when no host is reachable", async () => {
  unreachable = HOSTS;
  await expect(store.list()).rejects.toThrow("host a is unreachable");
});

it("prefers the newest manifest, and repairs a host that has missed changes", async () => {
  await create("dump.json", '"old"');
  unreachable = ["a"];
  await create("dump.rdb", "data");
  await store.replace("dump.json", '"new"');
  unreachable = [];
  expect(await store.read("dump.json")).toBe('"new"');
  expect(readOn("a", "dump.json")).toBe('"old"');
  await store.repair(OPTIONS);
  expect([readOn("a", "dump.json"), readOn("a", "dump.rdb")]).toEqual(['"new"', "data"]);
});

it("lists only the chain that a host lacks a file of when it repairs", async () => {
  for (const name of ["chain-1.1.aof", "chain-1.json", "chain-2.1.aof", "dump-1.rdb"])
    await create(name, "1");
  unreachable = ["a"];
  await create("chain-2.2.aof", "2");
  [unreachable, listed] = [[], []];
  await store.repair(OPTIONS);
  expect(listed).toEqual(HOSTS.map(() => "chain-2"));
  expect(readOn("a", "chain-2.2.aof")).toBe("2");
});

it("keeps a file deleted when a host returns with it", async () => {
  await create("dump.rdb", "data");
  unreachable = ["a"];
  await store.delete("dump.rdb");
  await store.repair(OPTIONS);
  unreachable = [];
  expect(listFilesByHost()[0]).toEqual(["dump.rdb"]);
  expect(await listNames()).toEqual([]);
  await store.repair(OPTIONS);
  expect(listFilesByHost()).toEqual([[], [], []]);
});

it("reads the new content of a name that was deleted and created again while a host was unreachable", async () => {
  await create("part.aof", "the longer first attempt");
  unreachable = ["a"];
  await store.delete("part.aof");
  expect(await create("part.aof", "second")).toBe(true);
  unreachable = ["b"];
  expect(await text(await store.open("part.aof"))).toBe("second");
  unreachable = [];
  await store.repair(OPTIONS);
  expect(HOSTS.map((host) => readOn(host, "part.aof"))).toEqual(["second", "second", "second"]);
});

it("skips one full host with a warning, and stores nothing if only one host has room", async () => {
  full = ["a"];
  await create("first.rdb", "data");
  expect(warnings.join()).toContain("host a has only 1 kB of free disk space");
  full = ["a", "b"];
  expect(await store.getFreeBytes()).toBe(1_000);
  await expect(create("second.rdb", "data")).rejects.toThrow("host b has only 1 kB");
  expect(listFilesByHost()).toEqual([[], ["first.rdb"], ["first.rdb"]]);
});

it("does not spread a damaged copy to the other hosts", async () => {
  await create("dump.rdb", "data");
  await store.replace("dump.json", "{}");
  truncateSync(join(dir, "a", "dump.rdb"), 1);
  writeFileSync(join(dir, "a", "dump.json"), "{");
  utimesSync(join(dir, "a", "dump.json"), new Date(), new Date(Date.now() + 1_000));
  await store.repair(OPTIONS);
  expect(await text(await store.open("dump.rdb"))).toBe("data");
  expect([readOn("b", "dump.json"), readOn("b", "dump.rdb")]).toEqual(["{}", "data"]);
  expect(warnings.join()).toContain("dump.json is damaged on host a");
});

it("throws the content's error and leaves nothing behind if the content fails", async () => {
  async function* fail() {
    yield Buffer.from("da");
    throw new Error("the save failed");
  }
  await expect(store.create("dump.rdb", Readable.from(fail()), OPTIONS)).rejects.toThrow(/^the save failed$/);
  expect(listFilesByHost()).toEqual([[], [], []]);
});

it("works if all hosts share one directory", async () => {
  store = openStore(() => join(dir, "a"));
  expect(await create("dump.rdb", "data")).toBe(true);
  expect(await listNames()).toEqual(["dump.rdb"]);
  await store.delete("dump.rdb");
  expect([listFilesByHost()[0], warnings]).toEqual([[], []]);
});
