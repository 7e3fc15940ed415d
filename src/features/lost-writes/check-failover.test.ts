import { Readable } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { createMemoryStore, createStoreWithUnreachableBlobs } from "../../../test/support/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { BlobUnreachableError } from "../../state/cluster-store.ts";
import { readLostWrites } from "../../state/lost-writes-store.ts";
import { checkFailover } from "./check-failover.ts";
import { CommandDigest } from "./locate-divergence.ts";
import { listPreservedSets } from "./preserved-files.ts";
import { createFailoverEntry, type Divergence, type FailoverEntry } from "../../state/failover-entries.ts";

const OLD_MASTER = "redis-slave-1";
const WRITE = String(encodeRespCommand(["SET", "key", "value"]));
const AOF = {
  bytes: 0,
  baseBytes: 0,
  lastBytes: 0,
  observedAt: 5,
  commands: 0,
  digest: new CommandDigest().finish(),
};
const DIVERGENCE: Divergence = {
  replId: "abc",
  runId: "run",
  offset: 100,
  db: 0,
  aof: AOF,
  didFullResync: false,
};
const MANIFEST = "file base seq 1 type b\nfile 1.incr.aof seq 1 type i\n";

interface Scenario {
  /** The old master's unreplicated commands, and the other files in `held/lost-writes` without their prefix. */
  tail?: string;
  files?: string[];
  /** Files of other sets, with their modification times relative to this set. */
  others?: Record<string, number>;
  shutdownMarker?: string;
  divergence?: Partial<Divergence>;
  later?: FailoverEntry;
  maxBytes?: number;
  appendOnly?: boolean;
}

/** Checks a failover, and returns the answer, the state and the count of saved writes. */
async function check(scenario: Scenario, store = createMemoryStore()): Promise<string> {
  const {
    tail = WRITE,
    files = ["exited"],
    shutdownMarker = "",
    later,
    maxBytes = 1_000,
    appendOnly = true,
  } = scenario;
  const server = await FakeRedis.start((name) =>
    name === "COMMAND" ? [["set", -3, ["write"], 1, 1, 1, ["@write"]]] : [],
  );
  onTestFinished(() => server.stop());
  const { topology, snapshot } = buildDefaultCluster();
  const contents = new Map([
    ["base", ""],
    ["1.incr.aof", tail],
    ["a.manifest", MANIFEST],
    ...files.map((name) => [name, ""] as const),
  ]);
  const others = Object.entries(scenario.others ?? {}).map(([name, modifiedAtMs]) => ({
    name,
    bytes: 1,
    modifiedAtMs,
  }));
  const data = {
    list: async (_: string, dir: string) =>
      dir === "held/switchover"
        ? [{ name: shutdownMarker }]
        : [...contents]
            .map(([name, text]) => ({ name: `1.${name}`, bytes: text.length, modifiedAtMs: 0 }))
            .concat(others),
    read: async (_: string, path: string) =>
      Readable.from([Buffer.from(contents.get(path.split("/1.")[1] ?? "") ?? "")]),
  };
  const nodes = topology.redis.nodes.map((node) => ({ ...node, appendOnly, connectAddress: server.address }));
  const ctx = {
    topology: { ...topology, redis: { ...topology.redis, nodes }, lostWrites: { maxBytes } },
    runtime: { store, data },
    access: NO_CREDENTIALS,
    clock: { now: () => 10 },
    report: () => {},
  } as unknown as Context;
  const divergence = { ...DIVERGENCE, ...scenario.divergence };
  const entry = createFailoverEntry("epoch-1", 0, {
    epoch: 1,
    from: OLD_MASTER,
    to: "redis-slave-2",
    divergence,
  });
  const log = later === undefined ? [entry] : [entry, later];
  const { answer, state } = await checkFailover(
    ctx,
    snapshot,
    log,
    entry,
    (await listPreservedSets(ctx, OLD_MASTER)).filter(({ epoch }) => epoch !== null),
  );
  return [answer, state, ...(await readLostWrites(store)).map(({ commands }) => commands)].join(" ");
}

const UNOBSERVED = createFailoverEntry("epoch-2", 0, { epoch: 2 });
const RESYNCED: Scenario = { tail: "", files: [], divergence: { didFullResync: true } };

