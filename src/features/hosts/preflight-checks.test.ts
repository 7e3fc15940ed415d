import { describe, expect, it } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { parseDeployedConfig } from "./deployed-config.ts";
import type { HostFacts, InspectedHost, NetworkFacts } from "./host-facts.ts";
import {
  checkCleanup,
  checkHost,
  checkHostGroup,
  listReachabilityTargets,
  listRestartOnlyChanges,
} from "./preflight-checks.ts";

const { topology } = createTestDeployment();
const parse = (yaml: string, hosts?: string) => createTestDeployment(yaml, hosts).topology;
const formatContent = (name: string, text: string) =>
  `content ${name} ${Buffer.from(text).toString("base64")}`;

const formatKey = (digit: string) => formatContent("agent.key", digit.repeat(64));

interface CheckOptions {
  target?: typeof topology;
  deployed?: InspectedHost["deployed"];
  network?: Partial<NetworkFacts>;
}

function check(
  facts: HostFacts,
  { target = topology, deployed = null, network }: CheckOptions = {},
): string[] {
  const problems = checkHost(
    target,
    { name: "a", facts, deployed },
    { resolved: {}, blocked: [], ...network },
  );
  return problems.map(({ message }) => message);
}

describe("checkHost", () => {
  it.each([
    ["a new host", []],
    ["the system user of another cluster", ["user-shell vedette /usr/sbin/nologin"]],
    ["the cluster's own listeners", ["listener 10.0.0.1:6379 vedette-redis@shop.service redis-server"]],
    [
      "an unused Redis of the distribution",
      [
        "distribution-server redis-server.service 6379 unused",
        "listener [::1]:6379 redis-server.service redis-server",
      ],
    ],
    [
      "a used Redis on another port",
      [
        "distribution-server redis-server.service 6390 used",
        "listener 127.0.0.1:6390 redis-server.service redis-server",
      ],
    ],
    [
      "another cluster with its own resources",
      ["resource cart port 7000", "resource cart state /var/lib/vedette/shop2"],
    ],
    ["a running unit of an installed package", ["package redis-server", "used-unit redis-server.service"]],
    ["a Sentinel of the distribution on another port", ["boot-port redis-sentinel.service 26390"]],
    [
      "an unused Valkey of the distribution",
      [
        "distribution-server valkey-server.service 6379 unused",
        "boot-port valkey-server.service 6379",
        "listener [::1]:6379 valkey-server.service valkey-server",
      ],
    ],
    ["an empty mount point", ["directory root empty 4000000 /var/lib/vedette/shop"]],
  ])("accepts %s", (_, lines) => {
    expect(check(createHostFacts(...lines))).toEqual([]);
  });

  it.each([
    [
      ["os ubuntu 22.04", "redis-offered 6.0.16"],
      "ubuntu 22.04 offers Redis 6.0.16, but 7.0 or later is required",
    ],
    [["machine riscv64"], "its CPU architecture riscv64 is not supported"],
    [["user-shell vedette /bin/bash"], "the existing user `vedette` can log in"],
    [["used-unit redis-server.service"], "installing the package redis-server would stop and mask it"],
    [["redis-installed 6.2.1"], "debian 12 has Redis 6.2.1"],
    [["listener *:26379 - java"], "port 26379, which redis-sentinel-a needs, is in use by java"],
    [["listener *:6379 vedette-redis@myshop.service redis-server"], "is in use by another Redis"],
    [
      ["distribution-server redis-server.service 6379 used"],
      "belongs to another Redis (redis-server.service)",
    ],
    [["boot-port redis-sentinel.service 26379"], "belongs to redis-sentinel.service, which starts at boot"],
    [
      [
        "distribution-server redis-server.service 6379 unused",
        "distribution-server valkey-server.service 6379 used",
      ],
      "(valkey-server.service), which has data",
    ],
    [["resource cart port 9121"], "(monitoring.exporters.port) needs, belongs to cluster cart"],
    [["resource cart backup /var/backups/vedette"], "overlaps /var/backups/vedette of cluster cart"],
    [["directory redis used 4000000 /var/lib/vedette/shop"], "already contains files, and belongs to redis"],
    [["directory - link 4000000 /var/lib/vedette/shop"], "has a symbolic link that a user other than root"],
    [["directory - empty 1024 /opt/vedette"], "/opt/vedette has 1mb of free space"],
  ])("names the host and the problem for %j", (lines, expected) => {
    const messages = check(createHostFacts(...lines));
    expect(messages).toEqual([expect.stringContaining(expected)]);
    expect(messages[0]).toMatch(/^host a: /);
  });

  it("trusts the release of the OS while apt has no package lists", () => {
    const withoutLists = (os: string) => ({
      ...createHostFacts(os),
      redis: { installed: null, offered: null },
    });
    expect(check(withoutLists("os ubuntu 24.04"))).toEqual([]);
    expect(check(withoutLists("os debian 11"))).toEqual([
      expect.stringContaining("apt offers no Redis on debian 11"),
    ]);
  });

  it.each([
    ["debian 13", null, []],
    ["ubuntu 24.04", "7.2.5", []],
    ["ubuntu 24.04", null, ["host a: apt offers no Valkey on ubuntu 24.04"]],
    ["debian 12", null, ["host a: apt offers no Valkey on debian 12"]],
  ])("accepts Valkey only if the distribution offers it: %s, candidate %s", (os, offered, expected) => {
    const facts = { ...createHostFacts(`os ${os}`), redis: { installed: null, offered } };
    expect(check(facts, { target: parse("engine: valkey") })).toEqual(expected);
  });

  it("refuses another engine than the deployed one", () => {
    expect(check(createHostFacts(), { target: parse("engine: valkey"), deployed: topology })).toEqual([
      expect.stringContaining("engine cannot change from redis to valkey"),
    ]);
  });

  it("reports all problems of a host at once", () => {
    const facts = { ...createHostFacts("os alpine 3.20", "listener *:6379 - nc"), tools: ["tar"] };
    expect(check(facts)).toEqual([
      expect.stringContaining("lacks systemd"),
      expect.stringContaining("has no apt"),
      expect.stringContaining("in use by nc"),
    ]);
  });

  it("requires bind if the address is not one of the host's", () => {
    const checkEntry = (entry: string) => check(createHostFacts(), { target: parse("", `[${entry}, b, c]`) });
    expect(checkEntry("{ ssh: a, address: 203.0.113.7 }")).toEqual([
      expect.stringContaining("cannot listen on 203.0.113.7"),
    ]);
    expect(checkEntry("{ ssh: a, address: 203.0.113.7, bind: 10.0.0.1 }")).toEqual([]);
  });

  it("rejects an address that the host resolves to loopback", () => {
    const target = parse("", "[{ ssh: a, address: a.example.com }, b, c]");
    const network = { resolved: { "a.example.com": ["127.0.1.1"] } };
    expect(check(createHostFacts(), { target, network })).toEqual([expect.stringContaining("to 127.0.1.1")]);
  });

  it("lists the blocked ports of another host in one problem", () => {
    const blocked = [26379, 6379].map((port) => ({ address: "10.0.0.2", port, reason: "timeout" }));
    expect(check(createHostFacts(), { network: { blocked } })).toEqual([
      "host a: it cannot reach host b at 10.0.0.2 on port 6379, 26379 (timeout)",
    ]);
  });

  it("accepts a replaced host, but not a cluster of the same name with other hosts", () => {
    expect(check(createHostFacts(), { deployed: parse("", "[a, b, x]") })).toEqual([]);
    expect(check(createHostFacts(), { deployed: parse("", "[a, x, y]") })).toEqual([
      expect.stringContaining("with other hosts (a, x, y)"),
    ]);
  });

  it.each(["{{{", "", "hosts: [a, b, c]\nengine: valk"])(
    "reports the configuration %j as damaged",
    (text) => {
      const [facts, deployed] = [createHostFacts(), parseDeployedConfig("shop", text)];
      const expected = "host a: its /etc/vedette/shop/vedette.yaml is damaged";
      expect(check(facts, { deployed })).toEqual([expect.stringContaining(expected)]);
      expect(checkCleanup(topology, [{ name: "a", facts, deployed }])[0]?.message).toContain(expected);
    },
  );

  it("rejects a host that was deployed under another name", () => {
    expect(check(createHostFacts(formatContent("this-host", "b\n")), { deployed: topology })).toEqual([
      expect.stringContaining("it is host b"),
    ]);
  });

  it.each([
    ["redis: { dataDir: /opt/vedette/data }", "/opt/vedette/data/redis-a overlaps /opt/vedette"],
    ["stateDir: /etc/vedette", "/etc/vedette/shop overlaps /etc/vedette"],
    ["redis: { nodes: { redis-a: { dataDir: /usr/local } } }", "/usr/local overlaps /usr/local/bin"],
    [
      "redis: { dataDir: /var/lib/vedette/shop/data }",
      "is inside /var/lib/vedette/shop, which belongs to the user vedette",
    ],
    ["stateDir: /data\nbackup: { dir: /data }", "state directory /data/shop would contain the backups"],
    [
      "redis: { nodes: { redis-a: { dataDir: /data } } }\nbackup: { dir: /data/backups }",
      "data directory /data would contain the backups",
    ],
  ])("rejects the directories in %j", (yaml, expected) => {
    expect(check(createHostFacts(), { target: parse(yaml) })).toContainEqual(
      expect.stringContaining(expected),
    );
  });

  it("names the modules that a host lacks", () => {
    expect(check(createHostFacts("absent-module /opt/my redis/lib/redis/modules/rejson.so"))).toEqual([
      "host a: it lacks the modules /opt/my redis/lib/redis/modules/rejson.so",
    ]);
  });

  it("rejects a new data directory for an existing node", () => {
    expect(
      check(createHostFacts(), { target: parse("redis: { dataDir: /data }"), deployed: topology }),
    ).toEqual([expect.stringContaining("would leave the data behind")]);
  });
});

