import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { InMemoryHosts } from "../../../test/support/fakes/in-memory-hosts.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { readText, replaceFile } from "../../state/state-files.ts";
import { LOCK_TTL_MS } from "./agent-locks.ts";
import { runAgentCall } from "./agent-methods.ts";
import { HostUnreachableError } from "./agent-transport.ts";
import { listOutdatedHosts } from "./cluster-state-decision.ts";
import { HostsLease } from "./hosts-lease.ts";

const NAMES = ["a", "b", "c"];
const FILE = "note.json";

const getFile = (hosts: InMemoryHosts, name: string, path: string) => join(hosts.getPaths(name).root, path);
const readEverywhere = (hosts: InMemoryHosts, path = FILE) =>
  NAMES.map((name) => readText(getFile(hosts, name, path)));

async function acquire(
  hosts: InMemoryHosts,
  name: string,
  excluded: string[] = [],
  kind: OperationKind = "change",
) {
  const group = hosts.openGroup(name, excluded);
  const environment = { group, clock: hosts.clock, onLost: () => {} };
  const lease = await HostsLease.tryAcquire(environment, { name: "up", kind });
  if (!(lease instanceof HostsLease)) throw new Error(`${lease.holder?.name} holds the lease`);
  onTestFinished(() => lease.release());
  return { lease, group };
}

/** Runs an operation that writes `FILE`, or nothing if `content` is omitted. */
async function runOperation(
  hosts: InMemoryHosts,
  name: string,
  excluded: string[] = [],
  content?: string | null,
) {
  const { lease } = await acquire(hosts, name, excluded);
  if (content !== undefined) await lease.writeFiles({ [FILE]: content });
  await lease.release();
}

async function listOutdated(hosts: InMemoryHosts): Promise<string[]> {
  const summaries = await hosts.openGroup("a").callAll((api) => api.state.getSummary());
  return listOutdatedHosts(NAMES.map((hostName, index) => ({ hostName, summary: summaries[index] ?? null })));
}

/** Makes a host's agent fail its writes of the cluster state after the first `skipped` ones. */
function failWrites(
  hosts: InMemoryHosts,
  name: string,
  error: Error,
  { skipped = 0, count = Infinity } = {},
) {
  const agent = hosts.getAgent(name);
  const { run } = agent;
  let seen = 0;
  vi.spyOn(agent, "run").mockImplementation(async (call) => {
    if (call.method === "state.write" && (seen += 1) > skipped && seen <= skipped + count) throw error;
    return run(call);
  });
}

