import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, expect, it, onTestFinished } from "vitest";
import { createFakeRuntime } from "../../../../test/support/fakes/fake-runtime.ts";
import { createContext } from "../../../engine/context.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { DirectoryBackupStore } from "../../store/directory-store.ts";
import {
  deleteAofChain,
  readAofChainManifest,
  updateAofChainManifest,
  writeAofChainManifest,
} from "../format/chain-store.ts";
import { extendAofChain } from "./extend-chain.ts";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { AofArchivePosition } from "../../../state/state-records.ts";
import {
  selectNextIncrementalAofFiles,
  findAofChainsCoveringTime,
  findExpiredAofChains,
  parseArchiveChainManifest,
  selectSegmentsUpTo,
  listRecoveryWindows,
  type ArchiveChain,
  type ChainSegment,
} from "../format/archive-chain.ts";
import { getRecoverableUntil, findReasonToCloseAofChain, type AofStatus } from "./aof-status.ts";

import { decidePass } from "./pass-decision.ts";

const createSegment = (change: Partial<ChainSegment> = {}): ChainSegment => ({
  file: "chain-1.000001.aof.gz",
  aof: "appendonly.aof.1.incr.aof",
  start: 0,
  end: 10,
  bytes: 5,
  sha256: "",
  firstTime: null,
  lastTime: null,
  startsWithTime: true,
  ...change,
});

const createChain = (change: Partial<ArchiveChain> = {}): ArchiveChain => ({
  schema: 2,
  id: "chain-1",
  cluster: "mymaster",
  origin: null,
  node: "redis-slave-1",
  runId: "r1",
  redisVersion: "7.0.15",
  compression: "gzip",
  encryption: null,
  base: { aof: "b", changedMs: 1, file: "chain-1.base.rdb.gz", bytes: 7, sha256: "", plainBytes: 9 },
  first: "appendonly.aof.1.incr.aof",
  from: 100_000,
  until: 200_000,
  delays: [],
  unobserved: [],
  segments: [],
  ended: null,
  ...change,
});

