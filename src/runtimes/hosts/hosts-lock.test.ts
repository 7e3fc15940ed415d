import { describe, expect, it, onTestFinished, vi } from "vitest";
import { InMemoryHosts } from "../../../test/support/in-memory-hosts.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { LOCK_TTL_MS } from "./agent-locks.ts";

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
    hosts.isolate("c");
    await acquire(hosts.openStore("a", ["c"]), "restart");
    expect(() => hosts.openStore("c", ["a", "b"])).toThrow("only 1 of 3 hosts would remain");
    expect(() => hosts.openStore("a", ["x"])).toThrow("has no host with that name");
  });

  it("allows a repair only on the majority side of a partition", async () => {
    const { hosts } = createHosts();
    hosts.isolate("a");
    await expect(acquire(hosts.openStore("a"), "restart", "repair")).rejects.toThrow("host b is unreachable");
    await acquire(hosts.openStore("b"), "failover", "repair");
  });

  it("keeps two operations apart that exclude each other's host", async () => {
    const { hosts } = createHosts();
    await acquire(hosts.openStore("a", ["b"]), "restart");
    await expect(acquire(hosts.openStore("b", ["a"]), "failover", "repair")).rejects.toThrow(
      /`restart` \(pid \d+ on host a\) is in progress/,
    );
  });

  it("keeps the lease beyond its TTL while heartbeats reach a majority", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.isolate("c");
    await passSeconds(30);
    await expect(acquire(hosts.openStore("b"), "restart", "repair")).rejects.toThrow("`restore`");
    expect(hosts.lostLocks).toEqual([]);
  });

  it("stops an isolated holder before the other hosts can take the lease", async () => {
    const { hosts, passSeconds } = createHosts();
    await acquire(hosts.openStore("a"), "restore");
    hosts.isolate("a");
    await passSeconds(10);
    expect(hosts.lostLocks.map(({ message }) => message)).toEqual([
      expect.stringContaining("lost the cluster lock"),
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
