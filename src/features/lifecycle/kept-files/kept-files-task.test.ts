import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { LocalNodeDataFileManager } from "../../../runtimes/local/local-data.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { KEPT_FILES_RECORD } from "../../../state/state-records.ts";
import { listKeptFilesLosses } from "./kept-files-loss.ts";
import { KeptFilesMonitor } from "./kept-files-task.ts";

const [MASTER, REPLICA, OTHER] = ["redis-master", "redis-slave-1", "redis-slave-2"];
const [DELETED, UNKNOWN] = [{ isKept: false }, { isKept: true, verdicts: ["unknown null"] }];

const describeAof = (writes: string, { activeAt = 0, preserved = "no" } = {}) =>
  `current crash ${activeAt} old ${preserved} - - ${writes.length} a.aof\n${writes}`;
const [SAME_DATA, OLDER_DATA] = [describeAof("ABC"), describeAof("AB")];
/** The history of a node that was in the history `old`, and then started the history `now` from its files. */
const RESTARTED = "1 replica old redis-slave-2\n2 start\n2 master now 0 -1\n";

/**
 * Creates data directories in which the replica has kept an AOF of the history `old`, last written at Unix time 100. The
 * master is in the history `now`.
 */
function setUpCluster() {
  const { topology, snapshot } = buildDefaultCluster();
  const root = mkdtempSync(join(tmpdir(), "vedette-kept-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const node of topology.redis.nodes) node.dataDir = join(root, node.id);
  const getPath = (node: string, name: string) => join(root, node, "held/unclean-stop", name);
  const write = (node: string, name: string, content: string, modifiedAt = 100): void => {
    const path = getPath(node, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    utimesSync(path, modifiedAt, modifiedAt);
    if (/^start\.\d$/.test(name)) write(node, `${name}.at`, "", modifiedAt + 100);
  };
  const remove = (node: string, name: string) => rmSync(getPath(node, name), { recursive: true });
  write(REPLICA, "set.1", "");
  write(REPLICA, "1/a.manifest", "");
  write(REPLICA, "1/a.aof", "ABC");
  write(REPLICA, "1/description", SAME_DATA);
  const store = createMemoryStore();
  const data = new LocalNodeDataFileManager(topology, getStatePaths(topology));
  const observe = async ({ masterId = "now", down = "" }) => ({
    ...snapshot,
    keptFiles: await store.read(KEPT_FILES_RECORD),
    nodes: snapshot.nodes.map((each) => ({
      ...each,
      replId: masterId,
      ...(each.node === down && { state: "down" as const }),
    })),
  });
  /** Runs a new supervisor's task at each of the times (ms). */
  const check = async ({
    times = [0, 10_000],
    ...cluster
  }: { times?: number[] } & Parameters<typeof observe>[0] = {}) => {
    const monitor = new KeptFilesMonitor({ store, data });
    for (const observedAt of times) await monitor.run({ ...(await observe(cluster)), observedAt });
    const record = await store.read(KEPT_FILES_RECORD);
    const verdicts = record?.map(({ verdict, master }) => `${verdict} ${master}`);
    return { isKept: existsSync(getPath(REPLICA, "1")), verdicts };
  };
  const listFindings = async (down = "") =>
    evaluateFindings(topology, await observe({ down })).filter(({ code }) => code.includes("KEPT"));
  return { store, data, write, remove, check, listFindings };
}

function setUpRestartedMaster(files = SAME_DATA, writtenAt = 100) {
  const cluster = setUpCluster();
  cluster.write(MASTER, "history", RESTARTED);
  cluster.write(MASTER, "start.2", files, writtenAt);
  return cluster;
}

it("deletes kept files if their master is still running, although another node is down", async () => {
  expect(await setUpCluster().check({ masterId: "old", down: OTHER })).toEqual(DELETED);
});

it("keeps and reports files without any evidence, once the nodes have had time to record it", async () => {
  const { check, remove, listFindings } = setUpCluster();
  expect(await check({ times: [0, 9_000] })).toEqual({ isKept: true });
  expect(await check()).toEqual(UNKNOWN);
  expect(await listFindings()).toMatchObject([
    {
      severity: "info",
      code: "KEPT_FILES_UNVERIFIED",
      node: REPLICA,
      action: expect.stringContaining("rm -r"),
    },
  ]);
  remove(REPLICA, "1");
  expect(await check()).toEqual({ isKept: false });
});

it("names a set that has lost its description before it is deleted with the node's data", async () => {
  const { data, write } = setUpCluster();
  write(REPLICA, "12/dump.rdb", "data");
  expect(String(await listKeptFilesLosses(data, REPLICA, [null]))).toContain(
    "(held/unclean-stop/1 and held/unclean-stop/12 in",
  );
});

describe("after a start from files", () => {
  it("deletes kept files if the master started with the same data", async () => {
    expect(await setUpRestartedMaster().check()).toEqual(DELETED);
  });

  it("follows the data through a new backlog and a promotion, once the node with the evidence is up", async () => {
    const { write, check, listFindings } = setUpCluster();
    write(OTHER, "history", "1 replica old\n2 start\n2 master a 0 -1\n2 master b 0 -1\n");
    write(OTHER, "start.2", SAME_DATA);
    write(MASTER, "history", "1 replica b\n1 master now b 9\n");
    expect(await check({ down: OTHER })).toEqual(UNKNOWN);
    expect((await listFindings(OTHER))[0]?.action).toMatch(/^first run vedette up/);
    expect(await check()).toEqual(DELETED);
  });

  it("reports older data, and keeps reporting it after the master's disk is replaced", async () => {
    const { remove, check } = setUpRestartedMaster(OLDER_DATA, 99);
    const newer = { isKept: true, verdicts: [`newer ${MASTER}`] };
    expect(await check()).toEqual(newer);
    remove(MASTER, "");
    expect(await check()).toEqual(newer);
  });

  it("keeps the files if the master's disk and the record are both lost", async () => {
    const { store, remove, check } = setUpRestartedMaster(OLDER_DATA, 99);
    await check();
    remove(MASTER, "");
    await store.write(KEPT_FILES_RECORD, null);
    expect(await check()).toEqual(UNKNOWN);
  });

  const LATER_DATA = describeAof("ABX", { activeAt: 300 });
  it.each([
    ["is on record", "2 start\n2 master a 0 -1\n", { isKept: true, verdicts: [`newer ${MASTER}`] }],
    ["was not observed", "2 start\n", UNKNOWN],
    ["has a damaged line", "2 start\n2 mas\0\n", UNKNOWN],
    ["was made by another node", "1 replica a\n", UNKNOWN],
  ])("keeps the files after a later start if a start with older data %s", async (_, lines, expected) => {
    const { write, check } = setUpRestartedMaster(OLDER_DATA, 99);
    write(MASTER, "history", `1 replica old\n${lines}3 start\n3 master now 0 -1\n`);
    write(MASTER, "start.3", LATER_DATA, 300);
    expect(await check()).toEqual(expected);
  });

  it("deletes the files if that later start is the only one since", async () => {
    expect(await setUpRestartedMaster(LATER_DATA, 300).check()).toEqual(DELETED);
  });

  it.each([
    [MASTER, "history"],
    [MASTER, "start.2"],
    [MASTER, "start.2.at"],
    [REPLICA, "1/description"],
    [REPLICA, "1/a.aof"],
  ])("keeps the files if %s has lost %s", async (node, name) => {
    const { remove, check } = setUpRestartedMaster();
    remove(node, name);
    expect(await check()).toEqual(UNKNOWN);
  });

  it.each([
    ["the AOFs share no write", MASTER, "start.2", describeAof("XYZ")],
    ["the master's description is empty", MASTER, "start.2", ""],
    ["the master's description is cut off", MASTER, "start.2", "current crash 300 old no - - 3 a.aof\n"],
    ["the master's description is that of a later start", MASTER, "history", `${RESTARTED}2 start\n`],
    [
      "a line of the previous process hides the start",
      MASTER,
      "history",
      "2 start\n1 master old 0 -1\n2 master now 0 -1\n",
    ],
    ["the history has lost the start", MASTER, "history", "2 master now old 9\n"],
    ["the history has a cycle", MASTER, "history", "1 master now 0 -1\n1 master a 0 -1\n1 master now 0 -1\n"],
    ["their own description is empty", REPLICA, "1/description", ""],
    ["their AOF is empty", REPLICA, "1/a.aof", ""],
    ["they have a temporary AOF", REPLICA, "1/temp-a.incr", "D"],
  ])("keeps the files if %s", async (_, node, name, content) => {
    const { write, check } = setUpRestartedMaster();
    write(node, name, content);
    expect(await check()).toEqual(UNKNOWN);
  });
});

describe("after a promotion", () => {
  const describeRdb = (offset: number) => `outdated crash 0 old no old ${offset} - dump.rdb\n`;
  it.each([
    ["an AOF that the promoted replica may not have reached", SAME_DATA, UNKNOWN],
    ["the AOF of a master that lost-writes has too", describeAof("ABC", { preserved: "yes" }), DELETED],
    ["an RDB file that the promoted replica had reached", describeRdb(50), DELETED],
    ["an RDB file with a higher offset", describeRdb(51), UNKNOWN],
  ])("decides about %s", async (_, description, expected) => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", description);
    write(MASTER, "history", "1 start\n1 replica old\n1 master now old 51\n");
    expect(await check()).toEqual(expected);
  });

  it.each([
    ["crash", 100, DELETED],
    ["crash", 200, UNKNOWN],
    ["clean-replica", 100, DELETED],
    ["clean-replica", 200, UNKNOWN],
  ])(
    "trusts an earlier ID only in files from before the start at time 200: %s at %i",
    async (stop, at, expected) => {
      const { write, check } = setUpCluster();
      write(REPLICA, "1/description", SAME_DATA.replace("crash", stop), at);
      write(OTHER, "history", "1 replica old\n2 start\n2 master a 0 -1\n");
      write(OTHER, "start.2", SAME_DATA.replace("crash", "clean-master"));
      write(MASTER, "history", "1 replica a\n1 master now a 51\n");
      expect(await check()).toEqual(expected);
    },
  );

  it.each([
    [51, DELETED],
    [50, UNKNOWN],
  ])("compares an RDB file at offset 50 with a second promotion at offset %i", async (offset, expected) => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", describeRdb(50).replace("crash", "clean-replica"));
    write(OTHER, "history", "1 replica old\n1 master a old 90\n");
    write(MASTER, "history", `1 replica a\n1 master now a ${offset}\n`);
    expect(await check()).toEqual(expected);
  });

  it("keeps an RDB file of a history that the master does not descend from", async () => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", "current clean-replica 0 old no abandoned 50 - dump.rdb\n");
    write(MASTER, "history", "1 replica old\n1 master now old 51\n");
    expect(await check()).toEqual(UNKNOWN);
  });

  it("compares the files of a replica that was promoted before it had synced", async () => {
    const { write, check } = setUpRestartedMaster(OLDER_DATA, 99);
    write(MASTER, "history", "1 replica old\n2 start\n2 master now old 51\n");
    expect(await check()).toEqual({ isKept: true, verdicts: [`newer ${MASTER}`] });
  });
});