describe("cluster state", () => {
  it("writes and deletes a file on every host", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a", [], "1");
    expect(readEverywhere(hosts)).toEqual(["1", "1", "1"]);
    await runOperation(hosts, "b", [], null);
    expect(readEverywhere(hosts)).toEqual([null, null, null]);
  });

  it("completes a write although an agent is restarting", async () => {
    const hosts = new InMemoryHosts();
    failWrites(hosts, "b", new HostUnreachableError("b", "refused"), { skipped: 1, count: 3 });
    await runOperation(hosts, "a", [], "1");
    expect(readEverywhere(hosts)).toEqual(["1", "1", "1"]);
  });

  it("rejects the write of a holder that was paused until its lease expired", async () => {
    const hosts = new InMemoryHosts();
    const { lease } = await acquire(hosts, "a");
    hosts.advance(LOCK_TTL_MS);
    await runOperation(hosts, "b", [], "successor");
    await expect(lease.writeFiles({ [FILE]: "paused" })).rejects.toThrow(
      "refusing state.write: the caller does not hold the cluster's lock",
    );
    expect(readEverywhere(hosts)).toEqual(["successor", "successor", "successor"]);
  });

  it("does not let failed writes replace a later one, however many there were", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a");
    const { lease } = await acquire(hosts, "a");
    for (const name of ["b", "c"]) failWrites(hosts, name, new Error("disk full"));
    for (let count = 0; count < 10; count += 1)
      await expect(lease.writeFiles({ [FILE]: "failed", "x.json": "failed" })).rejects.toThrow("disk full");
    await lease.release();
    for (const name of NAMES) hosts.restartAgent(name);
    await runOperation(hosts, "b", ["a"], "acknowledged");
    await runOperation(hosts, "a");
    expect(readEverywhere(hosts)).toEqual(["acknowledged", "acknowledged", "acknowledged"]);
    expect(readEverywhere(hosts, "x.json")).toEqual([null, null, null]);
  });

  it("does not let a repair write it", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a", [], "1");
    const { lease, group } = await acquire(hosts, "c", [], "repair");
    await expect(lease.writeFiles({ [FILE]: "2" })).rejects.toThrow("without the lease of an operation");
    const state = await group.local.api.state.read();
    for (const { api } of group.members)
      await expect(api.state.write({ ...state, files: {} } as never)).rejects.toThrow("does not hold");
    expect(readEverywhere(hosts)).toEqual(["1", "1", "1"]);
  });

  it("gives an operation the latest state although its host missed it and the writer is gone", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a", [], "1");
    await runOperation(hosts, "a", ["c"], null);
    expect(readEverywhere(hosts)).toEqual([null, null, "1"]);
    hosts.isolate("a");
    await runOperation(hosts, "c", ["a"]);
    expect(readEverywhere(hosts)).toEqual([null, null, null]);
  });

  it("does not count a wiped host when another one is excluded", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a", [], "1");
    await runOperation(hosts, "a", ["c"], "2");
    hosts.wipe("b");
    await expect(runOperation(hosts, "c", ["a"])).rejects.toMatchObject({
      message: expect.stringMatching(/no cluster state on host b, .* only on host a; nothing was changed/),
      next: expect.stringContaining("without --exclude-host"),
    });
    expect(await hosts.openStore("b").getOperation()).toBeNull();
    await runOperation(hosts, "c");
    expect(readEverywhere(hosts)).toEqual(["2", "2", "2"]);
  });

  it("copies the state of the last survivor to the hosts that replace the others", async () => {
    const hosts = new InMemoryHosts();
    await runOperation(hosts, "a", [], "1");
    for (const name of ["a", "b"]) hosts.wipe(name);
    await runOperation(hosts, "a");
    expect(readEverywhere(hosts)).toEqual(["1", "1", "1"]);
  });

  it("refuses a host that has the state of another cluster, and changes nothing", async () => {
    const [hosts, others] = [new InMemoryHosts(), new InMemoryHosts()];
    await runOperation(hosts, "a", [], "own");
    for (const content of ["other", "newer"]) await runOperation(others, "a", [], content);
    renameSync(others.getPaths("c").clusterState, hosts.getPaths("c").clusterState);
    await expect(runOperation(hosts, "a")).rejects.toMatchObject({
      message: expect.stringContaining("the cluster state on host c belongs to another cluster"),
      next: expect.stringContaining("reinstall"),
    });
    expect(readEverywhere(hosts)).toEqual(["own", "own", "own"]);
  });

  it("lists an excluded or wiped host as outdated until it has the state", async () => {
    const hosts = new InMemoryHosts();
    expect(await listOutdated(hosts)).toEqual([]);
    await runOperation(hosts, "a");
    await runOperation(hosts, "a", ["c"]);
    hosts.wipe("b");
    expect(await listOutdated(hosts)).toEqual(["b", "c"]);
    failWrites(hosts, "c", new Error("disk full"), { count: 1 });
    await expect(runOperation(hosts, "a")).rejects.toThrow("disk full");
    expect(await listOutdated(hosts)).toEqual(["c"]);
    await runOperation(hosts, "a");
    expect(await listOutdated(hosts)).toEqual([]);
  });

  it.each(["../x.json", "bin/node-start.sh", "run/supervisor.launch", "cluster-state/state.json"])(
    "rejects the path %s",
    async (path) => {
      const { group } = await acquire(new InMemoryHosts(), "a");
      const { state } = group.get("b").api;
      await expect(state.write({ ...(await state.read()), files: { [path]: "x" } } as never)).rejects.toThrow(
        "invalid path",
      );
    },
  );
});