describe("checkHostGroup", () => {
  const checkPair = (first: string, second: string) =>
    checkHostGroup(topology, [
      { name: "a", facts: createHostFacts(first), deployed: null },
      { name: "b", facts: createHostFacts(second), deployed: null },
    ]).map(({ message }) => message);

  it("reports clock skew only if rounding and the duration of the inspection cannot explain it", () => {
    expect(checkPair("time 1", "time 4")).toEqual([]);
    expect(checkPair("time 1", "time 10")).toEqual([
      expect.stringMatching(/^host b: .* 7s ahead of that of host a/),
    ]);
  });

  it("refuses a deployed cluster only if no host has its state directory", () => {
    const checkOwners = (...owners: string[]) =>
      checkHostGroup(
        topology,
        owners.map((owner, index) => ({
          name: "ab".charAt(index),
          facts: createHostFacts(`directory ${owner} empty 4000000 ${topology.stateDir}`),
          deployed: topology,
        })),
      ).map(({ message }) => message);
    expect(checkOwners("-", "root")).toEqual(
      ["a", "b"].map((name) => expect.stringMatching(`^host ${name}: .* /var/lib/vedette/shop is missing`)),
    );
    expect(checkOwners("-", "vedette")).toEqual([]);
  });

  it("accepts a damaged agent key, which up replaces", () => {
    expect(checkPair(formatKey("1"), formatKey("x"))).toEqual([]);
  });

  it("rejects hosts with different agent keys", () => {
    expect(checkPair(formatKey("1"), formatKey("1"))).toEqual([]);
    expect(checkPair(formatKey("1"), formatKey("2"))).toHaveLength(1);
  });
});

