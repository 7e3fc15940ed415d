import { describe, expect, it } from "vitest";
import { loadTopology, parseTopology } from "./load-topology.ts";
import { listAllNodes, findNode, type RedisNode, type Topology } from "./topology.ts";
import { WORKLOAD_PROFILES, PROFILE_DIRECTIVES, SIZE_DIRECTIVES } from "./settings/tuning-profiles.ts";
import { parseDirectiveValue } from "./config-file-layer.ts";

const load = (text: string) => parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml").topology;

function getRedisNode(topology: Topology, id: string): RedisNode {
  const node = findNode(topology, id);
  if (node?.kind !== "redis") throw new Error(`no Redis node ${id}`);
  return node;
}

/** Returns the arguments of each line of a directive, joined by spaces. */
function getLines(node: { directives: { name: string; args: string[] }[] }, name: string): string[] {
  return node.directives.filter((directive) => directive.name === name).map(({ args }) => args.join(" "));
}

describe("defaults", () => {
  const { topology, advice } = loadTopology(null, "/nowhere");

  it("resolves to one master, three replicas and three Sentinels on the standard ports", () => {
    expect(listAllNodes(topology).map((node) => `${node.id} ${node.host}:${node.port}`)).toEqual([
      "redis-master 127.0.0.1:6379",
      "redis-slave-1 127.0.0.1:6380",
      "redis-slave-2 127.0.0.1:6381",
      "redis-slave-3 127.0.0.1:6382",
      "redis-sentinel-1 127.0.0.1:26379",
      "redis-sentinel-2 127.0.0.1:26380",
      "redis-sentinel-3 127.0.0.1:26381",
    ]);
    const { nodes: _, ...sentinel } = topology.sentinel;
    expect(sentinel).toEqual({
      quorum: 2,
      downAfterMs: 5000,
      startDownAfterMs: 5000,
      failoverTimeoutMs: 10_000,
      parallelSyncs: 1,
      periods: { ping: 1000, info: 10_000, ask: 1000, publish: 2000, tilt: 30_000 },
    });
    expect(topology).toMatchObject({
      name: "mymaster",
      runtime: "local",
      production: false,
      stateDir: "/nowhere/.vedette/mymaster",
      backup: { dir: "/nowhere/backups" },
      durability: "fenced",
      security: { auth: "acl", password: { from: "generated" }, tls: null },
      supervisor: { restarts: 5, windowMs: 60_000 },
      logs: { maxBytes: 10_485_760, keep: 5 },
    });
    expect(advice).toEqual([]);
  });

  it("enables the AOF, limits memory and sizes the backlog for partial resyncs", () => {
    for (const node of topology.redis.nodes) {
      expect(getLines(node, "appendonly")).toEqual(["yes"]);
      expect(getLines(node, "appendfsync")).toEqual(["everysec"]);
      expect(getLines(node, "maxmemory")).toEqual(["256mb"]);
      expect(getLines(node, "maxmemory-policy")).toEqual(["noeviction"]);
      expect(getLines(node, "repl-backlog-size")).toEqual(["64mb"]);
      expect(getLines(node, "repl-diskless-sync-max-replicas")).toEqual(["3"]);
      expect(node).toMatchObject({
        priority: 100,
        minReplicas: { toWrite: 1, maxLag: 3 },
        appendOnly: true,
      });
      expect(node.dataDir).toBe(`/nowhere/.vedette/mymaster/redis/${node.id}/data`);
    }
  });

  it("resolves an empty file to the defaults", () => {
    const empty = parseTopology("# nothing\n", "/nowhere/vedette.yaml", "vedette.yaml").topology;
    expect({ ...empty, file: null }).toEqual(topology);
  });
});

