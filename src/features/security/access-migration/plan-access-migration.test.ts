import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import type { LegacyAccess } from "../../../state/legacy-access-record.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import type { Topology } from "../../../config/topology.ts";
import {
  planLegacyAccess,
  planAccessMigration,
  findOnlineMigrationBlocker,
  type AccessMigrationInputs,
} from "./plan-access-migration.ts";

const parseYaml = (yaml: string): Topology =>
  parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml").topology;
const OPEN_DEFAULT_USER = ["default", "on", "nopass", "~*", "&*", "+@all"];
const DISABLED_DEFAULT_USER = ["default", "off", "resetpass", "~*", "&*", "+@all"];
const createUsers = (...users: string[][]) => ({ redis: users, sentinel: users });

function createInputs(overrides: Partial<AccessMigrationInputs> = {}): AccessMigrationInputs {
  return {
    running: parseYaml(""),
    snapshot: buildDefaultCluster().snapshot,
    tls: null,
    users: createUsers(OPEN_DEFAULT_USER),
    desiredUsers: createUsers(OPEN_DEFAULT_USER),
    hasSupervisor: true,
    previousLegacyAccess: null,
    now: 7,
    ...overrides,
  };
}

it("migrates nodes from last to first when all ports increase by one", () => {
  const topology = parseYaml("redis: { port: 6380 }");
  expect(findOnlineMigrationBlocker(topology, createInputs())).toBeNull();
  const order = planAccessMigration(topology, createInputs(), null).flatMap((step) =>
    step.do === "migrate-access" ? step.batches : [],
  );
  expect(order).toEqual([["redis-slave-3"], ["redis-slave-2"], ["redis-slave-1"], ["redis-master"]]);
  // Only the first of the old ports becomes unused.
  expect(planLegacyAccess(topology, createInputs())).toMatchObject({
    forwarders: [{ node: "redis-master", host: "127.0.0.1", port: 6379 }],
  });
  // Forwarders from an earlier migration are kept, unless a node now uses their port.
  const createForwarder = (port: number) => ({
    node: "redis-master",
    host: "127.0.0.1",
    port,
    isPlaintext: false,
  });
  const before = {
    since: 1,
    forwarders: [createForwarder(7001), createForwarder(6381)],
    users: createUsers(),
  };
  expect(planLegacyAccess(topology, createInputs({ previousLegacyAccess: before }))).toMatchObject({
    forwarders: [createForwarder(6379), createForwarder(7001)],
  });
});

it.each<[string, string, Partial<AccessMigrationInputs>]>([
  [
    "redis: { nodes: { redis-master: { port: 6380 }, redis-slave-1: { port: 6379 } } }",
    "would swap ports with each other",
    {},
  ],
  ["redis: { port: 7000 }", "failover is paused", { snapshot: buildDefaultCluster().paused().snapshot }],
  [
    "redis: { port: 7000 }",
    "redis-slave-4 is down",
    { snapshot: buildDefaultCluster().down("redis-slave-4").snapshot },
  ],
])("refuses an online migration to %s with the reason: %s", (yaml, reason, overrides) => {
  expect(findOnlineMigrationBlocker(parseYaml(yaml), createInputs(overrides))).toContain(reason);
});

it("keeps anonymous access and old passwords valid where Redis allows it", () => {
  const acl = parseYaml("security: { auth: acl }");
  const app = ["app", "on", "#new", "~*"];
  const getLegacyUsers = (topology: Topology, overrides: Partial<AccessMigrationInputs>) => {
    const legacyAccess = planLegacyAccess(topology, createInputs(overrides));
    return "reason" in legacyAccess ? legacyAccess.reason : legacyAccess.users.redis;
  };
  expect(getLegacyUsers(acl, { desiredUsers: createUsers(DISABLED_DEFAULT_USER, app) })).toEqual([
    OPEN_DEFAULT_USER,
  ]);
  expect(
    getLegacyUsers(acl, {
      users: createUsers(DISABLED_DEFAULT_USER, ["app", "on", "#old", "~x"]),
      desiredUsers: createUsers(DISABLED_DEFAULT_USER, app),
    }),
  ).toEqual([[...app, "#old"]]);
  expect(
    getLegacyUsers(parseYaml(""), {
      users: createUsers(DISABLED_DEFAULT_USER, app, ["operator", "on", "#a"]),
    }),
  ).toEqual([app]);
  const password = parseYaml("security: { auth: password }");
  expect(getLegacyUsers(password, { desiredUsers: createUsers(["default", "on", "#p"]) })).toContain(
    "without a password",
  );
  expect(getLegacyUsers(parseYaml(""), { users: createUsers(["default", "on", "#p"]) })).toContain(
    "with a password",
  );
});

