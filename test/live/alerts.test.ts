import { connect, type Socket } from "node:net";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { issue } from "../../src/certificates/authority.ts";
import { until } from "../../src/clock.ts";
import { prometheusOf } from "../../src/operations/monitoring/prometheus.ts";
import { stopNode } from "../../src/operations/one-node.ts";
import { withNode } from "../../src/operations/context.ts";
import { noteLostWrites } from "../../src/runtimes/lost-writes.ts";
import type { AlertName } from "../../src/topology/alerts.ts";
import type { NodeId, RedisNode } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import type { LiveCluster } from "../kit/live-cluster.ts";
import { seldom, seldomTogether } from "../kit/seldom.ts";
import { fires, firing, lacks, quiet, watchedCluster } from "../kit/watched-cluster.ts";
import { KEYS, scheduled } from "../../src/runtimes/notes.ts";

const DAY_MS = 86_400_000;

/** Thresholds that a small cluster reaches. Those of failovers and lost nodes are in monitoring.test.ts. */
const ALERTS =
  "alerts: { RedisReplicationLag: { threshold: 100000 }, RedisReplicaSilent: { threshold: 2 }, RedisFullResyncs: { threshold: 1 }, RedisLowHitRate: { for: 2m }, VedetteMemoryLow: { threshold: 1 } }";

/** Once a year, so that it begins only where a test says that one was missed. */
const BACKUPS = 'backup: { schedule: "0 0 1 1 *", jitter: 1ms }\n';

/**
 * In the common run there is an alert for each source of figures: exporters of nodes and of Sentinels, the steward, and scrapes that
 * fail. What the rules make of right figures is proved of every alert by promtool: alert-rules.test.ts.
 */