describe("directive layers", () => {
  it("applies size, profile, shared settings and per-node settings in increasing precedence", () => {
    const text = `
size: large
profile: [store, write-heavy]
redis:
  config: { maxmemory: 2gb, replica-priority: 50 }
  nodes:
    redis-slave-2: { config: { maxmemory: 3gb, slave-priority: 0, min-replicas-to-write: 0, appendonly: no } }
`;
    const topology = load(text);
    expect(getLines(getRedisNode(topology, "redis-master"), "maxmemory")).toEqual(["2gb"]);
    expect(getLines(getRedisNode(topology, "redis-slave-2"), "maxmemory")).toEqual(["3gb"]);
    expect(getLines(getRedisNode(topology, "redis-master"), "maxmemory-policy")).toEqual(["noeviction"]);
    expect(getRedisNode(topology, "redis-slave-1")).toMatchObject({
      priority: 50,
      minReplicas: { toWrite: 1, maxLag: 3 },
    });
    expect(getRedisNode(topology, "redis-slave-2")).toMatchObject({
      priority: 0,
      minReplicas: { toWrite: 0, maxLag: 3 },
      appendOnly: false,
    });
  });

  it.each<[string, string, string]>([
    ["", "1", "3"],
    ["profile: read-heavy", "1", "3"],
    ["redis: { config: { maxmemory-policy: allkeys-lru } }", "1", "3"],
    ["profile: [cache, read-heavy]", "0", "10"],
    ["redis: { replicas: 1 }", "0", "10"],
    ["redis: { config: { min-replicas-to-write: 0 } }", "0", "3"],
    ["durability: async", "0", "10"],
    ["profile: store", "1", "3"],
    ["durability: async\nprofile: store", "1", "10"],
    ["durability: fenced", "1", "3"],
    ["durability: fenced\nprofile: store", "1", "3"],
    ["durability: confirmed", "2", "3"],
    ["durability: confirmed\nprofile: store\nredis: { replicas: 4 }", "2", "3"],
    ["durability: confirmed\nredis: { replicas: 2 }", "1", "3"],
    ["durability: confirmed\nredis: { replicas: 1 }", "1", "3"],
    [
      "durability: fenced\nredis: { config: { min-replicas-to-write: 2, min-replicas-max-lag: 1 } }",
      "2",
      "1",
    ],
  ])("sets the min-replicas directives from the durability level for %j", (text, toWrite, maxLag) => {
    const node = getRedisNode(load(text), "redis-slave-1");
    expect(getLines(node, "min-replicas-to-write")).toEqual([toWrite]);
    expect(getLines(node, "min-replicas-max-lag")).toEqual([maxLag]);
    expect(node.minReplicas, "the values after the start fence is lifted").toEqual({
      toWrite: Number(toWrite),
      maxLag: Number(maxLag),
    });
  });

  it.each([
    ["{}", ["3600 1"]],
    ["{ appendonly: no }", ["3600 1", "300 100", "60 10000"]],
    ["{ save: [900 1, 60 5] }", ["900 1", "60 5"]],
  ])("gives a node with the settings %s the save points %j", (config, lines) => {
    expect(getLines(getRedisNode(load(`redis: { config: ${config} }`), "redis-master"), "save")).toEqual(
      lines,
    );
  });

  it("replaces all lines of a repeatable directive when it is overridden", () => {
    const topology = load(
      'redis: { config: { save: [900 1] }, nodes: { redis-slave-1: { config: { save: "" } } } }',
    );
    expect(getLines(getRedisNode(topology, "redis-master"), "save")).toEqual(["900 1"]);
    expect(getLines(getRedisNode(topology, "redis-slave-1"), "save")).toEqual([""]);
  });

  it("records the origin of each value", () => {
    const topology = load("size: small\nprofile: store\nredis:\n  config:\n    hz: 20\n");
    const getOrigin = (name: string) =>
      getRedisNode(topology, "redis-master").directives.find((directive) => directive.name === name)?.origin;
    expect(getOrigin("appendonly")).toEqual({ from: "default" });
    expect(getOrigin("maxmemory")).toEqual({ from: "size", name: "small" });
    expect(getOrigin("maxmemory-policy")).toEqual({ from: "profile", name: "store" });
    expect(getOrigin("hz")).toEqual({ from: "file", key: "redis.config.hz", line: 5, column: 5 });
    expect(getOrigin("repl-diskless-sync-max-replicas")).toMatchObject({ from: "derived" });
  });

  it("uses only values in sizes and profiles that are also valid in the configuration file", () => {
    const sets = [
      ...Object.values(SIZE_DIRECTIVES),
      ...WORKLOAD_PROFILES.map((name) => PROFILE_DIRECTIVES[name]),
    ];
    for (const [name, values] of sets.flatMap((set) => Object.entries(set))) {
      expect(parseDirectiveValue("redis", name, values.map((args) => args.join(" ")).join(""))).toEqual({
        lines: values,
      });
    }
  });
});

