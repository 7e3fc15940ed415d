import { createHash, randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { onTestFinished } from "vitest";
import { createContext } from "../../../src/engine/context.ts";
import type { ArchiveChain } from "../../../src/data/archive/format/archive-chain.ts";
import { writeAofChainManifest } from "../../../src/data/archive/format/chain-store.ts";
import { extendAofChain } from "../../../src/data/archive/write/extend-chain.ts";
import { rebuildAofDirectory } from "../../../src/data/archive/read/rebuild-aof.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { NO_SECRETS } from "../../../src/runtimes/interface/credentials.ts";
import { buildDefaultCluster } from "../fixtures/cluster-builder.ts";
import { createFakeRuntime } from "../fakes/fake-runtime.ts";
import { createMemoryStore } from "../fakes/memory-store.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";

const AOF_NAME = "appendonly.aof.1.incr.aof";
const signal = new AbortController().signal;

/** The start of each fixture's chain, in Unix seconds. */
export const CHAIN_START = 1_800_000_000;

/** A chain in a directory store, which the real archiver extends from an AOF in memory. */
export class ArchiveFixture {
  readonly dir = mkdtempSync(join(tmpdir(), "vedette-archive-"));
  readonly store = new DirectoryBackupStore(this.dir);
  readonly origin = { id: randomUUID(), host: "host", directory: "/state" };
  readonly cluster = buildDefaultCluster();
  readonly ctx;
  chain: ArchiveChain;
  /** The size of each later write's value. */
  valueBytes = 0;
  private aof = "";
  private readonly lengths = new Map<number, number>();

  constructor() {
    onTestFinished(() => rmSync(this.dir, { recursive: true }));
    const data = {
      list: async () => [{ name: AOF_NAME, bytes: this.aof.length, modifiedAtMs: 0 }],
      read: async (_node: string, _path: string, start: number, end?: number) =>
        Readable.from([Buffer.from(this.aof.slice(start, end))]),
    };
    const runtime = { ...createFakeRuntime({ data }), store: createMemoryStore() };
    const { topology } = this.cluster;
    this.ctx = createContext(
      { ...topology, backup: { ...topology.backup, dir: this.dir } },
      runtime,
      NO_SECRETS,
    );
    const id = `chain-20270115-080000-${this.origin.id.slice(0, 8)}`;
    const sha256 = createHash("sha256").update("base").digest("hex");
    writeFileSync(join(this.dir, `${id}.base.rdb`), "base");
    this.chain = {
      schema: 2,
      id,
      cluster: topology.name,
      origin: this.origin,
      node: "redis-slave-1",
      runId: "0".repeat(40),
      redisVersion: "7.0.15",
      compression: "gzip",
      encryption: null,
      base: { aof: "base", changedMs: 1, file: `${id}.base.rdb`, bytes: 4, sha256, plainBytes: 4 },
      first: AOF_NAME,
      from: CHAIN_START * 1000,
      until: CHAIN_START * 1000,
      delays: [],
      unobserved: [],
      segments: [],
      ended: null,
    };
  }

  get owner() {
    const origin = { ...this.origin, hasOwnHistory: true };
    return {
      cluster: this.chain.cluster,
      origin,
      imported: [],
      isInHistory: () => false,
      now: this.chain.until,
    };
  }

  /** Archives `count` runs. Each has one write in each of the next two seconds. */
  async extend(count: number, localHost: string | null = null): Promise<void> {
    for (let run = 0; run < count; run++) {
      for (const second of [0, 1].map((each) => this.chain.until / 1000 + each)) {
        this.aof += `#TS:${second}\r\n${String(encodeRespCommand(["SET", String(second), "v".repeat(this.valueBytes)]))}`;
        this.lengths.set(second, this.aof.length);
      }
      this.chain = { ...(await this.archiveOn(localHost)), until: this.chain.until + 2_000 };
    }
    await writeAofChainManifest(this.store, this.chain);
  }

  /** Stores the commands that `chain` lacks, without writing its manifest. */
  async archiveOn(localHost: string | null, chain = this.chain): Promise<ArchiveChain> {
    const ctx = { ...this.ctx, topology: { ...this.ctx.topology, localHost } };
    const job = { ctx, snapshot: this.cluster.snapshot, store: this.store, action: "archiving", signal };
    const [status, location] = [{ files: { increments: [AOF_NAME] } }, { node: { id: chain.node } }];
    return (await extendAofChain(job as never, chain, status as never, location as never)).chain;
  }

  /** Returns the path of a segment, which counts from 1. */
  getSegmentPath(number: number): string {
    return join(this.dir, `${this.chain.id}.${String(number).padStart(6, "0")}.aof.gz`);
  }

  /** Returns the commands that the node had written by the end of a second (Unix ms). */
  getCommandsUpTo(time: number): string {
    return this.aof.slice(0, this.lengths.get(time / 1000));
  }

  /** Returns the commands that a restore to `time` (Unix ms) replays. */
  async rebuild(time: number): Promise<string> {
    const dir = mkdtempSync(join(tmpdir(), "vedette-rebuild-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const request = { ctx: this.ctx, store: this.store, identities: [], dir, action: "restoring", signal };
    const aofDir = await rebuildAofDirectory({ ...request, onBytes: () => {} }, this.chain, time);
    return readFileSync(join(aofDir, "appendonly.aof.1.incr.aof"), "utf8").replace(/#TS:\d+\r\n$/, "");
  }
}