describe("archive chains", () => {
  it("parses a valid chain manifest and rejects damaged or newer ones", () => {
    expect(parseArchiveChainManifest(JSON.stringify(createChain()))).toEqual(createChain());
    for (const text of ["", "{}", "null", "[1]", JSON.stringify({ ...createChain(), schema: 3 })])
      expect(() => parseArchiveChainManifest(text)).toThrow(
        /the manifest is corrupted|needs a newer version of Vedette/,
      );
  });

  it("rejects a manifest that names files outside the chain, which would be deleted with it", () => {
    const { base } = createChain();
    const foreignFiles = [
      "../x",
      "/etc/x",
      "chain-2.base.rdb",
      "dump-1.rdb",
      "chain-1.json",
      "chain-1.base.rdb/../x",
    ];
    for (const file of foreignFiles) {
      const message = "refers to a file that does not belong to this archive chain";
      expect(() =>
        parseArchiveChainManifest(JSON.stringify(createChain({ base: { ...base, file } }))),
      ).toThrow(message);
      expect(() =>
        parseArchiveChainManifest(JSON.stringify(createChain({ segments: [createSegment({ file })] }))),
      ).toThrow(message);
    }
    expect(() => parseArchiveChainManifest(JSON.stringify(createChain({ until: 1e300 })))).toThrow(
      "corrupted",
    );
  });

  it("lists the chains that cover a time, with the most recent base first", () => {
    const [a, b] = [createChain({ id: "a" }), createChain({ id: "b", from: 150_000, until: 300_000 })];
    const found = [99_999, 100_000, 149_999, 160_000, 300_000, 301_000].map((time) =>
      findAofChainsCoveringTime([a, b], time).map(({ id }) => id),
    );
    expect(found).toEqual([[], ["a"], ["a"], ["b", "a"], ["b"], []]);
  });

  it("selects only the segments that the target time needs", () => {
    const segments = [
      createSegment({ firstTime: 100, lastTime: 110 }),
      createSegment({ firstTime: null, lastTime: null }),
      createSegment({ firstTime: 120, lastTime: 130 }),
    ];
    const countNeeded = (time: number) => selectSegmentsUpTo(segments, time).length;
    expect([99_000, 105_000, 110_999, 119_000, 120_000, 131_000].map(countNeeded)).toEqual([
      0, 1, 2, 2, 3, 3,
    ]);
  });

  it("includes a later segment that may start with earlier commands", () => {
    const startsWithTime = false;
    const segments = [
      createSegment({ firstTime: 100, lastTime: 100 }),
      createSegment({ firstTime: 120, lastTime: 130, startsWithTime }),
      createSegment({ firstTime: 140, lastTime: 150, startsWithTime }),
    ];
    expect(selectSegmentsUpTo(segments, 110_000)).toEqual(segments.slice(0, 2));
  });

  it("continues from the last archived incremental file and stops at a missing one", () => {
    const toIncrementNames = (...numbers: number[]) =>
      numbers.map((number) => `appendonly.aof.${number}.incr.aof`);
    const createChainEndingAt = (number: number) =>
      createChain({ segments: [createSegment({ aof: toIncrementNames(number)[0] ?? "" })] });
    expect(selectNextIncrementalAofFiles(createChainEndingAt(9), toIncrementNames(10, 9, 8, 11, 9))).toEqual(
      toIncrementNames(9, 10, 11),
    );
    expect(selectNextIncrementalAofFiles(createChainEndingAt(9), toIncrementNames(9, 11))).toEqual(
      toIncrementNames(9),
    );
    expect(selectNextIncrementalAofFiles(createChainEndingAt(9), toIncrementNames(11))).toEqual([]);
    expect(selectNextIncrementalAofFiles(createChainEndingAt(9), toIncrementNames(10))).toEqual([]);
    expect(selectNextIncrementalAofFiles(createChain(), toIncrementNames(1, 2))).toEqual(
      toIncrementNames(1, 2),
    );
    expect(selectNextIncrementalAofFiles(createChain(), toIncrementNames(3))).toEqual([]);
    expect(selectNextIncrementalAofFiles(createChain({ first: null }), toIncrementNames(7, 8))).toEqual(
      toIncrementNames(7, 8),
    );
    expect(selectNextIncrementalAofFiles(createChain({ first: null }), [])).toEqual([]);
  });

  it("reports gaps between chains and merges chains in consecutive seconds", () => {
    const spans = listRecoveryWindows([
      createChain({ from: 300_000, until: 400_000 }),
      createChain({ from: 100_000, until: 200_000 }),
      createChain({ from: 200_000, until: 250_000 }),
      createChain({ from: 210_000, until: 220_000 }),
    ]);
    expect(spans).toEqual([
      { from: 100_000, until: 249_000 },
      { from: 300_000, until: 399_000 },
    ]);
  });

  it("lists only complete seconds, each of which a chain restores", () => {
    const chains = [
      createChain({ from: 100_700, until: 200_940 }),
      createChain({ from: 201_300, until: 210_000 }),
    ];
    const windows = listRecoveryWindows(chains);
    expect(windows).toEqual([
      { from: 100_000, until: 199_000 },
      { from: 201_000, until: 209_000 },
    ]);
    for (const time of windows.flatMap(({ from, until }) => [from, until]))
      expect(findAofChainsCoveringTime(chains, time)).toHaveLength(1);
  });

  it("uses the incomplete last second of a chain only if no chain has all of it", () => {
    const [older, newer] = [createChain({ until: 300_000 }), createChain({ from: 150_000, until: 200_500 })];
    expect(findAofChainsCoveringTime([newer, older], 200_000)).toEqual([older, newer]);
    const behind = { ...newer, delays: [{ from: 200_100, until: null }] };
    expect(findAofChainsCoveringTime([behind], 200_000)).toEqual([]);
  });

  it("expires old chains once newer ones cover the retention period, but never the active or last one", () => {
    const listExpiredIds = (chains: ArchiveChain[], keepMs: number, now: number) =>
      findExpiredAofChains(chains, keepMs, now).map(({ id }) => id);
    const old = createChain({ id: "old", ended: "x", from: 0, until: 10 });
    const last = createChain({ id: "last", ended: "x", from: 10, until: 20 });
    expect(listExpiredIds([old, last], 5, 1_000)).toEqual(["old"]);
    expect(listExpiredIds([old, last], 5_000, 1_000)).toEqual([]);
    expect(listExpiredIds([{ ...old, ended: null }, last], 5, 1_000)).toEqual([]);
  });

  it("keeps recent chains when the clock is years ahead or a chain has a future timestamp", () => {
    const day = 86_400_000;
    const days = [1, 2, 3, 4].map((n) =>
      createChain({ id: String(n), ended: n === 4 ? null : "x", from: n * day, until: (n + 1) * day }),
    );
    const getIds = (chains: ArchiveChain[]) => chains.map(({ id }) => id);
    expect(getIds(findExpiredAofChains(days, 2 * day, 5 * day))).toEqual(["1"]);
    expect(getIds(findExpiredAofChains(days, 2 * day, 9_999 * day))).toEqual(["2", "1"]);
    const future = createChain({ id: "x", ended: "x", from: day, until: 9_999 * day });
    expect(getIds(findExpiredAofChains([...days, future], 2 * day, 5 * day))).toEqual(["1"]);
    expect(getIds(findExpiredAofChains([future, ...days.slice(0, 1)], 0, 9_000 * day))).toEqual([]);
  });
});