it("requires new ports when TLS is enabled, and suggests them", () => {
  const samePorts = parseYaml("security: { tls: on, auth: acl }");
  expect(planLegacyAccess(samePorts, createInputs())).toMatchObject({
    hintPrefix: expect.stringContaining("redis.port"),
  });
  const newPorts = parseYaml(
    "redis: { port: 7000 }\nsentinel: { port: 27000 }\nsecurity: { tls: on, auth: acl }",
  );
  expect(planLegacyAccess(newPorts, createInputs())).toMatchObject({
    forwarders: Array.from({ length: 7 }, () => ({ isPlaintext: true })),
  });
  expect(planLegacyAccess(newPorts, createInputs({ hasSupervisor: false }))).toHaveProperty("reason");
});

it("keeps the client protocol of each forwarder across repeated TLS changes", () => {
  const secured = parseYaml("security: { tls: on }");
  const { tls } = secured.security;
  expect(planLegacyAccess(parseYaml(""), createInputs({ tls }))).toMatchObject({
    reason: expect.stringContaining("would accept only plaintext"),
  });
  const forwarder = { node: "redis-master", host: "127.0.0.1", port: 5000 };
  const before = { since: 1, forwarders: [{ ...forwarder, isPlaintext: true }], users: createUsers() };
  const newPorts = "redis: { port: 7000 }\nsentinel: { port: 27000 }\n";
  const afterTlsOff = planLegacyAccess(
    parseYaml(newPorts),
    createInputs({ tls, previousLegacyAccess: before }),
  ) as LegacyAccess;
  expect([afterTlsOff.forwarders[0], afterTlsOff.forwarders.at(-1)]).toEqual([
    { ...forwarder, port: 6379, isPlaintext: false, tls },
    { ...forwarder, isPlaintext: false },
  ]);

  // Clients may already be using the current ports.
  const tlsOnSamePorts = parseYaml(`${newPorts}security: { tls: on, auth: off }`);
  expect(
    planLegacyAccess(
      tlsOnSamePorts,
      createInputs({ running: tlsOnSamePorts, previousLegacyAccess: afterTlsOff }),
    ),
  ).toHaveProperty("reason");
  const tlsOnNewPorts = parseYaml(
    "redis: { port: 8000 }\nsentinel: { port: 28000 }\nsecurity: { tls: on, auth: off }",
  );
  const afterTlsOn = planLegacyAccess(
    tlsOnNewPorts,
    createInputs({ running: tlsOnSamePorts, previousLegacyAccess: afterTlsOff }),
  ) as LegacyAccess;
  expect(afterTlsOn.forwarders.filter(({ node }) => node === forwarder.node)).toEqual([
    { ...forwarder, port: 7000, isPlaintext: true },
    { ...forwarder, port: 6379, isPlaintext: false },
    { ...forwarder, isPlaintext: true },
  ]);
});

it("does not suggest new ports for containers when TLS is enabled", () => {
  const topology = parseYaml("runtime: docker\nsecurity: on");
  expect(planLegacyAccess(topology, createInputs({ running: topology }))).toMatchObject({ hintPrefix: "" });
});

it("refuses legacy access that combines one side's users with the other side's lack of client certificates", () => {
  const ports = "redis: { port: 7000 }\nsentinel: { port: 27000 }\n";
  const certificatesOnly = parseYaml(
    `${ports}security: { auth: off, tls: on, clientCertificates: required }`,
  );
  const { tls } = certificatesOnly.security;
  const acl = createUsers(DISABLED_DEFAULT_USER, ["app", "on", "#p", "~*"]);
  for (const security of ["{ auth: acl }", "on"])
    expect(
      planLegacyAccess(parseYaml(`${ports}security: ${security}`), createInputs({ tls, desiredUsers: acl })),
    ).toMatchObject({
      reason: expect.stringContaining("without the client certificate"),
    });
  expect(planLegacyAccess(certificatesOnly, createInputs({ users: acl }))).toMatchObject({
    reason: expect.stringContaining("neither a password nor a client certificate"),
  });
  // In these cases, the old or the new settings are already equally permissive.
  expect(planLegacyAccess(certificatesOnly, createInputs())).toHaveProperty("forwarders");
  expect(planLegacyAccess(parseYaml(ports), createInputs({ tls, users: acl }))).toHaveProperty("forwarders");
});
