import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { InMemoryHosts } from "../../../test/support/in-memory-hosts.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { readText, replaceFile } from "../../state/state-files.ts";
import { WRITE_OUTAGE_RECORD as RECORD } from "../../state/state-records.ts";
import { HostUnreachableError } from "./agent-transport.ts";
import { mergeHostEvents } from "./hosts-store.ts";

const NAMES = ["a", "b", "c"];

const readEverywhere = (hosts: InMemoryHosts) =>
  Promise.all(NAMES.map((name) => hosts.openStore(name).read(RECORD)));
const getSecretFile = (hosts: InMemoryHosts, name: string, file = "app") =>
  join(hosts.getPaths(name).root, "secrets", file);

async function pullEverywhere(hosts: InMemoryHosts): Promise<void> {
  for (const name of NAMES) await hosts.getAgent(name).replica.pull();
}

describe("replicated state records", () => {
  it("writes and deletes a record on every host", async () => {
    const hosts = new InMemoryHosts();
    await hosts.openStore("a").write(RECORD, { since: 1 });
    expect(await readEverywhere(hosts)).toEqual([{ since: 1 }, { since: 1 }, { since: 1 }]);
    await hosts.openStore("b").write(RECORD, null);
    expect(await readEverywhere(hosts)).toEqual([null, null, null]);
  });

  it("fails a synced write that reaches no majority", async () => {
    const hosts = new InMemoryHosts();
    hosts.isolate("a");
    await expect(hosts.openStore("a").write(RECORD, { since: 1 })).rejects.toThrow("host b is unreachable");
  });

  it("completes a synced write although both other hosts miss the short timeout", async () => {
    const hosts = new InMemoryHosts();
    for (const name of ["b", "c"])
      vi.spyOn(hosts.getAgent(name).replica, "receive").mockRejectedValueOnce(
        new HostUnreachableError(name, "timeout"),
      );
    await hosts.openStore("a").write(RECORD, { since: 1 });
    expect(await readEverywhere(hosts)).toEqual([{ since: 1 }, { since: 1 }, { since: 1 }]);
  });

  it("applies a write from an outdated host that equals that host's old value", async () => {
    const hosts = new InMemoryHosts();
    await hosts.openStore("a").write(RECORD, { since: 1 });
    hosts.isolate("c");
    await hosts.openStore("a").write(RECORD, { since: 2 });
    hosts.isolate();
    hosts.advance(1_000);
    await hosts.openStore("c").write(RECORD, { since: 1 });
    expect(await readEverywhere(hosts)).toEqual([{ since: 1 }, { since: 1 }, { since: 1 }]);
  });

  it("does not bring a deleted record back from a host that missed the deletion", async () => {
    const hosts = new InMemoryHosts();
    await hosts.openStore("a").write(RECORD, { since: 1 });
    hosts.isolate("c");
    await hosts.openStore("a").write(RECORD, null);
    hosts.isolate();
    for (const name of NAMES) hosts.restartAgent(name);
    await pullEverywhere(hosts);
    expect(await readEverywhere(hosts)).toEqual([null, null, null]);
  });

  it("gives an operation the latest record although its host missed the write and the writer is gone", async () => {
    const hosts = new InMemoryHosts();
    hosts.isolate("c");
    await hosts.openStore("a").write(RECORD, { since: 1 });
    hosts.isolate("a");
    const store = hosts.openStore("c", ["a"]);
    expect(await store.read(RECORD)).toBeNull();
    await (await store.acquireLease("up", "change")).release();
    expect(await store.read(RECORD)).toEqual({ since: 1 });
  });

  it("lets a later write win although its host's clock is behind", async () => {
    const hosts = new InMemoryHosts();
    await hosts.openStore("c").write(RECORD, { since: 1 });
    hosts.advance(-3_600_000);
    await hosts.openStore("a").write(RECORD, { since: 2 });
    expect(await readEverywhere(hosts)).toEqual([{ since: 2 }, { since: 2 }, { since: 2 }]);
  });

  it.each(["../x.json", "bin/node-start.sh", "run/supervisor.launch"])(
    "rejects the path %s",
    async (path) => {
      const entry = { path, version: 1, writer: "b", content: "x" };
      await expect(new InMemoryHosts().getAgent("a").replica.receive([entry], true)).rejects.toThrow(/path/);
    },
  );
});

