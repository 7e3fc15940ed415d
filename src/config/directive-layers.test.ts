import { describe, expect, it } from "vitest";
import { parseTestTopology, listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";
import { limitReplySize, createBuiltInDirectiveLayer } from "./directive-layers.ts";
import { parseTopology } from "./load-topology.ts";
import { getDirectiveValue } from "./topology.ts";
import type { DirectiveSet } from "./settings/tuning-profiles.ts";

describe("directives", () => {
  const listConfigProblems = (line: string) =>
    listTopologyProblems(`redis:\n  config:\n    ${line}\n`).map((p) => p.slice("vedette.yaml:".length));

  it.each([
    ["port: 1", "3:5 redis.config.port: is managed by Vedette and cannot be set; set redis.port"],
    [
      "SlaveOf: 10.0.0.1 6379",
      "3:5 redis.config.SlaveOf: is managed by Vedette and cannot be set; remove it, because Sentinel decides",
    ],
    [
      "primaryuser: replicator",
      "3:5 redis.config.primaryuser: is managed by Vedette and cannot be set; set security.auth",
    ],
    [
      "primaryauth: hunter2",
      "3:5 redis.config.primaryauth: is managed by Vedette and cannot be set; set security.auth",
    ],
    [
      "requirepass: hunter2",
      "3:5 redis.config.requirepass: is managed by Vedette and cannot be set; set security.auth",
    ],
    ["cluster-enabled: true", "3:5 redis.config.cluster-enabled: is managed by Vedette and cannot be set"],
    [
      "notification-script: /x",
      "3:5 redis.config.notification-script: is a Sentinel directive; set it in sentinel.config",
    ],
    ["sentinel monitor: x", "3:5 redis.config.sentinel monitor: is not a valid directive name"],
    ['"a b": x', "3:5 redis.config.a b: is not a valid directive name"],
    ['"x\\nport": 1', "3:5 redis.config.x\\nport: is not a valid directive name"],
    ["appendonly: always", "3:17 redis.config.appendonly: must be one of yes, no"],
    ["rdbcompression: lz4", "3:21 redis.config.rdbcompression: must be yes or no"],
    ["preload-file: rdb:/old.rdb", "3:5 redis.config.preload-file: is managed by Vedette and cannot be set"],
    ["tls-alt-key-file-pass: x", "3:5 redis.config.tls-alt-key-file-pass: would expose the passphrase"],
    ["bitmap-default-roaring: true", "3:29 redis.config.bitmap-default-roaring: must be no"],
    ["forkless-policy: prefer-forkless", "3:22 redis.config.forkless-policy: must be require-fork"],
    [
      "maxmemory: [1gb, 2gb]",
      "3:16 redis.config.maxmemory: must be a single value, not a list (found a list)",
    ],
    [
      "maxmemory:",
      "3:5 redis.config.maxmemory: must be a string, a number, true or false, or a list of them (found nothing)",
    ],
    ["loadmodule: '\"a'", "3:17 redis.config.loadmodule: has unbalanced quotes"],
    ['proc-title-template: "a\\0b"', "3:26 redis.config.proc-title-template: must not contain a NUL"],
    [
      "tls-key-file-pass: hunter2",
      "3:5 redis.config.tls-key-file-pass: would expose the passphrase in generated configuration files",
    ],
    ["replica-priority: high", "3:23 redis.config.replica-priority: must be an integer without a unit"],
    [
      "user: [web on nopass, default on nopass ~* &* +@all -@dangerous]",
      "3:11 redis.config.user: must not change the default user, which security.auth controls; use a different",
    ],
    ["user: app on >hunter2 ~*", "3:11 redis.config.user: contains a plaintext password; use its SHA-256"],
    [
      "slave-priority: 1\n    replica-priority: 2",
      "4:5 redis.config.replica-priority: is a duplicate of replica-priority",
    ],
  ])("rejects %s", (line, expected) => {
    const problems = listConfigProblems(line);
    expect(problems.map((problem) => problem.slice(0, expected.length))).toEqual([expected]);
    expect(problems.join("")).not.toContain("hunter2");
  });

  it("rejects managed sentinel.conf directives and names the key to set instead", () => {
    const text =
      "sentinel:\n  config:\n    down-after-milliseconds: 1000\n    monitor: x\n    requirepass: y\n";
    expect(listTopologyProblems(text)).toEqual([
      "vedette.yaml:3:5 sentinel.config.down-after-milliseconds: is managed by Vedette and cannot be set; set sentinel.downAfter",
      "vedette.yaml:4:5 sentinel.config.monitor: is managed by Vedette and cannot be set; set name, redis.port and sentinel.quorum",
      expect.stringContaining(
        "vedette.yaml:5:5 sentinel.config.requirepass: is managed by Vedette and cannot be set; set security.auth",
      ),
    ]);
  });

  const parseArgs = (yaml: string, name: string) =>
    parseTestTopology(`redis:\n  config:\n    ${yaml}\n`)
      .topology.redis.nodes[0].directives.filter((directive) => directive.name === name)
      .map(({ args }) => args);

  it.each<[string, string, string[][]]>([
    ["maxmemory: 2gb", "maxmemory", [["2gb"]]],
    ["activedefrag: true", "activedefrag", [["yes"]]],
    ["save: 3600 1 300 100", "save", [["3600", "1", "300", "100"]]],
    [
      "save: [900 1, 60 1000]",
      "save",
      [
        ["900", "1"],
        ["60", "1000"],
      ],
    ],
    ['save: ""', "save", [[""]]],
    [
      "user: [web on nopass ~* +@read, 'ops on #ab \"~a b\"']",
      "user",
      [
        ["web", "on", "nopass", "~*", "+@read"],
        ["ops", "on", "#ab", "~a b"],
      ],
    ],
    ["oom-score-adj-values: [0, 100, 200]", "oom-score-adj-values", [["0", "100", "200"]]],
    ["shutdown-on-sigterm: save now", "shutdown-on-sigterm", [["save", "now"]]],
    [
      `rename-command: ['KEYS ""', FLUSHALL x]`,
      "rename-command",
      [
        ["KEYS", ""],
        ["FLUSHALL", "x"],
      ],
    ],
    ['proc-title-template: "{title} # {listen-addr}"', "proc-title-template", [["{title} # {listen-addr}"]]],
    ["MAXMEMORY: 5mb", "maxmemory", [["5mb"]]],
    ["slave-read-only: yes", "replica-read-only", [["yes"]]],
    ["search.timeout: 5", "search.timeout", [["5"]]],
    ["some-future-directive: [a b, c]", "some-future-directive", [["a b"], ["c"]]],
    ["unixsocketperm: 700", "unixsocketperm", [["700"]]],
    ["maxmemory-clients: 5%", "maxmemory-clients", [["5%"]]],
  ])("parses %s", (yaml, name, expected) => {
    expect(parseArgs(yaml, name)).toEqual(expected);
  });
});

const NAME = "client-output-buffer-limit";

function getOutputLimits(directives: DirectiveSet): string[] | undefined {
  const layer = createBuiltInDirectiveLayer(directives, { from: "default" });
  limitReplySize(layer);
  return layer.get(NAME)?.lines.map((args) => args.join(" "));
}

it.each<[string, DirectiveSet, string[] | undefined]>([
  [
    "matches maxmemory-clients given as a percentage",
    { maxmemory: [["256mb"]], "maxmemory-clients": [["25%"]] },
    ["normal 67108864 0 0"],
  ],
  [
    "matches maxmemory-clients given as a size",
    { maxmemory: [["1gb"]], "maxmemory-clients": [["10mb"]] },
    ["normal 10485760 0 0"],
  ],
  [
    "is added to the limits for replicas",
    { maxmemory: [["1kb"]], "maxmemory-clients": [["50%"]], [NAME]: [["replica", "1gb", "512mb", "120"]] },
    ["normal 512 0 0", "replica 1gb 512mb 120"],
  ],
  [
    "is unchanged if already configured",
    { maxmemory: [["1kb"]], "maxmemory-clients": [["50%"]], [NAME]: [["normal", "0", "0", "0"]] },
    ["normal 0 0 0"],
  ],
  ["is not set without maxmemory", { maxmemory: [["0"]], "maxmemory-clients": [["25%"]] }, undefined],
  ["is not set if maxmemory-clients is 0", { maxmemory: [["1gb"]], "maxmemory-clients": [["0"]] }, undefined],
])("the reply size limit %s", (_, directives, expected) =>
  expect(getOutputLimits(directives)).toEqual(expected),
);

it.each([
  ["", "64mb"],
  ["redis: { config: { maxmemory: 64mb } }", "16mb"],
  ["redis: { nodes: { redis-master: { config: { maxmemory: 64mb } } } }", "16mb"],
  ["redis: { config: { maxmemory: 2mb } }", "1mb"],
  ["profile: write-heavy", "64mb"],
  ["profile: write-heavy\nsize: small", "256mb"],
  ["redis: { config: { maxmemory: 0 } }", "64mb"],
  ["redis: { config: { maxmemory: 64mb, repl-backlog-size: 48mb } }", "48mb"],
])("sets the replication backlog for %j to %s", (yaml, expected) => {
  const [master] = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology.redis.nodes;
  expect(getDirectiveValue(master, "repl-backlog-size")).toBe(expected);
});