describe("archive source checks", () => {
  const createPosition = (change: Partial<AofArchivePosition> = {}): AofArchivePosition => ({
    replId: "h1",
    receivedBytes: 1_000,
    offset: 500,
    before: null,
    ...change,
  });
  const createAofStatus = (position: AofArchivePosition, change: Partial<AofStatus> = {}): AofStatus => ({
    runId: "r1",
    version: null,
    files: { base: "b", increments: ["i"] },
    base: { name: "b", bytes: 9, modifiedAtMs: 1 },
    bytes: 9,
    position,
    ...change,
  });
  const getEndReason = (now: AofArchivePosition, last = createPosition()) =>
    findReasonToCloseAofChain(createChain(), last, createAofStatus(now));

  it("continues the chain while the received bytes match the increase in replication offset", () => {
    expect(getEndReason(createPosition({ receivedBytes: 1_100, offset: 600 }))).toBeNull();
    expect(getEndReason(createPosition({ receivedBytes: 9_100, offset: 600 }))).toMatch(
      /may have performed a full resync/,
    );
    expect(getEndReason(createPosition({ receivedBytes: 1_100, offset: 9_600 }))).toMatch(
      /may have performed a full resync/,
    );
  });

  it("continues the chain after a promotion only if no data bypassed the AOF", () => {
    const promoted = createPosition({
      replId: "h2",
      offset: null,
      receivedBytes: 1_050,
      before: { replId: "h1", offset: 550 },
    });
    expect(getEndReason(promoted)).toBeNull();
    expect(getEndReason({ ...promoted, receivedBytes: 1_500 })).toMatch(/may have performed a full resync/);
    expect(getEndReason({ ...promoted, before: { replId: "h0", offset: 550 } })).toMatch(
      /may have performed a full resync/,
    );
    const master = createPosition({ offset: null });
    expect(getEndReason(master, master)).toBeNull();
    const renamed = { ...master, replId: "h3" };
    expect(getEndReason(renamed, master)).toBeNull();
    for (const change of [{ receivedBytes: 9_000 }, { before: { replId: "h2", offset: 1 } }])
      expect(getEndReason({ ...renamed, ...change }, master)).toMatch(/may have performed a full resync/);
    expect(getEndReason(createPosition(), master)).toMatch(/may have performed a full resync/);
  });

  it("closes the chain when the server restarts", () => {
    expect(
      findReasonToCloseAofChain(
        createChain(),
        createPosition(),
        createAofStatus(createPosition(), { runId: "r2" }),
      ),
    ).toMatch(/was restarted/);
  });

  it("switches to another node when the source is the master, is down or has lost its link", () => {
    const { snapshot } = buildDefaultCluster();
    const findReasonToSwitchArchiveNode = (observed: typeof snapshot, node: string) => {
      const plan = decidePass(createChain({ node }), observed, null);
      return plan.action === "extend" ? plan.switchReason : plan.reason;
    };
    const withNodeChanges = (id: string, changes: object) => ({
      ...snapshot,
      nodes: snapshot.nodes.map((each) => (each.node === id ? { ...each, ...changes } : each)),
    });
    expect(findReasonToSwitchArchiveNode(snapshot, "redis-slave-1")).toBeNull();
    expect(findReasonToSwitchArchiveNode(snapshot, "redis-master")).toMatch(/is now the master/);
    expect(findReasonToSwitchArchiveNode(snapshot, "redis-slave-9")).toMatch(/no longer part of the cluster/);
    expect(
      findReasonToSwitchArchiveNode(withNodeChanges("redis-slave-1", { state: "down" }), "redis-slave-1"),
    ).toMatch(/not responding/);
    expect(
      findReasonToSwitchArchiveNode(withNodeChanges("redis-slave-1", { link: "down" }), "redis-slave-1"),
    ).toMatch(/disconnected from its master/);
    const allLinksDown = {
      ...snapshot,
      nodes: snapshot.nodes.map((each) => ({ ...each, link: "down" as const })),
    };
    expect(findReasonToSwitchArchiveNode(allLinksDown, "redis-slave-1")).toBeNull();
  });

  it.each([{ rejectedCommands: 1 }, { isProcessUnknown: true }])(
    "stays on the master when no connected replica can be archived (%o)",
    (changes) => {
      const { snapshot } = buildDefaultCluster();
      const nodes = snapshot.nodes.map((each) => (each.role === "replica" ? { ...each, ...changes } : each));
      expect(decidePass(createChain({ node: "redis-master" }), { ...snapshot, nodes }, null)).toEqual({
        action: "extend",
        switchReason: null,
      });
    },
  );

  it("closes a chain of schema 1 instead of converting it", () => {
    expect(decidePass(createChain({ schema: 1 }), buildDefaultCluster().snapshot, null).action).toBe("close");
  });

  it("covers up to the observation time on a connected node, otherwise up to its last command", () => {
    const { snapshot } = buildDefaultCluster();
    const node = { ...createChain(), segments: [createSegment({ lastTime: 100 })] };
    const { observedAt } = snapshot;
    const lag = snapshot.nodes.find((each) => each.node === "redis-slave-1")?.lagSeconds ?? 0;
    expect(getRecoverableUntil(snapshot, node)).toBe(observedAt - 2_000 - lag * 1000);
    const allLinksDown = {
      ...snapshot,
      nodes: snapshot.nodes.map((each) => ({ ...each, link: "down" as const })),
    };
    expect(getRecoverableUntil(allLinksDown, node)).toBe(100_000);
    expect(getRecoverableUntil(snapshot, { ...node, node: "redis-master" })).toBe(observedAt - 2_000);
  });
});

