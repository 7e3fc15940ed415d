import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import type { OldWay } from "../../runtimes/old-way.ts";
import { parseTopology } from "../../topology/load.ts";
import type { Topology } from "../../topology/model.ts";
import { oldWayBeside, planNewWay, whyNotRunning, type OldWayFacts } from "./plan-new-way.ts";

const read = (yaml: string): Topology =>
  parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml").topology;
const OPEN = ["default", "on", "nopass", "~*", "&*", "+@all"];
const CLOSED = ["default", "off", "resetpass", "~*", "&*", "+@all"];
const of = (...users: string[][]) => ({ redis: users, sentinel: users });

function facts(more: Partial<OldWayFacts> = {}): OldWayFacts {
  return {
    running: read(""),
    snapshot: seedCluster().snapshot,
    tls: null,
    users: of(OPEN),
    next: of(OPEN),
    steward: true,
    before: null,
    now: 7,
    ...more,
  };
}

it("has nodes whose ports move up by one take them from the last one on", () => {
  const topology = read("redis: { port: 6380 }");
  expect(whyNotRunning(topology, facts())).toBeNull();
  const order = planNewWay(topology, facts(), null).flatMap((step) =>
    step.do === "go-over" ? step.together : [],
  );
  expect(order).toEqual([["redis-slave-3"], ["redis-slave-2"], ["redis-slave-1"], ["redis-master"]]);
  // Only the first of the old ports is nobody's.
  expect(oldWayBeside(topology, facts())).toMatchObject({
    doors: [{ node: "redis-master", host: "127.0.0.1", port: 6379 }],
  });
  // Nor do those go that an earlier change has left open, but for what is a node's by now.
  const door = (port: number) => ({ node: "redis-master", host: "127.0.0.1", port, plain: false });
  const before = { since: 1, doors: [door(7001), door(6381)], users: of() };
  expect(oldWayBeside(topology, facts({ before }))).toMatchObject({ doors: [door(6379), door(7001)] });
});

it.each<[string, string, Partial<OldWayFacts>]>([
  [
    "redis: { nodes: { redis-master: { port: 6380 }, redis-slave-1: { port: 6379 } } }",
    "take one another's places",
    {},
  ],
  ["redis: { port: 7000 }", "failover is paused", { snapshot: seedCluster().paused().snapshot }],
  [
    "redis: { port: 7000 }",
    "redis-slave-4 is down",
    { snapshot: seedCluster().down("redis-slave-4").snapshot },
  ],
])("with %s says that it %s", (yaml, why, more) => {
  expect(whyNotRunning(read(yaml), facts(more))).toContain(why);
});

it("keeps those in who come without a name, or with a password of before, as far as Redis can", () => {
  const acl = read("security: { auth: acl }");
  const app = ["app", "on", "#new", "~*"];
  const kept = (topology: Topology, more: Partial<OldWayFacts>) => {
    const way = oldWayBeside(topology, facts(more));
    return "not" in way ? way.not : way.users.redis;
  };
  expect(kept(acl, { next: of(CLOSED, app) })).toEqual([OPEN]);
  expect(kept(acl, { users: of(CLOSED, ["app", "on", "#old", "~x"]), next: of(CLOSED, app) })).toEqual([
    [...app, "#old"],
  ]);
  expect(kept(read(""), { users: of(CLOSED, app, ["operator", "on", "#a"]) })).toEqual([app]);
  const password = read("security: { auth: password }");
  expect(kept(password, { next: of(["default", "on", "#p"]) })).toContain("without a password");
  expect(kept(read(""), { users: of(["default", "on", "#p"]) })).toContain("with a password");
});

it("needs a port of its own for each way where TLS is switched on, and says so", () => {
  const same = read("security: { tls: on, auth: acl }");
  expect(oldWayBeside(same, facts())).toMatchObject({ next: expect.stringContaining("redis.port") });
  const others = read("redis: { port: 7000 }\nsentinel: { port: 27000 }\nsecurity: { tls: on, auth: acl }");
  expect(oldWayBeside(others, facts())).toMatchObject({
    doors: Array.from({ length: 7 }, () => ({ plain: true })),
  });
  expect(oldWayBeside(others, facts({ steward: false }))).toHaveProperty("not");
});

it("has each door go on speaking what its clients do, however often TLS is switched", () => {
  const secured = read("security: { tls: on }");
  const { tls } = secured.security;
  expect(oldWayBeside(read(""), facts({ tls }))).toMatchObject({
    not: expect.stringContaining("would find plain text"),
  });
  const door = { node: "redis-master", host: "127.0.0.1", port: 5000 };
  const before = { since: 1, doors: [{ ...door, plain: true }], users: of() };
  const elsewhere = "redis: { port: 7000 }\nsentinel: { port: 27000 }\n";
  const off = oldWayBeside(read(elsewhere), facts({ tls, before })) as OldWay;
  expect([off.doors[0], off.doors.at(-1)]).toEqual([
    { ...door, port: 6379, plain: false, tls },
    { ...door, plain: false },
  ]);

  // Clients may have been given the ports of now.
  const again = read(`${elsewhere}security: { tls: on, auth: off }`);
  expect(oldWayBeside(again, facts({ running: again, before: off }))).toHaveProperty("not");
  const elsewhereAgain = read(
    "redis: { port: 8000 }\nsentinel: { port: 28000 }\nsecurity: { tls: on, auth: off }",
  );
  const on = oldWayBeside(elsewhereAgain, facts({ running: again, before: off })) as OldWay;
  expect(on.doors.filter(({ node }) => node === door.node)).toEqual([
    { ...door, port: 7000, plain: true },
    { ...door, port: 6379, plain: false },
    { ...door, plain: true },
  ]);
});

it("does not suggest new ports for containers when TLS is enabled", () => {
  const topology = read("runtime: docker\nsecurity: on");
  expect(oldWayBeside(topology, facts({ running: topology }))).toMatchObject({ next: "" });
});

it("refuses legacy access that combines one side's users with the other side's lack of client certificates", () => {
  const ports = "redis: { port: 7000 }\nsentinel: { port: 27000 }\n";
  const certificatesOnly = read(`${ports}security: { auth: off, tls: on, clientCertificates: required }`);
  const { tls } = certificatesOnly.security;
  const acl = of(CLOSED, ["app", "on", "#p", "~*"]);
  for (const security of ["{ auth: acl }", "on"])
    expect(oldWayBeside(read(`${ports}security: ${security}`), facts({ tls, next: acl }))).toMatchObject({
      not: expect.stringContaining("without the client certificate"),
    });
  expect(oldWayBeside(certificatesOnly, facts({ users: acl }))).toMatchObject({
    not: expect.stringContaining("neither a password nor a client certificate"),
  });
  // In these cases the state before or the state after is already as open.
  expect(oldWayBeside(certificatesOnly, facts())).toHaveProperty("doors");
  expect(oldWayBeside(read(ports), facts({ tls, users: acl }))).toHaveProperty("doors");
});
