import { connect, type Socket } from "node:net";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { issueCertificate } from "../../../src/certificates/certificate-authority.ts";
import { stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import { connectNode, withNodeConnection } from "../../../src/engine/context.ts";
import { recordIncident } from "../../../src/state/incident-record.ts";
import type { AlertName } from "../../../src/config/settings/alert-defaults.ts";
import type { NodeId, RedisNode } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import {
  waitForAlertsToFire,
  waitForAlertsToResolve,
  createMonitoredCluster,
} from "../../support/clusters/monitored-cluster.ts";
import { KEY_COUNT_BASELINE_RECORD, getScheduledRunRecord } from "../../../src/state/state-records.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { reloadNodeCertificate } from "../../../src/engine/actions/node-settings.ts";

const DAY_MS = 86_400_000;

/**
 * Alert thresholds low enough for a small cluster to reach. The alerts for failovers and node failures are
 * tested in `monitoring.test.ts`.
 */
const ALERTS =
  "alerts: { RedisReplicationLag: { threshold: 100000 }, RedisReplicaUnresponsive: { threshold: 2 }, RedisFullResyncs: { threshold: 1 }, RedisLowHitRate: { for: 2m }, VedetteMemoryLow: { threshold: 1 } }";

/** A yearly schedule, so that a backup starts only when a test records a missed run. */
const BACKUPS = 'backup: { schedule: "0 0 1 1 *", jitter: 1ms }\n';

/**
 * The default test run covers one alert for each source of metrics: the Redis exporters, the Sentinel
 * exporters, the supervisor, and failed scrapes. `alert-rules.test.ts` uses promtool to verify the rule logic
 * of every alert.
 */
describe("alerts triggered by real conditions", () => {
  let cluster: LiveCluster;

  beforeAll(async () => {
    cluster = await createMonitoredCluster(0.01, ALERTS, `${BACKUPS}security: { tls: on }\n`);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  const call = (node: NodeId, ...command: [string, ...string[]]) => cluster.call(node, ...command);
  const getNode = (id: NodeId) => cluster.topology.redis.nodes.find((each) => each.id === id) as RedisNode;
  const getMaster = async () => getNode(await cluster.getMaster());

  async function findReplica(): Promise<RedisNode> {
    const status = (await cluster.observe()).nodes.find(
      ({ role, link }) => role === "replica" && link === "up",
    );
    if (status === undefined) throw new Error("no connected replica was found");
    return getNode(status.node);
  }

  async function readInfoNumber(id: NodeId, field: string): Promise<number> {
    const text = String(await call(id, "INFO", "everything"));
    return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(text)?.[1]);
  }

  /**
   * Verifies that the alerts are inactive at first, fire after `cause`, and resolve after `repair`.
   * @param whileWaiting runs repeatedly while waiting for the alerts to fire
   */
  async function verifyAlertCycle(
    names: readonly AlertName[],
    cause: () => Promise<unknown>,
    repair: () => Promise<unknown>,
    whileWaiting?: () => Promise<unknown>,
  ): Promise<void> {
    await waitForAlertsToResolve(cluster, names);
    await cause();
    try {
      await waitForAlertsToFire(cluster, names, whileWaiting);
    } finally {
      await repair();
    }
    await waitForAlertsToResolve(cluster, names);
    await cluster.waitForConvergence();
  }

  it("fires RedisSentinelsDisagree when a Sentinel monitors a replica as master", async () => {
    const [, , third = ""] = cluster.listSentinelIds();
    const other = await findReplica();
    const { name } = cluster.topology;
    const monitorAsMaster = async ({ host, port }: RedisNode) => {
      await call(third, "SENTINEL", "MONITOR", name, host, String(port), "2");
      const { username, password } = cluster.ctx.getAccess("sentinel");
      const login = [
        ...(username ? ["auth-user", username] : []),
        ...(password ? ["auth-pass", password] : []),
      ];
      if (login.length > 0) await call(third, "SENTINEL", "SET", name, ...login);
    };
    await call(third, "SENTINEL", "REMOVE", name);
    await monitorAsMaster(other);
    await waitForAlertsToFire(cluster, ["RedisSentinelsDisagree"]);
    await call(third, "SENTINEL", "REMOVE", name);
    const actualMaster = await getMaster();
    await monitorAsMaster(actualMaster);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    await waitForAlertsToResolve(cluster, ["RedisSentinelsDisagree"]);
  });

  it("fires RedisReplicaLinkFlapping when replication links break repeatedly", async () => {
    const { id } = await getMaster();
    const breakReplicationLinks = async () => {
      const before = await readInfoNumber(id, "sync_partial_ok");
      await call(id, "CLIENT", "KILL", "TYPE", "replica");
      const haveResynced = async () =>
        (await readInfoNumber(id, "sync_partial_ok")) >= before + cluster.listDataNodeIds().length - 1;
      await waitFor("a partial resync of every replica", haveResynced, {
        timeoutMs: 20_000,
        describeState: () => readInfoNumber(id, "sync_partial_ok"),
      });
    };
    await verifyAlertCycle(
      ["RedisReplicaLinkFlapping"],
      breakReplicationLinks,
      async () => {}, // the replicas reconnect by themselves
      breakReplicationLinks,
    );
  });

  it("fires VedetteMemoryLow with a threshold that every host is below", async () => {
    await waitForAlertsToFire(cluster, ["VedetteMemoryLow"]);
  });

  it("fires RedisFullResyncs after repeated full resyncs", async () => {
    const { id, host, port } = await getMaster();
    const others = cluster.listDataNodeIds().filter((each) => each !== id);
    await verifyAlertCycle(
      ["RedisFullResyncs"],
      async () => {
        for (let round = 0; round < 2; round++) {
          const before = await readInfoNumber(id, "sync_full");
          for (const other of others) {
            // Promotion gives the replica a new replication ID, so the master cannot continue with a partial
            // resync.
            await call(other, "REPLICAOF", "NO", "ONE");
            await call(other, "REPLICAOF", host, String(port));
          }
          const haveResynced = async () => (await readInfoNumber(id, "sync_full")) >= before + others.length;
          await waitFor("a full resync of every replica", haveResynced, {
            timeoutMs: 20_000,
            describeState: () => readInfoNumber(id, "sync_full"),
          });
        }
      },
      async () => {}, // the replicas reconnect by themselves
    );
  });

  it("fires RedisNodeDown and the replication alerts when a replica hangs", async () => {
    const frozen = await findReplica();
    await verifyAlertCycle(
      // With TLS, the exporter blocks in the handshake with the hung node and the scrape times out.
      ["RedisReplicationLag", "RedisReplicaUnresponsive", "RedisNodeDown"],
      async () => {
        await cluster.runtime.control.injectFault(frozen.id, "hang");
        await call((await getMaster()).id, "SET", "bulk", "x".repeat(1_000_000));
      },
      () => cluster.runtime.control.injectFault(frozen.id, "continue"),
    );
  });

  it("fires RedisPersistenceFailing when the RDB file cannot be written", async () => {
    const { id, dataDir } = await findReplica();
    const file = join(dataDir, "dump.rdb");
    const runBgsave = async () => {
      await call(id, "BGSAVE");
      const isFinished = async () => (await readInfoNumber(id, "rdb_bgsave_in_progress")) === 0;
      await waitFor("the save to end", isFinished, { timeoutMs: 10_000 });
    };
    await verifyAlertCycle(
      ["RedisPersistenceFailing"],
      async () => {
        rmSync(file, { force: true });
        mkdirSync(file);
        writeFileSync(join(file, "in-the-way"), "");
        await runBgsave();
      },
      async () => {
        rmSync(file, { recursive: true });
        await runBgsave();
      },
    );
  });

  it("fires RedisMemoryHigh when memory usage is near maxmemory", async () => {
    const { id } = await findReplica();
    await verifyAlertCycle(
      ["RedisMemoryHigh"],
      async () =>
        call(
          id,
          "CONFIG",
          "SET",
          "maxmemory",
          String(Math.round((await readInfoNumber(id, "used_memory")) * 1.04)),
        ),
      () => call(id, "CONFIG", "SET", "maxmemory", "0"),
    );
  });

  it("fires RedisEvicting and RedisLowHitRate under evictions and cache misses", async () => {
    const { id } = await getMaster();
    let keys = 0;
    // Write in small batches: the replication backlog grows with each write and counts as used memory, up to
    // its configured size.
    const fill = (count: number, bytes: number) =>
      withNodeConnection(cluster.ctx, getNode(id), async (redis) => {
        for (let i = 0; i < count; i++) await redis.call("SET", `fill:${keys++}`, "x".repeat(bytes));
      });
    const cacheMissScript = "for i=1,200 do redis.call('GET','none:'..i) end";
    await verifyAlertCycle(
      ["RedisEvicting", "RedisLowHitRate"],
      async () => {
        await fill(2_000, 5_000);
        await call(id, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
        await call(
          id,
          "CONFIG",
          "SET",
          "maxmemory",
          String((await readInfoNumber(id, "used_memory")) - 2_000_000),
        );
      },
      async () => {
        await call(id, "CONFIG", "SET", "maxmemory", "0");
        await call(id, "CONFIG", "SET", "maxmemory-policy", "noeviction");
      },
      async () => {
        await fill(100, 100);
        await call(id, "EVAL", cacheMissScript, "0");
      },
    );
  });

  it("fires RedisClientsHigh and RedisClientsRejected when connections reach maxclients", async () => {
    const replica = await findReplica();
    const { id, host, port } = replica;
    const openClients = (count: number): Socket[] =>
      Array.from({ length: count }, () =>
        connect(port, host)
          .on("error", () => {})
          .resume(),
      );
    const closeAll = (sockets: readonly Socket[]) => sockets.forEach((socket) => socket.destroy());
    let persistentClients: RedisConnection[] = [];
    await verifyAlertCycle(
      ["RedisClientsHigh", "RedisClientsRejected"],
      async () => {
        // The supervisor closes connections that do not authenticate.
        persistentClients = await Promise.all(
          Array.from({ length: 40 }, () => connectNode(cluster.ctx, replica, 10_000)),
        );
        const countClients = () => readInfoNumber(id, "connected_clients");
        await waitFor("40 connected clients", async () => (await countClients()) >= 40, {
          timeoutMs: 10_000,
          describeState: countClients,
        });
        await call(id, "CONFIG", "SET", "maxclients", String(Math.round((await countClients()) * 1.1)));
      },
      async () => {
        for (const client of persistentClients) client.close();
        await call(id, "CONFIG", "SET", "maxclients", "10000");
      },
      // Exceed `maxclients` only briefly, because the exporter also needs a connection to report the
      // rejections.
      async () => {
        const tooMany = openClients(20);
        const isAnyRejected = async () => tooMany.some(({ closed }) => closed);
        await waitFor("the node to reject a connection", isAnyRejected, { timeoutMs: 10_000, intervalMs: 5 });
        closeAll(tooMany);
      },
    );
  });

  it("fires VedetteBackupFailed when a scheduled backup fails", async () => {
    const backupDir = cluster.topology.backup.dir;
    await verifyAlertCycle(
      ["VedetteBackupFailed"],
      async () => {
        writeFileSync(backupDir, "a file in place of the directory");
        const missed = { lastDueAt: 0, at: 0, running: false, attempts: 0, error: null };
        await cluster.runtime.store.write(getScheduledRunRecord("backup"), missed);
      },
      async () => {
        rmSync(backupDir);
        expect(await runVedetteInProcess(cluster.dir, "backup", "--scheduled")).toMatchObject({ code: 0 });
      },
    );
  });

  it("fires VedetteBackupOld when all backups are too old", async () => {
    expect(await runVedetteInProcess(cluster.dir, "backup")).toMatchObject({ code: 0 });
    const backupDir = cluster.topology.backup.dir;
    const metadataFiles = readdirSync(backupDir).filter((name) => /^dump-.*\.json$/.test(name));
    const texts = metadataFiles.map((name) => readFileSync(join(backupDir, name), "utf8"));
    const writeAll = (change: (text: string) => string) =>
      metadataFiles.forEach((name, index) =>
        writeFileSync(join(backupDir, name), change(texts[index] ?? "")),
      );
    const oldTimestamp = new Date(Date.now() - 3 * 366 * DAY_MS).toISOString();
    await verifyAlertCycle(
      ["VedetteBackupOld"],
      async () => writeAll((text) => text.replace(/"time": ?"[^"]+"/, `"time": "${oldTimestamp}"`)),
      async () => writeAll((text) => text),
    );
  });

  const acknowledgeAll = async () =>
    expect(
      await runVedetteInProcess(cluster.dir, "acknowledge", "--all", "--reason", "test", "--yes"),
    ).toMatchObject({ code: 0 });

  it("fires VedetteWritesDropped until the incident is acknowledged", async () => {
    await acknowledgeAll(); // failovers in other tests may have lost writes
    // Uses a synthetic incident. `lost-writes.test.ts` covers how real ones are recorded.
    const incident = {
      id: "a",
      time: Date.now(),
      node: (await getMaster()).id,
      message: "",
      amount: "1 write",
    };
    await verifyAlertCycle(
      ["VedetteWritesDropped"],
      () =>
        recordIncident(
          cluster.runtime.store,
          { ...incident, kind: "lost-writes" },
          { kind: "lost-writes", by: "test" },
        ),
      acknowledgeAll,
    );
  });

  it("fires VedetteKeyCountDrop when the key count drops", async () => {
    const keyCountRecord = {
      id: "dump-1",
      location: cluster.topology.backup.dir,
      time: Date.now(),
      keys: { db7: 1000, db8: 20 },
      expires: {},
      sampledExpiryTimes: [],
      drop: null,
    };
    await verifyAlertCycle(
      ["VedetteKeyCountDrop"],
      async () => {
        const { store } = cluster.runtime;
        const { id } = await getMaster();
        const runInDatabase = (script: string) => call(id, "EVAL", `redis.call('SELECT', 7) ${script}`, "0");
        await runInDatabase("for i=1,1000 do redis.call('SET', i, i) end");
        await store.write(KEY_COUNT_BASELINE_RECORD, keyCountRecord);
        // The supervisor's verdict on the empty database 8 shows that it has counted the keys.
        const readRecord = () => store.read(KEY_COUNT_BASELINE_RECORD);
        await waitFor("the supervisor to count the keys", async () => (await readRecord())?.drained, {
          timeoutMs: 30_000,
          describeState: readRecord,
        });
        await runInDatabase("redis.call('FLUSHDB')");
      },
      acknowledgeAll,
    );
  });

  it("fires VedetteCertificateExpires when a certificate is about to expire", async () => {
    const getTlsPath = (name: string) => join(cluster.topology.stateDir, "tls", name);
    const { id, host } = await findReplica();
    const expiringValidity = { notBefore: Date.now() - 300 * DAY_MS, notAfter: Date.now() + 20 * DAY_MS };
    await verifyAlertCycle(
      ["VedetteCertificateExpires"],
      async () => {
        const ca = {
          cert: readFileSync(getTlsPath("ca.crt"), "utf8"),
          key: readFileSync(getTlsPath("ca.key"), "utf8"),
        };
        const pair = await issueCertificate(ca, { name: id, hosts: [host], ...expiringValidity });
        // Hide the CA key, or the supervisor would renew the certificate before the alert fires.
        renameSync(getTlsPath("ca.key"), getTlsPath("ca.key.away"));
        writeFileSync(getTlsPath(`${id}.key`), pair.key);
        writeFileSync(getTlsPath(`${id}.crt`), pair.cert);
        await reloadNodeCertificate(cluster.ctx, id);
        // Force the supervisor to reconnect, because its open connections still report the previous
        // certificate.
        await call(id, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
      },
      async () => {
        renameSync(getTlsPath("ca.key.away"), getTlsPath("ca.key"));
        // Retry, because the supervisor may already be renewing the certificate now that the CA key is back.
        const tryRenew = async () => (await runVedetteInProcess(cluster.dir, "certs", "renew")).code === 0;
        await waitFor(`\`vedette certs renew\` to succeed`, tryRenew, { timeoutMs: 60_000, intervalMs: 500 });
      },
    );
  });

  it("fires VedetteFindingError when two Sentinels are stopped", async () => {
    const [first = "", second = ""] = cluster.listSentinelIds();
    await verifyAlertCycle(
      ["VedetteFindingError"],
      async () => {
        for (const sentinel of [first, second]) await stopNode(cluster.ctx, sentinel, true);
      },
      () => cluster.up({ supervisor: true }),
    );
  });

  // The default test run covers two related faults in `monitoring.test.ts`: a node that is down, and
  // Sentinels without a quorum.
  describe("with the supervisor stopped", () => {
    beforeAll(async () => {
      // Wait for the exporters first: after a certificate renewal, the supervisor restarts them one at a
      // time.
      const areAuxServicesRunning = async () =>
        (await cluster.observe()).auxServices.every(
          ({ state, unavailableReason }) => state === "running" || unavailableReason !== null,
        );
      await waitFor("the auxiliary services to run", areAuxServicesRunning, {
        timeoutMs: 60_000,
        describeState: async () => (await cluster.observe()).auxServices,
      });
      await cluster.runtime.supervisor.stop(10_000);
    }, 90_000);

    it("fires RedisMultipleMasters when a replica is promoted manually", async () => {
      const { id } = await findReplica();
      const signalAllSentinels = (fault: "hang" | "continue") =>
        Promise.all(
          cluster.listSentinelIds().map((each) => cluster.runtime.control.injectFault(each, fault)),
        );
      await verifyAlertCycle(
        ["RedisMultipleMasters"],
        async () => {
          await signalAllSentinels("hang");
          await call(id, "REPLICAOF", "NO", "ONE");
        },
        () => signalAllSentinels("continue"),
      );
    });

    it("fires RedisNoMaster and RedisReplicaLinkDown when the master and all Sentinels are killed", async () => {
      const { id } = await getMaster();
      await verifyAlertCycle(
        ["RedisNoMaster", "RedisReplicaLinkDown"],
        () => cluster.kill(...cluster.listSentinelIds(), id),
        () => cluster.up(),
      );
    });
  });
});