describe.skipIf(lacks("exporter", "prometheus"))("each alert, from a condition that is real", () => {
  let cluster: LiveCluster;

  beforeAll(async () => {
    cluster = await watchedCluster(0.01, ALERTS, `${BACKUPS}security: { tls: on }\n`);
    await cluster.up({ steward: true });
    await cluster.settled();
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  const call = (node: NodeId, ...command: [string, ...string[]]) => cluster.call(node, ...command);
  const node = (id: NodeId) => cluster.topology.redis.nodes.find((each) => each.id === id) as RedisNode;
  const master = async () => node(await cluster.master());

  async function replica(): Promise<RedisNode> {
    const seen = (await cluster.look()).nodes.find(({ role, link }) => role === "replica" && link === "up");
    if (seen === undefined) throw new Error("there is no replica");
    return node(seen.node);
  }

  async function info(id: NodeId, field: string): Promise<number> {
    const text = String(await call(id, "INFO", "everything"));
    return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(text)?.[1]);
  }

  /** Proves that none of them fires, causes them, sees them, heals, and sees them end. */
  async function proves(
    names: readonly AlertName[],
    cause: () => Promise<unknown>,
    heal: () => Promise<unknown>,
    meanwhile?: () => Promise<unknown>,
  ): Promise<void> {
    await quiet(cluster, names);
    await cause();
    try {
      await fires(cluster, names, meanwhile);
    } finally {
      await heal();
    }
    await quiet(cluster, names);
    await cluster.settled();
  }

  it("RedisSentinelsDisagree", async () => {
    const [, , third = ""] = cluster.sentinels();
    const other = await replica();
    const { name } = cluster.topology;
    const watch = async ({ host, port }: RedisNode) => {
      await call(third, "SENTINEL", "MONITOR", name, host, String(port), "2");
      const { username, password } = cluster.ctx.accessOf("sentinel");
      const login = [
        ...(username ? ["auth-user", username] : []),
        ...(password ? ["auth-pass", password] : []),
      ];
      if (login.length > 0) await call(third, "SENTINEL", "SET", name, ...login);
    };
    await call(third, "SENTINEL", "REMOVE", name);
    await watch(other);
    await fires(cluster, ["RedisSentinelsDisagree"]);
    await call(third, "SENTINEL", "REMOVE", name);
    const old = await master();
    await watch(old);
    await cluster.up({ steward: true });
    await cluster.settled();
    await quiet(cluster, ["RedisSentinelsDisagree"]);
  });

  seldom("RedisFailoverStorm", async () => {
    const move = async () => {
      const epoch = (await cluster.look()).epoch ?? 0;
      await call(cluster.sentinels()[0] ?? "", "SENTINEL", "FAILOVER", cluster.topology.name);
      await cluster.eventually("the master has moved", (now) => (now.epoch ?? 0) > epoch);
      await cluster.settled();
    };
    expect(await firing(cluster)).not.toContain("RedisFailoverStorm");
    // A counter's value at its first scrape is no increase.
    const counted = async () =>
      (await (await prometheusOf(cluster.ctx)).query("vedette_failovers_total")).length > 0;
    expect(await until(counted, { deadlineMs: 20_000 })).toBe(true);
    for (let i = 0; i < 3; i++) await move();
    await fires(cluster, ["RedisFailoverStorm"]);
  });

  seldom("RedisReplicaLinkFlapping", async () => {
    const { id } = await master();
    const breaks = async () => {
      const before = await info(id, "sync_partial_ok");
      await call(id, "CLIENT", "KILL", "TYPE", "replica");
      const mended = async () => (await info(id, "sync_partial_ok")) >= before + cluster.redis().length - 1;
      expect(await until(mended, { deadlineMs: 20_000 })).toBe(true);
    };
    await proves(["RedisReplicaLinkFlapping"], breaks, async () => cluster.settled(), breaks);
  });

  it("VedetteMemoryLow, at a threshold that any machine is below", async () => {
    await fires(cluster, ["VedetteMemoryLow"]);
  });

  seldom("RedisFullResyncs", async () => {
    const { id, host, port } = await master();
    const others = cluster.redis().filter((each) => each !== id);
    await proves(
      ["RedisFullResyncs"],
      async () => {
        for (let round = 0; round < 2; round++) {
          const before = await info(id, "sync_full");
          for (const other of others) {
            // Its own history begins, so that the master has nothing to go on with.
            await call(other, "REPLICAOF", "NO", "ONE");
            await call(other, "REPLICAOF", host, String(port));
          }
          const counted = async () => (await info(id, "sync_full")) >= before + others.length;
          expect(await until(counted, { deadlineMs: 20_000 })).toBe(true);
        }
      },
      async () => cluster.settled(),
    );
  });

  it("RedisReplicationLag and RedisReplicaSilent", async () => {
    const frozen = await replica();
    await proves(
      // With TLS an exporter waits for the handshake of a node that hangs, and answers too late. Without: monitoring.test.ts.
      ["RedisReplicationLag", "RedisReplicaSilent", "RedisExporterDown"],
      async () => {
        await cluster.runtime.fault(frozen.id, "hang");
        await call((await master()).id, "SET", "bulk", "x".repeat(1_000_000));
      },
      () => cluster.runtime.fault(frozen.id, "continue"),
    );
  });

  seldom("RedisPersistenceFailing", async () => {
    const { id, dataDir } = await replica();
    const file = join(dataDir, "dump.rdb");
    const saved = async () => {
      await call(id, "BGSAVE");
      const done = async () => (await info(id, "rdb_bgsave_in_progress")) === 0;
      expect(await until(done, { deadlineMs: 10_000 })).toBe(true);
    };
    await proves(
      ["RedisPersistenceFailing"],
      async () => {
        rmSync(file, { force: true });
        mkdirSync(file);
        writeFileSync(join(file, "in-the-way"), "");
        await saved();
      },
      async () => {
        rmSync(file, { recursive: true });
        await saved();
      },
    );
  });

  seldom("RedisMemoryHigh", async () => {
    const { id } = await replica();
    await proves(
      ["RedisMemoryHigh"],
      async () =>
        call(id, "CONFIG", "SET", "maxmemory", String(Math.round((await info(id, "used_memory")) * 1.04))),
      () => call(id, "CONFIG", "SET", "maxmemory", "0"),
    );
  });

  seldom("RedisEvicting and RedisLowHitRate", async () => {
    const { id } = await master();
    let keys = 0;
    // Little each time: the backlog grows with what is written, and counts as used memory up to its size.
    const fill = (count: number, bytes: number) =>
      withNode(cluster.ctx, node(id), async (redis) => {
        for (let i = 0; i < count; i++) await redis.call("SET", `fill:${keys++}`, "x".repeat(bytes));
      });
    const misses = "for i=1,200 do redis.call('GET','none:'..i) end";
    await proves(
      ["RedisEvicting", "RedisLowHitRate"],
      async () => {
        await fill(2_000, 5_000);
        await call(id, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
        await call(id, "CONFIG", "SET", "maxmemory", String((await info(id, "used_memory")) - 2_000_000));
      },
      async () => {
        await call(id, "CONFIG", "SET", "maxmemory", "0");
        await call(id, "CONFIG", "SET", "maxmemory-policy", "noeviction");
      },
      async () => {
        await fill(100, 100);
        await call(id, "EVAL", misses, "0");
      },
    );
  });

  seldom("RedisClientsHigh and RedisClientsRejected", async () => {
    const { id, host, port } = await replica();
    const clients = (count: number): Socket[] =>
      Array.from({ length: count }, () =>
        connect(port, host)
          .on("error", () => {})
          .resume(),
      );
    const end = (sockets: readonly Socket[]) => sockets.forEach((each) => each.destroy());
    let staying: Socket[] = [];
    await proves(
      ["RedisClientsHigh", "RedisClientsRejected"],
      async () => {
        staying = clients(40);
        const connected = () => info(id, "connected_clients");
        expect(await until(async () => (await connected()) >= 40, { deadlineMs: 10_000 })).toBe(true);
        await call(id, "CONFIG", "SET", "maxclients", String(Math.round((await connected()) * 1.1)));
      },
      async () => {
        end(staying);
        await call(id, "CONFIG", "SET", "maxclients", "10000");
      },
      // More than there is room for, for a moment only: the exporter, which tells of it, needs a connection, too.
      async () => {
        const tooMany = clients(20);
        const refused = async () => tooMany.some(({ closed }) => closed);
        expect(await until(refused, { deadlineMs: 10_000, everyMs: 5 })).toBe(true);
        end(tooMany);
      },
    );
  });

  it("VedetteBackupFailed", async () => {
    const { backupDir } = cluster.topology;
    await proves(
      ["VedetteBackupFailed"],
      async () => {
        writeFileSync(backupDir, "a file where a directory is meant to be");
        const missed = { handled: 0, at: 0, running: false, tries: 0, failed: null };
        await cluster.runtime.store.write(scheduled("backup"), missed);
      },
      async () => {
        rmSync(backupDir);
        expect(await vedetteInline(cluster.dir, "backup", "--scheduled")).toMatchObject({ code: 0 });
      },
    );
  });

  seldom("VedetteBackupOld", async () => {
    expect(await vedetteInline(cluster.dir, "backup")).toMatchObject({ code: 0 });
    const { backupDir } = cluster.topology;
    const made = readdirSync(backupDir).filter((name) => /^dump-.*\.json$/.test(name));
    const texts = made.map((name) => readFileSync(join(backupDir, name), "utf8"));
    const writeAll = (change: (text: string) => string) =>
      made.forEach((name, at) => writeFileSync(join(backupDir, name), change(texts[at] ?? "")));
    const old = new Date(Date.now() - 3 * 366 * DAY_MS).toISOString();
    await proves(
      ["VedetteBackupOld"],
      async () => writeAll((text) => text.replace(/"time": ?"[^"]+"/, `"time": "${old}"`)),
      async () => writeAll((text) => text),
    );
  });

  seldom("VedetteWritesDropped", async () => {
    const { id } = await master();
    const at = Date.now();
    const forget = async () =>
      expect(await vedetteInline(cluster.dir, "lost-writes", "--forget", "--yes")).toMatchObject({ code: 0 });
    await forget(); // the failovers of other tests may have dropped some
    // How they come about is in lost-writes.test.ts.
    const dropped = { at, from: at, until: at, epoch: 1, node: id, to: id, commands: 1, gone: 0, bytes: 1 };
    const words = { doubtful: 0, missing: null, cause: "its process ended", advice: "a test" };
    await proves(
      ["VedetteWritesDropped"],
      async () =>
        noteLostWrites(cluster.runtime.store, { schema: 1, id: "20260101-000000-a", ...dropped, ...words }),
      forget,
    );
  });

  seldom("VedetteKeysFell", async () => {
    const kept = {
      id: "dump-1",
      place: "",
      time: Date.now(),
      keys: { db7: 1000 },
      expires: {},
      ends: [],
      fell: null,
    };
    await proves(
      ["VedetteKeysFell"],
      () => cluster.runtime.store.write(KEYS, kept),
      () => cluster.runtime.store.write(KEYS, { ...kept, keys: {} }),
    );
  });

  seldom("VedetteCertificateExpires", async () => {
    const file = (name: string) => join(cluster.topology.stateDir, "tls", name);
    const { id, host } = await replica();
    const soon = { from: Date.now() - 300 * DAY_MS, until: Date.now() + 20 * DAY_MS };
    await proves(
      ["VedetteCertificateExpires"],
      async () => {
        const authority = {
          cert: readFileSync(file("ca.crt"), "utf8"),
          key: readFileSync(file("ca.key"), "utf8"),
        };
        const pair = await issue(authority, { name: id, hosts: [host], ...soon });
        // With it the steward would make a new one before anybody is told.
        renameSync(file("ca.key"), file("ca.key.away"));
        writeFileSync(file(`${id}.key`), pair.key);
        writeFileSync(file(`${id}.crt`), pair.cert);
        await call(id, "CONFIG", "SET", "tls-cert-file", file(`${id}.crt`));
        // The steward keeps its connections, which have seen the old one.
        await call(id, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
      },
      async () => {
        renameSync(file("ca.key.away"), file("ca.key"));
        // The steward, which has seen that it can again, may be at it.
        const renewed = async () => (await vedetteInline(cluster.dir, "certs", "renew")).code === 0;
        expect(await until(renewed, { deadlineMs: 60_000, everyMs: 500 })).toBe(true);
      },
    );
  });

  seldom("VedetteFindingError", async () => {
    const [first = "", second = ""] = cluster.sentinels();
    await proves(
      ["VedetteFindingError"],
      async () => {
        for (const each of [first, second]) await stopNode(cluster.ctx, each, true);
      },
      () => cluster.up({ steward: true }),
    );
  });

  // The faults among these that monitoring.test.ts makes in the common run: a node that is down, and Sentinels that cannot agree.
  seldomTogether("with nobody to repair it", () => {
    beforeAll(async () => {
      // New certificates have exporters begin anew, one after the other, and the steward starts them.
      const all = async () =>
        (await cluster.look()).companions.every(
          ({ state, missing }) => state === "running" || missing !== null,
        );
      expect(await until(all, { deadlineMs: 60_000 })).toBe(true);
      await cluster.runtime.stopSteward(10_000);
    }, 90_000);

    it("RedisMultipleMasters", async () => {
      const { id } = await replica();
      const all = (fault: "hang" | "continue") =>
        Promise.all(cluster.sentinels().map((each) => cluster.runtime.fault(each, fault)));
      await proves(
        ["RedisMultipleMasters"],
        async () => {
          await all("hang");
          await call(id, "REPLICAOF", "NO", "ONE");
        },
        () => all("continue"),
      );
    });

    it("RedisNoMaster and RedisReplicaLinkDown", async () => {
      const { id } = await master();
      await proves(
        ["RedisNoMaster", "RedisReplicaLinkDown"],
        () => cluster.kill(...cluster.sentinels(), id),
        () => cluster.up(),
      );
    });
  });
});
