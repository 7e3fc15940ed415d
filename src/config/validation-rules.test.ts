import { describe, expect, it } from "vitest";
import { parseTestTopology, listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";
import { ENGINE_IMAGES } from "./settings/default-images.ts";

/** Invalid configurations: a label, the YAML text, and the prefix of each expected problem. */
const INVALID_CONFIGS: [what: string, text: string, problems: string[]][] = [
  ["a scalar", "hello", ["vedette.yaml must be a mapping of keys"]],
  ...["profile: store", "durability: fenced"].map((setting): (typeof INVALID_CONFIGS)[number] => [
    `ephemeral storage with ${setting}`,
    `runtime: kubernetes\nkubernetes:\n  persistence: off\n${setting}\n`,
    [
      `vedette.yaml:3:16 kubernetes.persistence: is off, so deleting the data pods loses all data despite ${setting}`,
    ],
  ]),
  ...["", ", nodes: { redis-master: { config: { repl-diskless-load: swapdb } } }"].map(
    (nodes): (typeof INVALID_CONFIGS)[number] => [
      `dual-channel replication with an AOF${nodes}`,
      `redis: { config: { dual-channel-replication-enabled: yes }${nodes} }`,
      ["vedette.yaml:1:54 redis.config.dual-channel-replication-enabled: can lose data"],
    ],
  ),
  ...["lz4", "yes", "3"].map((value): (typeof INVALID_CONFIGS)[number] => [
    `an archive with repl-compression ${value}`,
    `backup: { pointInTime: true }\nredis: { config: { repl-compression: ${value} } }`,
    ["vedette.yaml:1:24 backup.pointInTime: requires uncompressed replication, but redis-master has"],
  ]),
  ["a list", "- a", ["vedette.yaml must be a mapping of keys"]],
  ["broken YAML", "name: [a\n", ["vedette.yaml:2:1 invalid YAML"]],
  ["tabs", "redis:\n\tport: 1\n", ["vedette.yaml:2:1 invalid YAML"]],
  ["two documents", "name: a\n---\nname: b\n", ["vedette.yaml:2:1 contains more than one YAML document"]],
  [
    "a duplicate key",
    "name: a\nname: b\n",
    [
      'vedette.yaml:2:1 duplicate key "name", first set on line 1; a key can appear only once, so merge the two or remove one',
    ],
  ],
  ["a mapping as key", "? {a: 1}\n: 2\n", ["vedette.yaml:1:3 a key must be a string"]],
  ["an unknown alias", "name: a\nbind: *b\n", ["vedette.yaml:2:7 bind: refers to the undefined anchor &b"]],
  ["an unknown tag", "name: !x a\n", ["vedette.yaml:1:7 invalid YAML"]],
  ["a prototype key", "__proto__: 1\n", ["vedette.yaml:1:1 __proto__: is not a known key in vedette.yaml"]],
  [
    "a nested unknown key",
    "sentinel:\n  downafter: 5s\n",
    ['vedette.yaml:2:3 sentinel.downafter: is not a known key in sentinel; did you mean "downAfter"?'],
  ],
  [
    "an unknown key of a node",
    "redis:\n  nodes:\n    redis-slave-1: { prot: 7000 }\n",
    [
      'vedette.yaml:3:22 redis.nodes.redis-slave-1.prot: is not a known key in redis.nodes.redis-slave-1; did you mean "port"?',
    ],
  ],
  [
    "an unknown runtime",
    "runtime: podman\n",
    ['vedette.yaml:1:10 runtime: must be one of local, docker, kubernetes, hosts (found "podman")'],
  ],
  [
    "a subnet with host bits set",
    "runtime: docker\ndocker: { subnet: 10.1.2.0/22 }\n",
    [
      'vedette.yaml:2:19 docker.subnet: must be a network address with no host bits set: use 10.1.0.0/22 (found "10.1.2.0/22")',
    ],
  ],
  [
    "invalid Docker settings",
    "runtime: docker\ndocker:\n  subnet: 172.28.0.0/25\nengine: keydb\nimages: { redis: redis }\nresources: { cpus: 0 }\n",
    [
      'vedette.yaml:3:11 docker.subnet: must be a private IPv4 subnet from /16 to /24, such as 172.28.0.0/24 (found "172.28.0.0/25")',
      'vedette.yaml:4:9 engine: must be one of redis, valkey (found "keydb")',
      `vedette.yaml:5:18 images.redis: must be an image name with a tag, such as ${ENGINE_IMAGES.redis} (found "redis")`,
      "vedette.yaml:6:20 resources.cpus: must be a number of CPU cores, such as 0.5 or 2 (found 0)",
    ],
  ],
  [
    "a container memory limit that is too low for maxmemory",
    "runtime: docker\nsize: small\nresources: { memory: 1gb }\n",
    [
      'vedette.yaml:3:22 resources.memory: is too low for redis-master, which has maxmemory 1gb (found "1gb"); use 2176mb to allow for copy-on-write during saves',
    ],
  ],
  [
    "a data directory for containers",
    "runtime: docker\nredis: { dataDir: /srv }\n",
    [
      "vedette.yaml:2:19 redis.dataDir: is not supported with runtime: docker, which stores data in Docker volumes",
    ],
  ],
  [
    "a duration without unit",
    "sentinel:\n  downAfter: 5000\n",
    ["vedette.yaml:2:14 sentinel.downAfter: must be a duration"],
  ],
  [
    "an unknown unit",
    "supervisor:\n  window: 5 months\n",
    ["vedette.yaml:2:11 supervisor.window: must be a duration"],
  ],
  [
    "a zero duration",
    "sentinel: { failoverTimeout: 0s }\n",
    ["vedette.yaml:1:30 sentinel.failoverTimeout: must be at least 1ms"],
  ],
  [
    "a fraction of a millisecond",
    "supervisor: { window: 1.5ms }\n",
    ["vedette.yaml:1:23 supervisor.window: must be at least 1ms, with no fractions"],
  ],
  [
    "a size with a decimal comma",
    'logs: { maxSize: "1,5mb" }\n',
    ["vedette.yaml:1:18 logs.maxSize: must be a size"],
  ],
  [
    "a zero size",
    "logs: { maxSize: 0 }\n",
    ["vedette.yaml:1:18 logs.maxSize: must be at least 1kb (found 0)"],
  ],
  [
    "a port as text",
    'redis: { port: "6379" }\n',
    ['vedette.yaml:1:16 redis.port: must be an integer from 1 to 65535 (found "6379")'],
  ],
  [
    "no value",
    "redis:\n  port:\n",
    ["vedette.yaml:2:3 redis.port: must be an integer from 1 to 65535 (found nothing)"],
  ],
  [
    "too many replicas",
    "redis: { replicas: 1e9 }\n",
    ["vedette.yaml:1:20 redis.replicas: must be an integer from 0 to 99"],
  ],
  [
    "a non-boolean value",
    "production: maybe\n",
    ['vedette.yaml:1:13 production: must be true or false (found "maybe")'],
  ],
  [
    "an unknown profile",
    "profile: [cache, quick]\n",
    ['vedette.yaml:1:18 profile[1]: must be one of cache, store, read-heavy, write-heavy (found "quick")'],
  ],
  ["an unknown size", "size: huge\n", ["vedette.yaml:1:7 size: must be one of dev, small, medium, large"]],
  [
    "conflicting profiles",
    "profile: [store, cache]\n",
    [
      "vedette.yaml:1:10 profile: contains conflicting profiles: store sets maxmemory-policy noeviction and cache",
    ],
  ],
  [
    "a path as name",
    "name: ../../etc\n",
    [
      'vedette.yaml:1:7 name: must be at most 63 letters, digits, dots, dashes or underscores, not starting with a dot or dash (found "../../etc")',
    ],
  ],
  ["a name with a slash", "name: a/b\n", ["vedette.yaml:1:7 name: must be"]],
  ["a name with a newline", 'name: "a\\nb"\n', ["vedette.yaml:1:7 name: must be"]],
  ["a name with a leading dot", "name: .a\n", ["vedette.yaml:1:7 name: must be"]],
  [
    "a name that is invalid in Docker",
    "runtime: docker\nname: _shop\n",
    ['vedette.yaml:2:7 name: must start with a letter or digit with runtime: docker (found "_shop")'],
  ],
  ["a name with a leading dash", "name: -rf\n", ["vedette.yaml:1:7 name: must be"]],
  ["a long name", `name: ${"x".repeat(64)}\n`, ["vedette.yaml:1:7 name: must be"]],
  [
    "a control character in a path",
    'stateDir: "a\\nb"\n',
    ["vedette.yaml:1:11 stateDir: must be the path of a directory"],
  ],
  [
    "a bad address",
    "announce: 10.0.0.256\n",
    ['vedette.yaml:1:11 announce: must be an IP address or a host name (found "10.0.0.256")'],
  ],
  ["an empty bind", 'bind: " "\n', ["vedette.yaml:1:7 bind: must be an address or a list of addresses"]],
  [
    "an invalid bind address",
    "bind: [127.0.0.1, 10.0.0.300]\n",
    [
      'vedette.yaml:1:19 bind[1]: must be an address or a list of addresses to listen on (found "10.0.0.300")',
    ],
  ],
  [
    "an unknown node",
    "redis:\n  nodes:\n    redis-slave-4: {}\n",
    [
      'vedette.yaml:3:5 redis.nodes.redis-slave-4: is not a node of this cluster; did you mean "redis-slave-1"?',
    ],
  ],
  [
    "a Sentinel among the Redis nodes",
    "redis: { nodes: { redis-sentinel-1: {} } }\n",
    [
      "vedette.yaml:1:19 redis.nodes.redis-sentinel-1: is not a node of this cluster; set it under sentinel.nodes",
    ],
  ],
  [
    "the same node twice",
    "redis:\n  nodes:\n    redis-slave-1: {}\n    redis-slave-1: {}\n",
    ['vedette.yaml:4:5 duplicate key "redis-slave-1", first set on line 3'],
  ],
  [
    "a duplicate port",
    "redis:\n  nodes:\n    redis-slave-2: { port: 6380 }\n",
    [
      "vedette.yaml:3:28 redis.nodes.redis-slave-2.port: redis-slave-2 and redis-slave-1 use the same port (found 6380)",
    ],
  ],
  [
    "a port that conflicts with a Sentinel",
    "redis: { port: 26381 }\n",
    ["vedette.yaml:1:16 redis.port: redis-master and redis-sentinel-3 use the same port (found 26381)"],
  ],
  [
    "ports above 65535",
    "redis: { port: 65533 }\n",
    ["vedette.yaml:1:16 redis.port: assigns redis-slave-3 a port above the maximum of 65535 (found 65536)"],
  ],
  [
    "a quorum larger than the number of Sentinels",
    "sentinel: { count: 3, quorum: 4 }\n",
    ["vedette.yaml:1:31 sentinel.quorum: is larger than the number of Sentinels (3) (found 4)"],
  ],
  [
    "a quorum of zero",
    "sentinel: { quorum: 0 }\n",
    ["vedette.yaml:1:21 sentinel.quorum: must be an integer from 1 to 99 (found 0)"],
  ],
  [
    "writes that need more replicas than there are",
    "redis: { replicas: 1, config: { min-replicas-to-write: 2 } }\n",
    [
      "vedette.yaml:1:56 redis.config.min-replicas-to-write: requires 2 connected replicas to accept writes, but redis.replicas is 1",
    ],
  ],
  [
    "the store profile without replicas",
    "profile: store\nredis: { replicas: 0 }\n",
    ["vedette.yaml:1:10 profile: requires 1 connected replica to accept writes, but redis.replicas is 0"],
  ],
  [
    "an unknown durability",
    "durability: strong\n",
    ['vedette.yaml:1:13 durability: must be one of async, fenced, confirmed (found "strong")'],
  ],
  [
    "fenced durability without replicas",
    "durability: fenced\nredis: { replicas: 0 }\n",
    ["vedette.yaml:1:13 durability: requires 1 connected replica to accept writes, but redis.replicas is 0"],
  ],
  [
    "a directive that weakens the durability level",
    "durability: confirmed\nredis: { config: { min-replicas-to-write: 1 } }\n",
    [
      "vedette.yaml:2:43 redis.config.min-replicas-to-write: breaks the guarantee of durability: confirmed (the value must be at least 2) (found 1)",
    ],
  ],
  [
    "per-node directives that disable fenced durability",
    "durability: fenced\nredis:\n  nodes:\n    redis-master: { config: { min-slaves-to-write: 0 } }\n    redis-slave-1: { config: { min-replicas-max-lag: 0 } }\n",
    [
      "vedette.yaml:4:52 redis.nodes.redis-master.config.min-slaves-to-write: breaks the guarantee of durability: fenced (the value must be at least 1) (found 0)",
      "vedette.yaml:5:54 redis.nodes.redis-slave-1.config.min-replicas-max-lag: breaks the guarantee of durability: fenced (0 disables min-replicas-to-write) (found 0)",
    ],
  ],
  [
    "confirmed writes under unequal priorities",
    "durability: confirmed\nredis: { nodes: { redis-slave-2: { config: { replica-priority: 50 } } } }\n",
    [
      "vedette.yaml:2:64 redis.nodes.redis-slave-2.config.replica-priority: durability: confirmed requires the same replica-priority on every node; Sentinel",
    ],
  ],
  [
    "no promotable replica",
    "redis: { config: { slave-priority: 0 } }\n",
    ["vedette.yaml:1:36 redis.config.slave-priority: replica-priority 0 is set on every replica"],
  ],
  [
    "only hidden replicas",
    "redis: { config: { replica-announced: no } }\n",
    ["vedette.yaml:1:39 redis.config.replica-announced: replica-announced: no is set on every replica, so"],
  ],
  [
    "a hidden node that may be promoted",
    "redis: { nodes: { redis-slave-1: { config: { replica-announced: no, replica-priority: 5 } } } }\n",
    [
      "vedette.yaml:1:87 redis.nodes.redis-slave-1.config.replica-priority: must be 0 with replica-announced: no",
    ],
  ],
  [
    "maxclients too low for the cluster's own connections",
    "redis: { config: { maxclients: 17 } }\n",
    [
      "vedette.yaml:1:32 redis.config.maxclients: maxclients is too low to allow clients: the cluster itself uses up to 18",
    ],
  ],
  [
    "maxmemory-clients too low for the cluster's own connections",
    "redis: { config: { maxmemory-clients: 100kb } }\n",
    ["vedette.yaml:1:39 redis.config.maxmemory-clients: maxmemory-clients is too low to allow clients"],
  ],
  [
    "a command renamed on only some nodes",
    "redis: { nodes: { redis-slave-1: { config: { rename-command: HSET x } } } }\n",
    [
      "vedette.yaml:1:62 redis.nodes.redis-slave-1.config.rename-command: renames commands only on redis-slave-1",
    ],
  ],
  [
    "a down-after too short for the default ping period",
    "sentinel: { downAfter: 1199ms }\n",
    ['vedette.yaml:1:24 sentinel.downAfter: must be at least 1200ms (found "1199ms")'],
  ],
  [
    "a down-after too short for a short ping period",
    "sentinel: { downAfter: 499ms, periods: { ping: 300ms } }\n",
    ['vedette.yaml:1:24 sentinel.downAfter: must be at least 500ms (found "499ms")'],
  ],
  [
    "the fast profile's down-after with a long ping period",
    "failover: { detection: fast }\nsentinel: { periods: { ping: 900ms } }\n",
    ['vedette.yaml:2:1 sentinel.downAfter: must be at least 1100ms (found "1s")'],
  ],
  [
    "a ping period too short for the fast profile's INFO period",
    "failover: { detection: fast }\nsentinel: { periods: { ping: 100ms } }\n",
    ['vedette.yaml:2:30 sentinel.periods.ping: must be at least 180ms (found "100ms")'],
  ],
  [
    "an unknown failover profile",
    "failover: { detection: faster }\n",
    ["vedette.yaml:1:24 failover.detection: must be one of"],
  ],
  [
    "a scalar instead of the failover mapping",
    "failover: fast\n",
    [
      'vedette.yaml:1:11 failover: must be a mapping such as { detection: fast, onCrash: on, propagate: on } (found "fast")',
    ],
  ],
  [
    "a down-after too short for a long ping period",
    "sentinel: { downAfter: 2s, periods: { ping: 2s } }\n",
    ['vedette.yaml:1:24 sentinel.downAfter: must be at least 2200ms (found "2s")'],
  ],
  [
    "a ping period too short for the default INFO period",
    "sentinel: { periods: { ping: 279ms } }\n",
    ['vedette.yaml:1:30 sentinel.periods.ping: must be at least 280ms (found "279ms")'],
  ],
  [
    "a ping period too short for a short INFO period",
    "sentinel: { periods: { ping: 179ms, info: 500ms } }\n",
    ['vedette.yaml:1:30 sentinel.periods.ping: must be at least 180ms (found "179ms")'],
  ],
  ...["0.0.0.0", '"::"', '"*"', "10.0.0.1", "db.example.org", '"-::*"', '"127.0.0.1 10.0.0.1"'].map(
    (bind): [string, string, string[]] => [
      `an open bind of ${bind}`,
      `announce: 10.0.0.1\nbind: ${bind}\nsecurity: off`,
      ["vedette.yaml:2:7 bind: exposes the nodes to other hosts without authentication"],
    ],
  ),
  [
    "one node exposed without a password",
    "sentinel:\n  nodes:\n    redis-sentinel-2:\n      bind: 10.0.0.1\nsecurity: off",
    [
      "vedette.yaml:4:13 sentinel.nodes.redis-sentinel-2.bind: exposes the nodes to other hosts without authentication",
    ],
  ],
  [
    "a wildcard bind without an announce address",
    "bind: 0.0.0.0\nsecurity: { passwordFile: p }\n",
    ["vedette.yaml:1:7 bind: is a wildcard address, which other nodes and clients cannot connect to"],
  ],
  [
    "a wildcard announce address",
    "announce: 0.0.0.0\n",
    ["vedette.yaml:1:11 announce: is a wildcard address, which other nodes and clients cannot connect to"],
  ],
  [
    "an announce address that the node does not listen on",
    "announce: 10.0.0.1\n",
    ["vedette.yaml:1:11 announce: redis-master announces an address that it does not listen on"],
  ],
  [
    "a backup directory inside the state directory",
    "backup: { dir: .vedette/mymaster/backups }\n",
    ["vedette.yaml:1:16 backup.dir: is inside the cluster's state directory"],
  ],
  [
    "a shared data directory",
    "redis:\n  nodes:\n    redis-slave-1: { dataDir: d }\n    redis-slave-2: { dataDir: ./d }\n",
    [
      "vedette.yaml:4:31 redis.nodes.redis-slave-2.dataDir: is the data directory of both redis-slave-1 and redis-slave-2",
    ],
  ],
  [
    "a data directory that contains the project",
    "redis: { nodes: { redis-master: { dataDir: .. } } }\n",
    [
      "vedette.yaml:1:44 redis.nodes.redis-master.dataDir: contains the configuration directory or the state directory",
    ],
  ],
  [
    "a network address with the default security, which has no TLS",
    "bind: 10.0.0.1\nproxy: { bind: 10.0.0.1 }\n",
    [
      "vedette.yaml:1:7 bind: would send passwords and data to other hosts in clear text",
      "vedette.yaml:2:16 proxy.bind: would send passwords and data to other hosts in clear text",
    ],
  ],
  [
    "protected mode in containers",
    "runtime: docker\nredis: { config: { protected-mode: yes } }\nsecurity: off",
    ["vedette.yaml:2:36 redis.config.protected-mode: blocks connections between the containers"],
  ],
  [
    "one Unix socket for all nodes",
    "redis: { config: { unixsocket: /tmp/r.sock } }\n",
    ["vedette.yaml:1:32 redis.config.unixsocket: has the same value for redis-master and redis-slave-1"],
  ],
];

describe("invalid configuration", () => {
  it.each(INVALID_CONFIGS)("rejects %s", (_, text, expected) => {
    const problems = listTopologyProblems(text);
    expect(problems.map((problem, i) => problem.slice(0, expected[i]?.length ?? 80))).toEqual(expected);
  });

  it("reports all problems in file order and still checks the valid keys", () => {
    const text = [
      "nmae: x",
      "bind: 0.0.0.0",
      "sentinel:",
      "  quorum: 5",
      "  downAfter: 250ms",
      "  periods: { ping: 100ms }",
      "redis:",
      "  port: many",
      "  config:",
      "    appendonly: often",
      "    replicaof: no one",
      "    dir: /tmp",
      "  nodes:",
      "    redis-slave-9: {}",
    ].join("\n");
    const keys = listTopologyProblems(text).map((line) => line.split(/[ :]+/).slice(1, 4).join(" "));
    expect(keys).toEqual([
      "1 1 nmae",
      "2 7 bind",
      "2 7 bind",
      "4 11 sentinel.quorum",
      "5 14 sentinel.downAfter",
      "6 20 sentinel.periods.ping",
      "8 9 redis.port",
      "10 17 redis.config.appendonly",
      "11 5 redis.config.replicaof",
      "12 5 redis.config.dir",
      "14 5 redis.nodes.redis-slave-9",
    ]);
  });

  it("reports no follow-up errors from rules that depend on an invalid key", () => {
    expect(listTopologyProblems("sentinel: { count: five, quorum: 5 }\n")).toHaveLength(1);
    expect(listTopologyProblems("redis: { replicas: ten, nodes: { redis-slave-9: {} } }\n")).toHaveLength(1);
  });
});

describe("advice", () => {
  const listAdvice = (text: string) =>
    parseTestTopology(text).advice.map((item) => `${item.level} ${item.key}: ${item.message}`);

  it("gives no advice for the defaults", () => {
    expect(listAdvice("")).toEqual([]);
  });

  it.each([
    [
      "redis: { config: { dual-channel-replication-enabled: yes, repl-diskless-load: swapdb } }",
      "info redis.config.dual-channel-replication-enabled: makes every full resync fail on Valkey 9.1 while any hash field has a TTL",
    ],
    [
      'security: { auth: acl, application: { commands: ["+@all", "-@admin", "-@dangerous", "+info"] } }',
      "info security.application.commands: allows the application to block any node indefinitely",
    ],
    [
      'security: { auth: acl, application: { channels: ["orders:*", "*:*"] } }',
      "info security.application.channels: allows the application to change which node is master",
    ],
    [
      "security: { auth: acl }\nredis: { config: { loadmodule: /a.so } }",
      "info redis.config.loadmodule: adds module commands that the application's ACL user is not allowed to run",
    ],
    [
      "sentinel: { count: 1 }",
      "info sentinel.count: with one Sentinel, automatic failover is impossible if one fails",
    ],
    [
      "sentinel: { count: 2 }",
      "info sentinel.count: with two Sentinels, automatic failover is impossible if one fails",
    ],
    ["sentinel: { count: 4 }", "info sentinel.count: 4 Sentinels tolerate no more failures"],
    [
      "sentinel: { count: 5, quorum: 2 }",
      "info sentinel.quorum: 2 of 5 Sentinels can mark the master as down, but a failover needs 3 votes",
    ],
    [
      "sentinel: { quorum: 3 }",
      "info sentinel.quorum: a failover needs 3 reachable Sentinels to mark the master as down",
    ],
    [
      "sentinel: { failoverTimeout: 3m }",
      "info sentinel.failoverTimeout: a failed failover is not retried for 6m",
    ],
    ["redis: { replicas: 0 }", "info redis.replicas: failover is impossible without a replica"],
    [
      "redis: { nodes: { redis-slave-1: { config: { replica-priority: 10 } } } }",
      "info redis.nodes: replicas have different priorities",
    ],
    [
      'redis: { config: { appendonly: no, save: "" } }',
      "info redis.config: AOF and RDB persistence are both disabled, so every node",
    ],
    [
      "durability: fenced\nredis: { replicas: 1 }",
      "info durability: with only one replica, writes are rejected while either node is down",
    ],
    [
      "durability: confirmed\nredis: { replicas: 1 }",
      "info durability: with only one replica, writes are rejected while either node is down",
    ],
    [
      "security: { passwordFile: p }\nbind: 10.0.0.1\nredis: { nodes: { redis-slave-1: { bind: [127.0.0.1, 10.0.0.1], announce: 127.0.0.1 } } }",
      "info redis.nodes.redis-slave-1.announce: redis-slave-1 announces the loopback address 127.0.0.1",
    ],
  ])("gives advice for %s", (text, expected) => {
    expect(listAdvice(text).map((item) => item.slice(0, expected.length))).toEqual([expected]);
  });

  it("gives no advice for a production cluster with an explicit eviction policy", () => {
    expect(listAdvice("production: true\nprofile: cache")).toEqual([]);
    expect(listAdvice("production: true\nredis: { config: { maxmemory-policy: allkeys-lfu } }")).toEqual([]);
  });
});