describe("archive runs", () => {
  const openStore = () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-chains-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    return new DirectoryBackupStore(dir);
  };

  /** Extends an empty chain as a run on `localHost` that finds these commands in the AOF. */
  async function extendOn(store: DirectoryBackupStore, localHost: string, commands: number) {
    const aof = Buffer.from("*1\r\n$4\r\nPING\r\n".repeat(commands));
    const data = {
      list: async () => [{ name: "appendonly.aof.1.incr.aof", bytes: 0, modifiedAtMs: 0 }],
      read: async (_node: string, _path: string, start: number) => Readable.from([aof.subarray(start)]),
    };
    const topology = { ...buildDefaultCluster().topology, localHost };
    const ctx = createContext(topology, createFakeRuntime({ data }), NO_SECRETS);
    const { snapshot } = buildDefaultCluster();
    const job = { ctx, snapshot, store, action: "archiving", signal: new AbortController().signal };
    const status = { files: { increments: ["appendonly.aof.1.incr.aof"] } };
    const chain = createChain({ compression: "none" });
    return (await extendAofChain(job as never, chain, status as never, { node: { id: chain.node } } as never))
      .chain;
  }

  it("on two hosts do not replace each other's segments, which are all deleted with the chain", async () => {
    const store = openStore();
    const chain = await extendOn(store, "a", 1);
    await extendOn(store, "b", 2);
    await writeAofChainManifest(store, chain);
    const [segment] = (await readAofChainManifest(store, chain.id))!.segments;
    expect(await store.read(segment!.file)).toHaveLength(segment!.bytes);
    await deleteAofChain(store, chain, new AbortController().signal);
    expect(await store.list()).toEqual([]);
  });

  it("do not continue after a file that ends with an incomplete command", async () => {
    const aof = Buffer.from("*1\r\n$4\r\nPING\r\n*1\r\n");
    const increments = ["appendonly.aof.1.incr.aof", "appendonly.aof.2.incr.aof"];
    const data = {
      list: async () => increments.map((name) => ({ name, bytes: aof.length, modifiedAtMs: 0 })),
      read: async (_node: string, _path: string, start: number, end?: number) =>
        Readable.from([aof.subarray(start, end)]),
    };
    const { topology, snapshot } = buildDefaultCluster();
    const ctx = createContext(topology, createFakeRuntime({ data }), NO_SECRETS);
    const job = {
      ctx,
      snapshot,
      store: openStore(),
      action: "archiving",
      signal: new AbortController().signal,
    };
    const location = { node: { id: "redis-slave-1" } };
    const result = await extendAofChain(
      job as never,
      createChain(),
      { files: { increments } } as never,
      location as never,
    );
    expect(result).toMatchObject({
      isComplete: false,
      chain: { segments: [{ aof: increments[0], end: 14 }] },
    });
  });

  it("save their progress after each file of a backlog, but not after a single rewrite", async () => {
    const aof = Buffer.from("*1\r\n$4\r\nPING\r\n");
    const listSavedCounts = async (fileCount: number) => {
      const increments = Array.from(
        { length: fileCount },
        (_, index) => `appendonly.aof.${index + 1}.incr.aof`,
      );
      const data = {
        list: async () => increments.map((name) => ({ name, bytes: aof.length, modifiedAtMs: 0 })),
        read: async () => Readable.from([aof]),
      };
      const { topology, snapshot } = buildDefaultCluster();
      const ctx = createContext(topology, createFakeRuntime({ data }), NO_SECRETS);
      const job = {
        ctx,
        snapshot,
        store: openStore(),
        action: "archiving",
        signal: new AbortController().signal,
      };
      const [status, location] = [{ files: { increments } }, { node: { id: "redis-slave-1" } }];
      const counts: number[] = [];
      const save = async ({ segments }: ArchiveChain) => void counts.push(segments.length);
      await extendAofChain(job as never, createChain(), status as never, location as never, save);
      return counts;
    };
    expect([await listSavedCounts(2), await listSavedCounts(4)]).toEqual([[], [1, 2]]);
  });

  it("continue a chain during a rewrite that began before the previous run", async () => {
    const increments = ["appendonly.aof.1.incr.aof", "appendonly.aof.2.incr.aof"];
    const data = {
      list: async () => increments.map((name) => ({ name, bytes: 10, modifiedAtMs: 0 })),
      read: async () => Readable.from([]),
    };
    const ctx = createContext(buildDefaultCluster().topology, createFakeRuntime({ data }), NO_SECRETS);
    const chain = createChain({ segments: increments.map((aof) => createSegment({ aof })) });
    const [status, location] = [{ files: { increments } }, { node: { id: chain.node } }];
    expect(await extendAofChain({ ctx } as never, chain, status as never, location as never)).toEqual({
      chain,
      isComplete: true,
    });
  });

  it.each([{ until: 300_000 }, { segments: [createSegment()] }, { ended: "rewritten" }])(
    "on two hosts do not undo each other's progress (%#)",
    async (progress) => {
      const store = openStore();
      await writeAofChainManifest(store, createChain(progress));
      await expect(updateAofChainManifest(store, createChain())).rejects.toThrow("another run");
    },
  );
});