describe("secrets in the cluster state", () => {
  async function publishSecrets(hosts: InMemoryHosts, name: string, change: () => void): Promise<void> {
    const store = hosts.openStore(name);
    const lease = await store.acquireLease("rotate", "change");
    change();
    await store.publishSecrets();
    await lease.release();
  }

  async function createHostsWithSecret() {
    const hosts = new InMemoryHosts();
    await publishSecrets(hosts, "a", () => replaceFile(getFile(hosts, "a", "secrets/app"), "first"));
    return hosts;
  }

  it("deletes a secret everywhere once the publisher no longer has it", async () => {
    const hosts = await createHostsWithSecret();
    await publishSecrets(hosts, "b", () =>
      renameSync(getFile(hosts, "b", "secrets/app"), getFile(hosts, "b", "secrets/app.previous")),
    );
    expect(readEverywhere(hosts, "secrets/app")).toEqual([null, null, null]);
    expect(readEverywhere(hosts, "secrets/app.previous")).toEqual(["first", "first", "first"]);
  });

  it("sets aside the other secrets of a host without state, instead of publishing them", async () => {
    const hosts = await createHostsWithSecret();
    writeFileSync(hosts.getPaths("b").clusterState, "damaged");
    writeFileSync(getFile(hosts, "b", "secrets/app.previous"), "revoked");
    await publishSecrets(hosts, "b", () => {});
    expect(readEverywhere(hosts, "secrets/app.previous")).toEqual([null, null, null]);
    expect(readText(getFile(hosts, "b", "cluster-state/unlisted-2/secrets/app.previous"))).toBe("revoked");
  });

  it("refuses to replace a state that is damaged on every host, and keeps the secrets once it is deleted", async () => {
    const hosts = await createHostsWithSecret();
    const files = NAMES.map((name) => hosts.getPaths(name).clusterState);
    for (const file of files) writeFileSync(file, "damaged");
    await expect(publishSecrets(hosts, "b", () => {})).rejects.toThrow("no host has an intact copy");
    expect(files.map(readText)).toEqual(["damaged", "damaged", "damaged"]);
    for (const file of files) rmSync(file);
    await publishSecrets(hosts, "b", () => {});
    expect(readEverywhere(hosts, "secrets/app")).toEqual(["first", "first", "first"]);
  });

  it("ignores an editor's backup file and a subdirectory", async () => {
    const hosts = await createHostsWithSecret();
    await publishSecrets(hosts, "b", () => {
      for (const path of ["secrets/app~", "secrets/old/app"]) replaceFile(getFile(hosts, "b", path), "old");
    });
    expect(readEverywhere(hosts, "secrets/app~")).toEqual([null, "old", null]);
  });

  it("restores a damaged secret before an operation, instead of spreading the damage", async () => {
    const hosts = await createHostsWithSecret();
    writeFileSync(getFile(hosts, "b", "secrets/app"), "");
    await publishSecrets(hosts, "b", () => {});
    expect(readEverywhere(hosts, "secrets/app")).toEqual(["first", "first", "first"]);
  });
});

it("deletes a cluster record that this host has outside the cluster state", async () => {
  const hosts = new InMemoryHosts();
  const record = { name: "note", scope: "cluster", ifDamaged: "rebuild", schema: z.string() } as const;
  replaceFile(getFile(hosts, "a", FILE), '"stray"');
  const store = hosts.openStore("a");
  const lease = await store.acquireLease("restore", "change");
  onTestFinished(() => lease.release());
  expect(await store.read(record)).toBe("stray");
  await store.write(record, null);
  expect(await store.read(record)).toBeNull();
});

it("aborts the upload of a holder that has lost power, so that its lock expires", async () => {
  const hosts = new InMemoryHosts();
  const { group } = await acquire(hosts, "a");
  const { locks } = hosts.getAgent("b");
  const call = { method: "uploads.create", args: [], leaseId: group.leaseId };
  const stream = new PassThrough();
  const upload = runAgentCall({ uploads: { create: text } }, locks, call, stream);
  locks.releaseExpired();
  expect(stream.destroyed).toBe(false);
  hosts.advance(LOCK_TTL_MS);
  locks.releaseExpired();
  expect(stream.destroyed).toBe(true);
  await expect(upload).rejects.toThrow();
  await runOperation(hosts, "c", ["a"]);
});

it("refuses an operation of the first release, but not its repairs", async () => {
  const { locks } = new InMemoryHosts().getAgent("a");
  const request = { id: "1", name: "switchover", remoteHolder: { hostName: "b", pid: 1 } };
  await expect(locks.acquire({ ...request, kind: "change", token: 1 })).rejects.toThrow(
    "host b has an earlier Vedette",
  );
  expect(await locks.acquire({ ...request, kind: "repair" })).toEqual({ isGranted: true });
});