describe("addresses", () => {
  it("assigns consecutive ports unless a node overrides its port", () => {
    const topology = load("redis: { replicas: 2, port: 7000, nodes: { redis-slave-1: { port: 8000 } } }");
    expect(topology.redis.nodes.map((node) => node.port)).toEqual([7000, 8000, 7002]);
  });

  it("uses the announce address, otherwise the first bind address, and normalizes localhost", () => {
    const text = "security: { passwordFile: p }\nbind: [10.0.0.1, 127.0.0.1]\n";
    expect(getRedisNode(load(text), "redis-master")).toMatchObject({
      host: "10.0.0.1",
      announceOrigin: { from: "derived" },
    });
    expect(getRedisNode(load(`${text}announce: db.example\n`), "redis-master")).toMatchObject({
      host: "db.example",
      announceOrigin: { from: "file", key: "announce" },
      bind: ["10.0.0.1", "127.0.0.1"],
    });
    expect(getRedisNode(load("bind: localhost -::1"), "redis-master")).toMatchObject({
      bind: ["localhost", "-::1"],
      host: "127.0.0.1",
    });
  });

  it.each([
    ["bind: [127.0.0.1, 10.0.0.1]", "10.0.0.1"],
    ['bind: "localhost -::1 -10.0.0.1 10.0.0.2"', "10.0.0.1"],
    ['bind: ["::1", "fd00::1"]', "fd00::1"],
    ["bind: 10.0.0.1", "10.0.0.1"],
    ["runtime: docker\nbind: [127.0.0.1, 10.0.0.1]", "10.0.0.1"],
  ])("with %j, every node announces %s", (text, host) => {
    for (const node of listAllNodes(load(`security: { passwordFile: p }\n${text}\n`)))
      expect(node).toMatchObject({ host, announceOrigin: { from: "derived" } });
  });

  it("requires announce if other hosts can connect only through a wildcard address", () => {
    expect(() => load('security: { passwordFile: p }\nbind: [127.0.0.1, "::"]\n')).toThrow(
      "bind: is a wildcard address",
    );
  });

  it("makes all nodes announce their address if addresses differ or peers would see another source address", () => {
    const topology = load("redis: { nodes: { redis-slave-1: { bind: 127.0.0.2 } } }");
    expect(listAllNodes(topology).every((node) => node.announceOrigin !== null)).toBe(true);
    expect(listAllNodes(load("")).every((node) => node.announceOrigin === null)).toBe(true);
    expect(listAllNodes(load("bind: 127.0.0.2")).every((node) => node.announceOrigin !== null)).toBe(true);
  });

  it("enables host name support on the Sentinels if an address is a host name", () => {
    const text = "security: { passwordFile: p }\nbind: 0.0.0.0\nannounce: db.example\n";
    for (const node of load(text).sentinel.nodes) {
      expect(getLines(node, "sentinel")).toContain("resolve-hostnames yes");
      expect(getLines(node, "sentinel")).toContain("announce-hostnames yes");
    }
    expect(getLines(load("").sentinel.nodes[0], "sentinel")).toEqual(["deny-scripts-reconfig yes"]);
    const overridden = load(`${text}sentinel: { config: { announce-hostnames: no } }`).sentinel.nodes[0];
    expect(getLines(overridden, "sentinel").filter((line) => line.startsWith("announce-hostnames"))).toEqual([
      "announce-hostnames no",
    ]);
  });

  it("allows nodes on different addresses to use the same port", () => {
    const text = "redis: { replicas: 1, nodes: { redis-slave-1: { bind: 127.0.0.2, port: 6379 } } }";
    expect(load(text).redis.nodes.map((node) => `${node.host}:${node.port}`)).toEqual([
      "127.0.0.1:6379",
      "127.0.0.2:6379",
    ]);
  });
});