describe("replicated secrets", () => {
  async function createHostsWithSecret() {
    const hosts = new InMemoryHosts();
    replaceFile(getSecretFile(hosts, "a"), "first\n");
    await hosts.openStore("a").publishSecrets();
    return hosts;
  }

  it("deletes a secret everywhere once the publisher no longer has it", async () => {
    const hosts = await createHostsWithSecret();
    renameSync(getSecretFile(hosts, "b"), getSecretFile(hosts, "b", "app.previous"));
    await hosts.openStore("b").publishSecrets();
    expect(readText(getSecretFile(hosts, "c"))).toBeNull();
    expect(readText(getSecretFile(hosts, "c", "app.previous"))).toBe("first\n");
  });

  it("restores a damaged secret before an operation, instead of spreading the damage", async () => {
    const hosts = await createHostsWithSecret();
    writeFileSync(getSecretFile(hosts, "b"), "");
    await pullEverywhere(hosts);
    expect(readText(getSecretFile(hosts, "c"))).toBe("first\n");
    await (await hosts.openStore("b").acquireLease("up", "change")).release();
    expect(readText(getSecretFile(hosts, "b"))).toBe("first\n");
  });

  it("waits for the only host that has the secrets after a majority was wiped", async () => {
    const hosts = await createHostsWithSecret();
    for (const name of ["a", "b"]) {
      rmSync(hosts.getPaths(name).root, { recursive: true });
      hosts.restartAgent(name);
    }
    vi.spyOn(hosts.getAgent("c").replica, "getSummary").mockRejectedValueOnce(
      new HostUnreachableError("c", "timeout"),
    );
    await (await hosts.openStore("a").acquireLease("up", "change")).release();
    expect(readText(getSecretFile(hosts, "a"))).toBe("first\n");
  });

  it("gives a wiped host the existing secrets before an operation", async () => {
    const hosts = await createHostsWithSecret();
    rmSync(hosts.getPaths("a").root, { recursive: true });
    hosts.restartAgent("a");
    await (await hosts.openStore("a").acquireLease("up", "change")).release();
    expect(readText(getSecretFile(hosts, "a"))).toBe("first\n");
  });
});

describe("replicated history", () => {
  const createEvent = (time: number): HistoryEvent => ({ time, kind: "config", by: "supervisor" });
  const readTimes = async (hosts: InMemoryHosts, name: string) =>
    (await hosts.openStore(name).readHistory()).map(({ time }) => time);

  it("gives every host each event once and in order, also across restarts and a rotation", async () => {
    const hosts = new InMemoryHosts();
    await hosts.openStore("a").appendEvent(createEvent(2));
    await hosts.openStore("b").appendEvent(createEvent(1));
    await pullEverywhere(hosts);
    await hosts.openStore("a").appendEvent(createEvent(3));
    renameSync(hosts.getPaths("a").history, `${hosts.getPaths("a").history}.1`);
    await hosts.openStore("a").appendEvent(createEvent(4));
    hosts.restartAgent("c");
    await pullEverywhere(hosts);
    await pullEverywhere(hosts);
    for (const name of NAMES) expect(await readTimes(hosts, name)).toEqual([1, 2, 3, 4]);
  });

  it("keeps the more detailed of two reports of one failover", () => {
    const observed: HistoryEvent = { ...createEvent(59_900), kind: "failover", from: "x", to: "y", epoch: 1 };
    const requested = { ...observed, time: 60_100, requestedAt: 59_700 };
    const afterRestore = { ...observed, time: 600_000 };
    expect(mergeHostEvents([observed, requested, afterRestore], new Set())).toEqual([
      requested,
      afterRestore,
    ]);
  });

  it("gives a follower one event for a failover whose reports arrive separately", async () => {
    const store = new InMemoryHosts().openStore("a");
    const reader = store.followHistory();
    await reader.tail(0);
    const failover: HistoryEvent = { ...createEvent(1), kind: "failover", from: "x", to: "y", epoch: 1 };
    await store.appendEvent(failover);
    expect(await reader.readNew()).toHaveLength(1);
    await store.appendEvent({ ...failover, time: 2 });
    expect(await reader.readNew()).toEqual([]);
  });
});
