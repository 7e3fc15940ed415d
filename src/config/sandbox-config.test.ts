import { describe, expect, it } from "vitest";
import { parseTopology } from "./load-topology.ts";
import { renderSandboxConfig } from "./sandbox-config.ts";
import { getMaxClients } from "./topology.ts";

function loadSandbox(text: string, withMonitoring = false) {
  const { topology } = parseTopology(text, "/srv/app/vedette.yaml", "the topology");
  return parseTopology(
    renderSandboxConfig(text, topology, 21_000, withMonitoring),
    "/tmp/copy/vedette.yaml",
    "the copy",
  ).topology;
}

describe("sandbox configuration", () => {
  it("keeps the cluster's settings but uses separate ports", () => {
    const copy = loadSandbox(
      "name: shop\nredis: { replicas: 2 }\nsentinel: { downAfter: 3s }\nproduction: true\n",
    );
    expect(copy).toMatchObject({ name: "shop", production: false, stateDir: "/tmp/copy/.vedette/shop" });
    expect(copy.redis.nodes.map((node) => node.port)).toEqual([21_000, 21_001, 21_002]);
    expect(copy.sentinel.nodes.map((node) => node.port)).toEqual([21_003, 21_004, 21_005]);
    expect(copy.sentinel.downAfterMs).toBe(3_000);
  });

  it("does not use the cluster's backup stores or schedule", () => {
    const copy = loadSandbox(
      'backup: { dir: /srv/backups, s3: { url: "s3://my-backups/x" }, schedule: "0 2 * * *", pointInTime: true }\n',
    );
    expect(copy.backup.dir).toBe("/tmp/copy/backups");
    expect(copy.backup).toMatchObject({ s3: null, schedule: null, pointInTime: false });
  });

  it("copies the node counts, security and per-node settings of a cluster on plain hosts", () => {
    const copy = loadSandbox(`
hosts: [a, b, { ssh: c, witness: true }]
redis: { nodes: { redis-b: { config: { maxclients: 500 } } } }
`);
    expect(copy).toMatchObject({ runtime: "local", hosts: [], stateDir: "/tmp/copy/.vedette/mymaster" });
    expect(copy.redis.nodes.map((node) => getMaxClients(node) === 500)).toEqual([false, true]);
    expect(copy.sentinel.nodes.map(({ host }) => host)).toEqual(["127.0.0.1", "127.0.0.1", "127.0.0.1"]);
    expect(copy.security.auth).toBe("acl");
    expect(copy.security.tls).not.toBeNull();
  });

  it.each(["", "security: off"])("requires authentication on Kubernetes with the setting %j", (setting) => {
    expect(loadSandbox(`name: cache\nruntime: kubernetes\n${setting}\n`).security.auth).toBe("acl");
  });

  it("runs as local processes regardless of the cluster's runtime", () => {
    const copy = loadSandbox(
      "runtime: docker\nresources: { memory: 2gb }\ndocker: { subnet: 172.31.7.0/24 }\nsize: dev\n",
    );
    expect(copy.runtime).toBe("local");
    expect(copy.redis.nodes.every(({ host }) => host === "127.0.0.1")).toBe(true);
    expect(copy.resources.memoryBytes).toBeNull();
  });

  it.each(["", "redis:\nsentinel:\nsecurity:\n", "# nothing\n"])(
    "handles the empty configuration %j",
    (text) => {
      expect(loadSandbox(text).redis.nodes).toHaveLength(4);
    },
  );

  it("keeps the original's alerts on a faster time scale and separate ports", () => {
    const alerts =
      "{ RedisEvicting: off, RedisNodeDown: { for: 10s }, RedisReplicationLag: { threshold: 5 } }";
    const text = `monitoring: { prometheus: { port: 7000 }, grafana: on, alertmanager: { webhook: "http://127.0.0.1:1/x" }, alerts: ${alerts} }`;
    expect(loadSandbox(text).monitoring).toBeNull();
    const { monitoring } = loadSandbox(text, true);
    expect(monitoring).toMatchObject({ exporterPort: 21_007, supervisorPort: 21_014, grafana: null });
    expect(monitoring).toMatchObject({ prometheus: { port: 21_015 }, alertmanager: null });
    expect(monitoring?.timeScale).toBeLessThan(0.1);
    expect(monitoring?.alerts).toMatchObject({
      RedisEvicting: null,
      RedisNodeDown: { forMs: 10_000 },
      RedisNodeRestarted: { forMs: 0 },
      RedisReplicationLag: { threshold: 5, forMs: 120_000 },
      RedisReplicaUnresponsive: { threshold: 2 },
    });
    expect(loadSandbox("monitoring: off", true).monitoring).toBeNull();
  });

  it("shares no address, directory, socket or script with the original, and keeps other settings", () => {
    const copy = loadSandbox(`
stateDir: /var/lib/vedette
backup: { dir: /mnt/backups }
bind: 10.0.0.5
security: { passwordFile: secret }
redis:
  dataDir: /mnt/data
  config: { maxmemory: 512mb }
  nodes:
    redis-slave-1: { port: 7000, bind: 10.0.0.6, announce: 192.0.2.1, dataDir: /mnt/other, config: { replica-priority: 5, unixsocket: /run/redis.sock } }
sentinel:
  config: { notification-script: /usr/local/bin/page }
  nodes:
    redis-sentinel-1: { port: 7001 }
`);
    const json = JSON.stringify(copy);
    expect(json).not.toMatch(/\/mnt|\/var|10\.0\.0|192\.0|\/run\/redis|7000|7001|notification/);
    expect(copy.security.password).toEqual({ from: "file", path: "/srv/app/secret" });
    expect(copy.redis.nodes[1]?.priority).toBe(5);
    expect(json).toContain("512mb");
  });
});
