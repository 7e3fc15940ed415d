import { basename } from "node:path";
import { Readable } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import type { StoredSafetyCopy } from "../../data/copies/stored-copies.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { readLostWrites } from "../../state/lost-writes-store.ts";
import { checkFailover } from "./check-failover.ts";
import { CommandDigest } from "../../data/commands/locate-divergence.ts";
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
  aof: AOF,
  namedAt: 9_500,
};
const MANIFEST = "file base seq 1 type b\nfile 1.incr.aof seq 1 type i\n";

interface Scenario {
  /** The old master's unreplicated commands, the other files in its safety copy, and how its process ended. */
  tail?: string;
  files?: string[];
  end?: SafetyCopyLabel["end"];
  hasCopy?: boolean;
  /** The name of the incremental file of a later copy, which has one write. */
  laterCopy?: string;
  shutdownMarker?: string;
  divergence?: Partial<Divergence>;
  later?: FailoverEntry;
  maxBytes?: number;
  entry?: Partial<FailoverEntry>;
  runtime?: "kubernetes";
}

const createCopy = (end: SafetyCopyLabel["end"], files: StoredSafetyCopy["files"]) =>
  ({ node: OLD_MASTER, format: "aof", dir: "held/copies/1", label: { end }, files }) as StoredSafetyCopy;

/** Checks a failover, and returns the answer, the state and the count of saved writes. */
async function check(scenario: Scenario, store = createMemoryStore()): Promise<string> {
  const { tail = WRITE, files = [], end = "exited", shutdownMarker = "", later, maxBytes = 1_000 } = scenario;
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
  const { laterCopy: increment = "" } = scenario;
  const laterContents = new Map([
    ["base", ""],
    [increment, WRITE],
    ["a.manifest", MANIFEST.replace("1.incr.aof", increment)],
  ]);
  const data = {
    list: async () => shutdownMarker.split(" ").map((name) => ({ name })),
    read: async (_: string, path: string) =>
      Readable.from([
        Buffer.from((path.startsWith("later/") ? laterContents : contents).get(basename(path)) ?? ""),
      ]),
  };
  const copy = createCopy(
    end,
    [...contents].map(([name, text]) => ({ name, bytes: text.length, modifiedAtMs: 0 })),
  );
  const laterFiles = [...laterContents].map(([name, text]) => ({
    name,
    bytes: text.length,
    modifiedAtMs: 9,
  }));
  const laterCopy = { ...createCopy(end, laterFiles), dir: "later" };
  const nodes = topology.redis.nodes.map((node) => ({ ...node, connectAddress: server.address }));
  const ctx = {
    topology: {
      ...topology,
      runtime: scenario.runtime ?? "local",
      redis: { ...topology.redis, nodes },
      lostWrites: { maxBytes },
    },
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
    ...scenario.entry,
  });
  const log = later === undefined ? [entry] : [entry, later];
  const { answer, state } = await checkFailover(
    ctx,
    snapshot,
    log,
    entry,
    scenario.hasCopy === false ? [] : [copy, ...(scenario.laterCopy ? [laterCopy] : [])],
  );
  return [answer, state, ...(await readLostWrites(store)).map(({ commands }) => commands)].join(" ");
}

const UNOBSERVED = createFailoverEntry("epoch-2", 0, { epoch: 2 });