it.each<[string, string, Scenario]>([
  ["lost closed 1", "an exited master has a write after the divergence point", {}],
  ["lost closed 1", "a running master did a full resync", { files: [], divergence: { didFullResync: true } }],
  ["lost closed 1", "only the last command is truncated", { tail: WRITE + WRITE.slice(0, 9) }],
  ["lost open 1", "damaged data follows the write", { tail: `${WRITE}damaged\r\n` }],
  ["lost open 1", "the writes exceed the size limit", { maxBytes: 30 }],
  ["lost open 1", "the host lost power", { files: ["power-cut"] }],
  ["none closed", "the AOF ends at the divergence point", { tail: "" }],
  ["none closed", "the AOF ends there, whatever a later failover did", { tail: "", later: UNOBSERVED }],
  ["none closed", "the master switched over at shutdown", { shutdownMarker: "abc.100" }],
  [
    "lost closed 1",
    "the switchover at shutdown promoted a node that was behind",
    { shutdownMarker: "abc.101" },
  ],
  ["lost closed 1", "the shutdown marker has another replication ID", { shutdownMarker: "def.100" }],
  ["unknown open", "the AOF ends there after a power cut", { tail: "", files: ["power-cut"] }],
  ["unknown open", "the node may have appended writes as a replica", { files: [] }],
  ["unknown open", "the position in the AOF was not recorded", { divergence: { aof: null } }],
  [
    "unknown open",
    "the AOF was outdated after a full resync",
    { tail: "", files: ["exited", "temp-a.incr"] },
  ],
  [
    "unknown open",
    "the AOF continues in another set",
    { ...RESYNCED, others: { "unknown-1.2.incr.aof": 0 } },
  ],
  [
    "unknown open",
    "only another set shows the master's exit",
    { tail: "", files: [], others: { "unknown-1.exited": 1 } },
  ],
  [
    "unknown open",
    "the AOF continues in a set with an epoch",
    { ...RESYNCED, others: { "2.2.incr.aof": 0 } },
  ],
  ["unknown open", "the manifest omits a file of the set", { ...RESYNCED, others: { "1.2.incr.aof": 0 } }],
  [
    "unknown open",
    "the manifest omits a later file with an earlier time",
    { ...RESYNCED, others: { "1.10.incr.aof": -1 } },
  ],
  ["none closed", "the manifest omits a leftover file", { ...RESYNCED, others: { "1.0.incr.aof": -1 } }],
  [
    "none closed",
    "a later set adds only the file of the resync",
    { ...RESYNCED, others: { "2.temp-a.incr": 0 } },
  ],
  [
    "unknown open",
    "another set has a later file with an earlier time",
    { ...RESYNCED, others: { "unknown-1.2.incr.aof": -1 } },
  ],
  [
    "none closed",
    "another set has an older temporary file",
    { ...RESYNCED, others: { "unknown-1.temp-a.incr": -1 } },
  ],
  ["none closed", "another set has older files", { ...RESYNCED, others: { "unknown-1.0.incr.aof": -1 } }],
  ["none closed", "another set has the same file", { ...RESYNCED, others: { "unknown-1.1.incr.aof": 0 } }],
  ["unknown open", "a later master may have the write", { later: UNOBSERVED }],
])("answers %s if %s", async (expected, _, scenario) => {
  expect(await check(scenario)).toBe(expected);
});

it("waits for an unreachable host only if it may have the last writes of a node without AOF", async () => {
  await expect(check({ appendOnly: false }, createStoreWithUnreachableBlobs())).rejects.toThrow(
    BlobUnreachableError,
  );
  expect(await check({ files: [] }, createStoreWithUnreachableBlobs())).toBe("unknown open");
});

it("names an outdated AOF as the reason, although no supervisor recorded the failover", async () => {
  const ctx = { runtime: { store: createMemoryStore() } } as Context;
  const files = [{ name: "outdated", bytes: 0, modifiedAtMs: 0 }];
  const sets = [{ node: OLD_MASTER, prefix: "2.", epoch: 2, files }];
  const { reason } = await checkFailover(ctx, buildDefaultCluster().snapshot, [UNOBSERVED], UNOBSERVED, sets);
  expect(reason).toContain("AOF is outdated");
});