describe("checkCleanup", () => {
  const createHost = (name: string, hosts = "[a, b, c]", key = "1") => ({
    name,
    facts: createHostFacts(formatKey(key)),
    deployed: parse("", hosts),
  });
  const listMessages = (...hosts: InspectedHost[]) =>
    checkCleanup(topology, hosts).map(({ message }) => message);

  it("accepts a host that missed the removal of another host", () => {
    expect(listMessages(createHost("a", "[a, b, c, d]"), createHost("b"), createHost("c"))).toEqual([]);
  });

  it("rejects a host of another cluster that has the same name and host names", () => {
    expect(listMessages(createHost("a"), createHost("b"), createHost("c", "[a, b, c]", "2"))).toEqual([
      expect.stringContaining("host c: it belongs to another cluster"),
    ]);
  });

  it("rejects a file that lacks one of the cluster's hosts", () => {
    expect(listMessages(...["a", "b", "c"].map((name) => createHost(name, "[a, b, c, d]")))).toEqual([
      expect.stringContaining("host d: it belongs to the cluster, but vedette.yaml does not list it"),
    ]);
  });
});

it("checks reachability only for hosts and ports that the cluster does not use yet", () => {
  const facts = createHostFacts();
  const a = { name: "a", facts, deployed: topology };
  const hosts = [a, { ...a, name: "b" }, { name: "c", facts, deployed: null }];
  expect(listReachabilityTargets(topology, a, hosts)).toEqual(
    [6379, 26379, 16379].map((port) => ({ address: "10.0.0.3", port })),
  );
});

it.each([
  ["sentinel: { port: 5000 }", "redis-sentinel-a port 26379 → 5000"],
  ["security: { tls: off }", "security.tls on → off"],
  ["security: { auth: password }", "security.auth acl → password"],
  ["agentPort: 5000", "agentPort 16379 → 5000"],
])("requires a full restart for %s", (yaml, change) => {
  expect(listRestartOnlyChanges(topology, parse(yaml), "a")).toContain(change);
});

it("requires no full restart for a directive or another host", () => {
  expect(listRestartOnlyChanges(topology, parse("size: small", "[a, b, c, d]"), "a")).toEqual([]);
});