describe("Sentinels", () => {
  it("defaults the quorum to a majority of the Sentinels", () => {
    expect([1, 2, 3, 4, 5].map((count) => load(`sentinel: { count: ${count} }`).sentinel.quorum)).toEqual([
      1, 2, 2, 3, 3,
    ]);
    expect(load("sentinel: { count: 5, quorum: 2 }").sentinel.quorum).toBe(2);
  });

  it("adds the sentinel prefix and master name only to Sentinel directives that need them", () => {
    const text =
      "name: shop\nsentinel: { config: { loglevel: verbose, notification-script: /bin/page, rename-command: CONFIG X } }";
    const { directives } = load(text).sentinel.nodes[0];
    expect(directives.map(({ name, args }) => [name, ...args].join(" "))).toEqual([
      "protected-mode yes",
      "loglevel verbose",
      "maxmemory-clients 256mb",
      "client-output-buffer-limit normal 8mb 0 0",
      "sentinel deny-scripts-reconfig yes",
      "sentinel notification-script shop /bin/page",
      "sentinel rename-command shop CONFIG X",
    ]);
  });

  it("accepts short periods that satisfy the minimum down-after and ping period", () => {
    const text =
      "sentinel: { downAfter: 1200ms, periods: { ping: 280ms, info: 10s, ask: 100ms, publish: 500ms } }";
    expect(load(text).sentinel).toMatchObject({
      downAfterMs: 1200,
      periods: { ping: 280, info: 10_000, ask: 100, publish: 500 },
    });
  });
});

describe("the fast failover profile", () => {
  it("sets short but valid timers and a safe down-after for startup", () => {
    const { sentinel, failover } = load("failover: { detection: fast }\nredis: { replicas: 4 }");
    expect(failover).toEqual({ detection: "fast", onCrash: true, propagate: true });
    expect(sentinel).toMatchObject({
      downAfterMs: 1000,
      startDownAfterMs: 1500,
      failoverTimeoutMs: 4000,
      parallelSyncs: 4,
      periods: { ping: 250, info: 500, ask: 250, publish: 500, tilt: 5000 },
    });
  });

  it("lets the file override individual timers", () => {
    const text =
      "failover: { detection: fast }\nsentinel: { downAfter: 2s, parallelSyncs: 1, periods: { info: 800ms } }";
    expect(load(text).sentinel).toMatchObject({
      downAfterMs: 2000,
      startDownAfterMs: 2000,
      failoverTimeoutMs: 4000,
      parallelSyncs: 1,
      periods: { ping: 250, info: 800 },
    });
  });

  it("records the profile as the origin of its values", () => {
    const { origins } = parseTopology(
      "failover: { detection: fast }\n",
      "/srv/app/vedette.yaml",
      "vedette.yaml",
    );
    expect(origins.get("sentinel.downAfter")).toEqual({ from: "failover.detection", name: "fast" });
    expect(origins.get("sentinel.periods.ping")).toEqual({ from: "failover.detection", name: "fast" });
    expect(origins.get("sentinel.quorum")).toMatchObject({ from: "derived" });
  });
});

describe("data directories", () => {
  it("uses a subdirectory of redis.dataDir unless a node sets its own directory", () => {
    const topology = load("redis: { dataDir: /data, nodes: { redis-slave-1: { dataDir: two } } }");
    expect(topology.redis.nodes.slice(0, 2).map((node) => node.dataDir)).toEqual([
      "/data/redis-master",
      "/srv/app/two",
    ]);
  });
});
