import { beforeEach, describe, expect, it } from "vitest";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess, runVedetteSync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const getUnixTime = () => Math.floor(Date.now() / 1000);

describe("point-in-time recovery while the archived replica is behind", () => {
  // Only the tests run the archiver, so it cannot switch to another node during a fault.
  const shared = useSharedCluster(async () => {
    const yaml = `${ONE_SENTINEL_YAML}backup: { pointInTime: true, archiveInterval: 1h }\n`;
    const created = await LiveCluster.createAndStart(yaml, { supervisor: true });
    const hasRun = () => created.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    await waitFor("the supervisor's first archive run", hasRun, { timeoutMs: 60_000 });
    return created;
  });
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = shared();
    await cluster.waitForConvergence();
  });

  /** Archives everything up to now, and returns the archived node. */
  async function archive(): Promise<string> {
    const now = Date.now();
    const runArchiver = async () => {
      const { code, out } = await runVedetteInProcess(cluster.dir, "backup", "archive", "--json");
      const result = code === 0 ? (JSON.parse(out) as { node: string; spans: { until: string }[] }) : null;
      return Date.parse(result?.spans.at(-1)?.until ?? "") >= now ? result?.node : null;
    };
    return waitFor("the archive reaches the present", runArchiver, { timeoutMs: 60_000, intervalMs: 500 });
  }

  /** Increments a counter for some seconds, and returns its value at the end of each of them (Unix time). */
  async function writeFor(seconds: number): Promise<Map<number, number>> {
    const [master, end, counts] = [await cluster.getMaster(), getUnixTime() + seconds, new Map()];
    const write = async () => {
      const count = await cluster.call(master, "INCR", "counter");
      counts.set(getUnixTime(), count);
      return getUnixTime() >= end;
    };
    await waitFor(`${seconds} s of writes`, write, {
      timeoutMs: 60_000,
      intervalMs: 100,
      describeState: () => counts,
    });
    counts.delete(getUnixTime());
    return counts;
  }

  function readCounterAt(second: number) {
    const time = new Date(second * 1000).toISOString();
    return runVedetteSync(cluster.dir, "restore", "--to-time", time, "--inspect", "--", "GET", "counter");
  }

  async function countGaps(): Promise<number> {
    const { out } = await runVedetteInProcess(cluster.dir, "backup", "list", "--json");
    return (JSON.parse(out) as { archive: { spans: unknown[] } }).archive.spans.length - 1;
  }

  /** Each of these starts a fault, and returns the function that ends it. */
  const FAULTS = {
    "loses its link": async (node: string) => {
      const [, password = ""] = (await cluster.call(node, "CONFIG", "GET", "masterauth")) as string[];
      await cluster.call(node, "CONFIG", "SET", "masterauth", "wrong");
      await cluster.call(node, "CLIENT", "KILL", "TYPE", "master");
      return () => cluster.call(node, "CONFIG", "SET", "masterauth", password);
    },
    "is frozen": async (node: string) => {
      await cluster.runtime.control.injectFault(node, "hang");
      return () => cluster.runtime.control.injectFault(node, "continue");
    },
  };

  async function expectGapDuring(fault: keyof typeof FAULTS): Promise<void> {
    const node = await archive();
    const gaps = await countGaps();
    const endFault = await FAULTS[fault](node);
    const during = await writeFor(8);
    await endFault();
    await cluster.waitForConvergence();
    await archive();
    const [second = 0, count = 0] = [...(await writeFor(3))].at(-1) ?? [];
    await archive();
    for (const time of [...during.keys()].filter((_, index) => index % 3 === 1))
      expect(readCounterAt(time)).toMatchObject({ code: 1, err: expect.stringContaining("does not cover") });
    expect(await countGaps()).toBe(gaps + 1);
    expect(Math.abs(Number(readCounterAt(second).out) - count)).toBeLessThan(5);
  }

  it("lists no gap after a switchover", async () => {
    await archive();
    const gaps = await countGaps();
    await writeFor(3);
    const switchover = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
    expect(switchover.code, switchover.err).toBe(0);
    await writeFor(3);
    await archive();
    await archive();
    expect(await countGaps()).toBe(gaps);
  });

  it.each(["loses its link", "is frozen"] as const)(
    "lists a gap if the replica %s, and catches up between two archive runs",
    expectGapDuring,
  );

  it("fills a long gap from a node that was not behind", async () => {
    const node = await archive();
    const gaps = await countGaps();
    const endFault = await FAULTS["loses its link"](node);
    const during = await writeFor(18);
    await endFault();
    await cluster.waitForConvergence();
    await writeFor(5); // until the supervisor has seen the replica catch up
    expect(await archive()).not.toBe(node);
    expect(await countGaps()).toBe(gaps);
    const [second = 0, count = 0] = [...during][9] ?? [];
    expect(Math.abs(Number(readCounterAt(second).out) - count)).toBeLessThan(5);
  });

  it("lists a gap if the replica loses its link while no supervisor runs, and warns about other times", async () => {
    await cluster.runtime.supervisor.stop(5_000);
    await writeFor(11); // longer than the interval between two observations may be
    await expectGapDuring("loses its link");
    const now = getUnixTime();
    await archive();
    expect(readCounterAt(now)).toMatchObject({
      code: 0,
      err: expect.stringContaining("no supervisor observed"),
    });
  });
});
