import { describe, expect, it } from "vitest";
import { listTopologyProblems, parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { renderHostsConfigTemplate } from "../config-template.ts";
import { getBackupDir } from "../topology.ts";

const HOSTS = "hosts: [a, b, c]\n";

describe("the rules for hosts", () => {
  it.each([
    ["another runtime", `runtime: local\n${HOSTS}`, /^vedette.yaml:1:10 runtime: conflicts with hosts/],
    ["the runtime without hosts", "runtime: hosts", /^vedette.yaml:1:10 runtime: requires the key hosts/],
    ["two hosts", "hosts: [a, b]", /^vedette.yaml:1:8 hosts: must list at least 3 hosts/],
    [
      "no replica",
      "hosts: [a, { ssh: b, witness: true }, { ssh: c, witness: true }]",
      /at least 2 hosts that are not witnesses/,
    ],
    [
      "a duplicate name",
      "hosts: [db.x.com, db.y.com, c]",
      /^vedette.yaml:1:19 hosts\[1\]: has the same name/,
    ],
    ["a duplicate node ID", "hosts: [a, redis-a, c]", /hosts\[1\]: gives its nodes the same names as host a/],
    [
      "a Sentinel's ID for a data node",
      "hosts: [a, sentinel-a, c]",
      /hosts\[1\]: names its data node redis-sentinel-a/,
    ],
    [
      "a proxy's ID for a data node",
      "hosts: [a, proxy-1, c]",
      /hosts\[1\]: names its data node redis-proxy-1/,
    ],
    [
      "a derived name that is too long",
      `hosts: [${"x".repeat(41)}, b, c]`,
      /hosts\[0\]: needs a name of at most 40/,
    ],
    [
      "an SSH option as destination",
      "hosts: [-oProxyCommand=x, b, c]",
      /hosts\[0\]: must be an SSH destination/,
    ],
    ["an entry without ssh", "hosts: [{ name: a }, b, c]", /hosts\[0\]: requires ssh: an SSH destination/],
    [
      "a misspelled key in an entry",
      "hosts: [{ ssh: a, adress: x }, b, c]",
      /hosts\[0\].adress: .*did you mean "address"/,
    ],
    [
      "a wildcard address",
      "hosts: [{ ssh: a, address: 0.0.0.0 }, b, c]",
      /hosts\[0\].address: is a wildcard/,
    ],
    [
      "a duplicate address",
      "hosts: [{ ssh: a, address: 10.0.0.1 }, { ssh: b, address: 10.0.0.1 }, c]",
      /hosts\[1\].address: is also the address of host a/,
    ],
    ["bind", `${HOSTS}bind: 0.0.0.0`, /^vedette.yaml:2:1 bind: does not apply with hosts/],
    ["redis.replicas", `${HOSTS}redis: { replicas: 2 }`, /redis.replicas: does not apply/],
    [
      "a node's bind",
      `${HOSTS}redis: { nodes: { redis-a: { bind: 10.0.0.1 } } }`,
      /redis-a.bind: does not apply/,
    ],
    ["passwordEnv", `${HOSTS}security: { passwordEnv: X }`, /security.passwordEnv: does not apply/],
    ["no authentication", `${HOSTS}security: off`, /^vedette.yaml:2:11 security: exposes the nodes/],
    ["a relative stateDir", `${HOSTS}stateDir: .vedette`, /^vedette.yaml:2:11 stateDir: must be absolute/],
    ["a glob in stateDir", `${HOSTS}stateDir: /srv/disk[1]`, /stateDir: must not contain/],
    ["a glob in dataDir", `${HOSTS}redis: { dataDir: "/srv/*" }`, /redis.dataDir: must not contain/],
    [
      "a relative dataDir of a node",
      `${HOSTS}redis: { nodes: { redis-a: { dataDir: d } } }`,
      /dataDir: must be absolute/,
    ],
    [
      "a default agentPort above 65535",
      `${HOSTS}redis: { port: 60000 }`,
      /redis.port: gives the agent a port above/,
    ],
    [
      "a Sentinel's port for the agent",
      `${HOSTS}agentPort: 26379`,
      /agentPort: .* same port as redis-sentinel-a/,
    ],
    [
      "an exporter's port for the agent",
      `${HOSTS}agentPort: 9121`,
      /agentPort: .* same port as redis-exporter-a/,
    ],
  ])("reports exactly one error for %s", (_, text, expected) => {
    expect(listTopologyProblems(text)).toEqual([expect.stringMatching(expected)]);
  });

  it.each([
    ["the template of vedette init", renderHostsConfigTemplate(null)],
    ["a witness named sentinel", "hosts: [a, b, { ssh: sentinel, witness: true }]"],
    [
      "the same wildcard bind on all hosts",
      "hosts: [{ ssh: a, bind: 0.0.0.0 }, { ssh: b, bind: 0.0.0.0 }, c]",
    ],
    [
      "hosts behind one SSH gateway",
      "hosts: [{ ssh: 'ssh://gw:1', name: a }, { ssh: 'ssh://gw:2', name: b }, c]",
    ],
    [
      "the same unixsocket on all hosts",
      `${HOSTS}redis: { config: { unixsocket: /var/lib/vedette/mymaster.servers/s } }`,
    ],
    [
      "the same dataDir on two hosts",
      `${HOSTS}redis: { nodes: { redis-a: { dataDir: /d }, redis-b: { dataDir: /d } } }`,
    ],
  ])("accepts %s", (_, text) => {
    expect(listTopologyProblems(text)).toEqual([]);
  });

  it("reports a port that two processes on the same host use", () => {
    expect(listTopologyProblems(`${HOSTS}sentinel: { port: 6379 }`)[0]).toMatch(
      /redis-sentinel-a and redis-a use the same port/,
    );
  });

  it.each([
    [
      "downAfter: 999ms",
      /^vedette.yaml:2:24 sentinel.downAfter: must be at least 1s .*still accepts writes/s,
    ],
    ["downAfter: 100ms", /must be at least 1s /],
    ["downAfter: 2s, periods: { ping: 1s }", /must be at least 2200ms .*healthy new master/s],
  ])("refuses a timing that the isolation fence cannot meet: %s", (settings, problem) => {
    expect(listTopologyProblems(`${HOSTS}sentinel: { ${settings} }`)).toEqual([
      expect.stringMatching(problem),
    ]);
  });

  it.each(["failover: { detection: fast }", "sentinel: { downAfter: 1s }"])("accepts %s", (text) => {
    expect(listTopologyProblems(`${HOSTS}${text}`)).toEqual([]);
  });

  it("gives each cluster its own backup directory", () => {
    expect(getBackupDir(parseTestTopology(`name: shop\n${HOSTS}`).topology)).toBe(
      "/var/backups/vedette/shop",
    );
  });
});