describe("after a clean stop of the replica", () => {
  const NEWER = { isKept: true, verdicts: [`newer ${MASTER}`] };
  function setUpStoppedReplica(masterState: string) {
    const cluster = setUpRestartedMaster(OLDER_DATA.replace("current crash", masterState), 99);
    cluster.write(REPLICA, "1/description", SAME_DATA.replace("crash", "clean-replica"));
    return cluster;
  }

  it.each([
    [50, DELETED],
    [51, UNKNOWN],
  ])("decides about its RDB file at offset %i after a promotion at offset 51", async (offset, expected) => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", `current clean-replica 0 old no old ${offset} - dump.rdb\n`);
    write(MASTER, "history", "1 replica old\n1 master now old 51\n");
    expect(await check()).toEqual(expected);
  });

  it("deletes an RDB file of the new history although the node has recorded only the old one", async () => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", "current clean-replica 0 old no now 60 - dump.rdb\n");
    write(MASTER, "history", "1 replica old\n1 master now old 51\n");
    expect(await check()).toEqual(DELETED);
  });

  it("keeps its AOF after a promotion if it saved no RDB file", async () => {
    const { write, check } = setUpCluster();
    write(REPLICA, "1/description", "current clean-replica 0 old no - - 4 appendonly.aof.1.incr.aof\ndata");
    write(MASTER, "history", "1 replica old\n1 master now old 51\n");
    expect(await check()).toEqual(UNKNOWN);
  });

  it.each([
    ["current clean-master", DELETED],
    ["outdated clean-master", NEWER],
    ["current clean-replica", NEWER],
    ["current crash", NEWER],
  ])(
    "compares the files unless the master stopped cleanly with current files: %s",
    async (state, expected) => {
      expect(await setUpStoppedReplica(state).check()).toEqual(expected);
    },
  );

  it("deletes the files if a promotion follows a clean restart of the cluster at once", async () => {
    const { write, check } = setUpStoppedReplica("current clean-master");
    write(MASTER, "history", RESTARTED.replace("now", "restarted"));
    write(REPLICA, "history", "2 replica restarted\n2 master now restarted 51\n");
    expect(await check()).toEqual(DELETED);
  });

  it.each([
    [MASTER, "history", RESTARTED.replace("2 start", "0 gap\n2 start")],
    [REPLICA, "1/description", SAME_DATA.replace("crash 0 old", "clean-replica 0 -")],
  ])("keeps the files if %s may not have recorded its last history", async (node, name, content) => {
    const { write, check } = setUpStoppedReplica("current clean-master");
    write(node, name, content);
    expect(await check()).toEqual(UNKNOWN);
  });

  it("keeps the files if the master crashed before its last clean restart", async () => {
    const { write, check } = setUpStoppedReplica("current crash");
    write(MASTER, "history", `${RESTARTED}3 start\n3 master later 0 -1\n`);
    write(MASTER, "start.3", SAME_DATA.replace("crash", "clean-master"), 300);
    expect(await check({ masterId: "later" })).toEqual(NEWER);
  });

  it.each([
    ["its record", "lost no - - 3 a.aof\nABC"],
    ["its RDB file", "old no lost 9 3 a.aof\nABC"],
  ])("keeps the files if %s names a history that no running node has begun", async (_, description) => {
    const { write, check } = setUpStoppedReplica("current clean-master");
    write(REPLICA, "1/description", `current clean-replica 0 ${description}`);
    write(MASTER, "history", "1 start\n1 master old 0 -1\n2 start\n2 master now 0 -1\n");
    write(MASTER, "start.1", SAME_DATA, 1);
    write(MASTER, "start.1.at", "", 98);
    expect(await check()).toEqual(UNKNOWN);
  });
});