it.each<[string, string, Scenario]>([
  ["lost closed 1", "an exited master has a write after the divergence point", {}],
  [
    "lost closed 1",
    "a running master wrote before its replacement",
    { end: "running", tail: `#TS:8\r\n${WRITE}` },
  ],
  [
    "unknown open 1",
    "it wrote in the second of its replacement",
    { end: "running", tail: `#TS:9\r\n${WRITE}` },
  ],
  ["unknown open 1", "its AOF has no timestamps", { end: "running" }],
  ["lost closed 1", "two copies have the same file", { laterCopy: "1.incr.aof" }],
  ["lost closed 2", "a later copy continues the first", { laterCopy: "2.incr.aof" }],
  ["lost closed 1", "only the later copy has a write", { tail: "", laterCopy: "2.incr.aof" }],
  ["unknown open", "a file between two copies is missing", { tail: "", laterCopy: "3.incr.aof" }],
  ["lost closed 1", "epochs were skipped", { entry: { epoch: 3, hasGap: true } }],
  [
    "unknown open",
    "the AOF has no write, but epochs were skipped",
    { tail: "", entry: { epoch: 3, hasGap: true } },
  ],
  [
    "none closed",
    "a switchover followed failed attempts",
    { shutdownMarker: "3", entry: { epoch: 3, hasGap: true } },
  ],
  [
    "unknown open",
    "a switchover followed unobserved epochs",
    { shutdownMarker: "3", entry: { epoch: 3, hasGap: true, divergence: null } },
  ],
  ["lost open 1", "the last command is truncated", { tail: WRITE + WRITE.slice(0, 9) }],
  ["unknown open", "a damaged length hides all writes", { tail: WRITE.replace("$5", "$900") + WRITE }],
  [
    "unknown open 1",
    "it wrote after its replacement, and exited later",
    { tail: `#TS:12\r\n${WRITE}`, entry: { hasKeptRunning: true } },
  ],
  ["lost open 1", "damaged data follows the write", { tail: `${WRITE}damaged\r\n` }],
  ["lost open 1", "the writes exceed the size limit", { maxBytes: 30 }],
  ["lost open 1", "the host lost power", { end: "power-cut" }],
  [
    "none closed",
    "each unobserved epoch was a switchover",
    { shutdownMarker: "1 2", entry: { epoch: 2, hasGap: true, divergence: null } },
  ],
  ["none closed", "the AOF ends at the divergence point", { tail: "" }],
  ["none closed", "the AOF ends there, whatever a later failover did", { tail: "", later: UNOBSERVED }],
  ["none closed", "the master switched over at shutdown", { shutdownMarker: "1" }],
  [
    "none closed",
    "nobody observed that switchover",
    { shutdownMarker: "1", entry: { from: null, divergence: null } },
  ],
  ["lost closed 1", "the shutdown marker has another epoch", { shutdownMarker: "11" }],
  [
    "none closed",
    "it stopped cleanly at the divergence point",
    { hasCopy: false, shutdownMarker: `${DIVERGENCE.replId}.100` },
  ],
  [
    "unknown open",
    "it stopped after that point",
    { hasCopy: false, shutdownMarker: `${DIVERGENCE.replId}.101` },
  ],
  ["unknown open", "it stopped in another history", { hasCopy: false, shutdownMarker: "other.100" }],
  ["unknown open", "the old master was removed", { entry: { from: "gone" } }],
  ["unknown closed", "Kubernetes removed it", { entry: { from: "gone" }, runtime: "kubernetes" }],
  ["unknown open", "it was ahead then", { entry: { from: "gone", aheadBytes: 1 }, runtime: "kubernetes" }],
  ["unknown open", "the AOF ends there after a power cut", { tail: "", end: "power-cut" }],
  ["unknown open", "the node has no safety copy", { hasCopy: false }],
  ["unknown open", "the position in the AOF was not recorded", { divergence: { aof: null } }],
  ["unknown open", "the AOF was outdated after a full resync", { tail: "", files: ["temp-a.incr"] }],
  ["unknown open", "a later master may have the write", { later: UNOBSERVED }],
])("answers %s if %s", async (expected, _, scenario) => {
  expect(await check(scenario)).toBe(expected);
});

it.each([
  [
    `#TS:8\r\n${WRITE}#TS:9\r\n${WRITE}${WRITE}`,
    /; 2 of them ran at or after the replacement, .* repeated them$/,
  ],
  [`#TS:8\r\n${WRITE}`, /was running$/],
  [`#TS:12\r\n${WRITE}`, /; all of them ran at or after/],
])("says which writes a stalled master ran after its replacement (%#)", async (tail, cause) => {
  const store = createMemoryStore();
  await check({ tail, end: "running" }, store);
  expect((await readLostWrites(store))[0]?.cause).toMatch(cause);
});

it("names an outdated AOF as the reason, although no supervisor recorded the failover", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const ctx = {
    topology,
    runtime: { store: createMemoryStore(), data: { list: async () => [] } },
  } as unknown as Context;
  const copy = createCopy("outdated", []);
  const { reason } = await checkFailover(ctx, snapshot, [UNOBSERVED], UNOBSERVED, [copy]);
  expect(reason).toContain("AOF is outdated");
});
