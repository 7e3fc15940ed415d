import { describe, expect, it, onTestFinished, vi } from "vitest";
import { InMemoryHosts } from "../../../test/support/fakes/in-memory-hosts.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { LOCK_TTL_MS } from "./agent-locks.ts";
import { HostsLease } from "./hosts-lease.ts";

async function acquire(store: ClusterStore, name: string, kind: OperationKind = "change") {
  const lease = await store.acquireLease(name, kind);
  onTestFinished(() => lease.release());
  return lease;
}

/** Creates hosts on which heartbeats run only through `passSeconds`. */
function createHosts() {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const hosts = new InMemoryHosts();
  const passSeconds = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      hosts.advance(1_000);
      await vi.advanceTimersByTimeAsync(1_000);
    }
  };
  return { hosts, passSeconds };
}

describe("lease on several hosts", () => {
  it("shows the operation and its host on every host until it is released", async () => {
    const { hosts } = createHosts();
    const lease = await acquire(hosts.openStore("b"), "switchover");
    for (const name of ["a", "b", "c"])
      expect(await hosts.openStore(name).getOperation()).toMatchObject({ name: "switchover", hostName: "b" });
    await lease.release();
    for (const name of ["a", "b", "c"]) expect(await hosts.openStore(name).getOperation()).toBeNull();
  });

  it("gives a task's lock to exactly one of three hosts that ask at once", async () => {
    const { hosts } = createHosts();
    const results = await Promise.allSettled(
      ["a", "b", "c"].map((name) => hosts.openStore(name).acquireLock("backup")),
    );
    expect(results.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
  });

  it("refuses an operation while a host is unreachable, and leaves no lock behind", async () => {
    const { hosts } = createHosts();
    hosts.isolate("c");
    await expect(acquire(hosts.openStore("a"), "restart")).rejects.toMatchObject({
      message: "starting restart: host c is unreachable: cut off; nothing was changed",
      next: expect.stringContaining("--exclude-host c"),
    });
    expect(await hosts.openStore("b").getOperation()).toBeNull();
  });

  it("allows an operation without an excluded host, but not without a majority", async () => {
    const { hosts } = createHosts();
    await (await acquire(hosts.openStore("a"), "up")).release();
    hosts.isolate("c");
    await acquire(hosts.openStore("a", ["c"]), "restart");
    expect(() => hosts.openStore("c", ["a", "b"])).toThrow("only 1 of 3 hosts would remain");
    expect(() => hosts.openStore("a", ["x"])).toThrow("has no host with that name");
  });

  it("gives a repair and a task their lock on an isolated host", async () => {
    const { hosts, passSeconds } = createHosts();
    hosts.isolate("a");
    await acquire(hosts.openStore("a"), "restart", "repair");
    const lock = await hosts.openStore("a").acquireLock("backup");
    await passSeconds(30);
    await lock.release();
    expect(hosts.lostLocks).toEqual([]);
  });

  it("lets the supervisors of two hosts repair at once, but no operation next to them", async () => {
    const { hosts } = createHosts();
    await acquire(hosts.openStore("b"), "restart of b", "repair");
    await acquire(hosts.openStore("c"), "restart of c", "repair");
    const operation = HostsLease.tryAcquire(
      { group: hosts.openGroup("a"), clock: hosts.clock, onLost: () => {} },
      { name: "up", kind: "change" },
    );
    expect(await operation).toMatchObject({ holder: { name: "restart of b" } });
    expect(await hosts.openStore("a").getOperation()).toBeNull();
  });

  it("keeps two operations apart that exclude each other's host", async () => {
    const { hosts } = createHosts();
    await (await acquire(hosts.openStore("a"), "up")).release();
    await acquire(hosts.openStore("a", ["b"]), "restart");
    const operation = HostsLease.tryAcquire(
      { group: hosts.openGroup("b", ["a"]), clock: hosts.clock, onLost: () => {} },
      { name: "up", kind: "change" },
    );
    expect(await operation).toMatchObject({ holder: { name: "restart", remoteHolder: { hostName: "a" } } });
  });

  it("keeps the lease beyond its TTL, and while agents restart", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    await passSeconds(15);
    for (const name of ["a", "b", "c"]) hosts.restartAgent(name);
    await expect(acquire(hosts.openStore("b"), "restart", "repair")).rejects.toThrow("`restore`");
    await passSeconds(15);
    expect(await hosts.openStore("b").getOperation()).toMatchObject({ name: "restore" });
    expect(hosts.lostLocks).toEqual([]);
  });

  it("stops the holder when one host is silent, before that host's supervisor can act", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.isolate("c");
    await passSeconds(10);
    expect(hosts.lostLocks.map(({ message }) => message)).toEqual([
      "stopping restore: host c has not confirmed its lock for 9 s (host c is unreachable: cut off)",
    ]);
    hosts.getAgent("c").locks.releaseExpired();
    expect(await hosts.openStore("c").getOperation()).toMatchObject({ name: "restore" });
  });

  it("stops the holder when a host has lost its lock, instead of taking the lock again", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.wipe("c");
    await passSeconds(1);
    expect(hosts.lostLocks.map(({ message }) => message)).toEqual([
      "stopping restore: its lock on host c has expired",
    ]);
    expect(await hosts.openStore("c").getOperation()).toBeNull();
  });

  it("gives each operation a higher token, whichever host it excludes", async () => {
    const { hosts } = createHosts();
    const tokens: number[] = [];
    for (const excluded of [[], ["c"], ["c"], ["c"], ["a"], ["b"]]) {
      const lease = await acquire(hosts.openStore(excluded.includes("b") ? "a" : "b", excluded), "up");
      tokens.push(lease.token);
      await lease.release();
    }
    expect(tokens).toEqual([1, 2, 3, 4, 5, 6]);
  });

  it("keeps an expired lease from the next holder until its last call has finished", async () => {
    const { hosts } = createHosts();
    const group = hosts.openGroup("a");
    const { locks } = hosts.getAgent("a");
    const environment = { group, clock: hosts.clock, onLost: () => {} };
    await HostsLease.tryAcquire(environment, { name: "restart", kind: "repair" });
    const call = { method: "control.stop", leaseId: group.leaseId };
    await locks.runWithLease(call, "lease", async () => {
      hosts.advance(LOCK_TTL_MS);
      await expect(locks.runWithLease(call, "lease", () => {})).rejects.toThrow("does not hold");
      expect(await hosts.openStore("a").getOperation()).toMatchObject({ name: "restart" });
    });
    expect(await hosts.openStore("a").getOperation()).toBeNull();
  });

  it("stops an isolated holder before the other hosts can take the lease", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.isolate("a");
    await passSeconds(10);
    expect(hosts.lostLocks.map(({ message }) => message)).toEqual([
      expect.stringContaining("has not confirmed its lock"),
    ]);
    hosts.getAgent("b").locks.releaseExpired();
    expect(await hosts.openStore("b").getOperation()).toMatchObject({ name: "restore" });
    await passSeconds(2);
    await acquire(hosts.openStore("b", ["a"]), "restart");
  });

  it("stops a holder that was suspended beyond the TTL, instead of renewing its lease", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.advance(LOCK_TTL_MS);
    await passSeconds(1);
    expect(hosts.lostLocks).toHaveLength(1);
  });

  it("lets a command wait until the lease of a killed command has expired", async () => {
    const { hosts } = createHosts();
    await acquire(hosts.openStore("a"), "restart");
    await acquire(hosts.openStore("b"), "up");
    expect(await hosts.openStore("c").getOperation()).toMatchObject({ name: "up" });
  });

  it("allows a repair while the operation waits, and continues the operation only after it", async () => {
    const { hosts } = createHosts();
    const lease = await acquire(hosts.openStore("a"), "restart");
    const events: string[] = [];
    await lease.whileWaiting(async () => {
      const repair = await hosts.openStore("c").acquireLease("failover", "repair");
      setTimeout(() => void repair.release().then(() => events.push("repair ended")), 5);
    });
    expect(events).toEqual(["repair ended"]);
    await expect(acquire(hosts.openStore("c"), "failover", "repair")).rejects.toThrow("`restart`");
  });
});
