import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { expect, it, onTestFinished } from "vitest";
import { parseDocument } from "yaml";
import { getConnectTarget, listAllNodes } from "../../../src/config/topology.ts";
import type { AclUserReport } from "../../../src/features/security/acl-report.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const PASSWORD = "billing-password";
const USER = `billing on ${formatPasswordHashRule(PASSWORD)} ~billing:* +@default`;

it("lets an additional user follow a failover, denies it everything else on the Sentinels, and removes it everywhere", async () => {
  const cluster = await LiveCluster.create("security: { auth: acl }");
  onTestFinished(() => cluster.destroy());
  await cluster.up();
  const run = async (...args: string[]) => {
    const result = await runVedetteAsync(cluster.dir, ...args);
    expect(result.code, result.out + result.err).toBe(0);
    return result.out + result.err;
  };
  const file = join(cluster.dir, "vedette.yaml");
  const original = readFileSync(file, "utf8");
  const config = parseDocument(original);
  config.setIn(["redis", "config", "user"], [USER.replace("on #", "on#")]);
  writeFileSync(file, String(config));
  expect(await run("acl")).toContain("user billing on#HASH ");
  config.setIn(["redis", "config", "user"], [USER]);
  writeFileSync(file, String(config));
  expect(await run("acl")).toMatch(/^GET key +yes .* unknown$/m);
  expect(await run("up", "--no-supervisor")).not.toContain("requires a restart");

  const report = await run("acl", "--json");
  expect(report).not.toContain(formatPasswordHashRule(PASSWORD).slice(1));
  expect((JSON.parse(report) as { users: AclUserReport[] }).users.at(-1)).toMatchObject({
    user: "additional",
    name: "billing",
    rules: expect.arrayContaining(["~billing:*", "+@string"]),
    sentinelRules: expect.arrayContaining(["+sentinel|get-master-addr-by-name"]),
    permissions: expect.arrayContaining([{ command: "PUBLISH __sentinel__:hello x", allowed: false }]),
  });

  const { name, sentinel } = cluster.topology;
  const access = { ...cluster.ctx.access, username: "billing", password: PASSWORD };
  const { auth, sentinels } = JSON.parse(await run("connect-info", "--user", "billing", "--json")) as {
    auth: { username: string };
    sentinels: { host: string; port: number }[];
  };
  const redis = new Redis({
    name,
    sentinels,
    username: auth.username,
    password: PASSWORD,
    sentinelUsername: auth.username,
    sentinelPassword: PASSWORD,
    failoverDetector: true,
  }).on("error", () => {});
  onTestFinished(() => redis.disconnect());
  await redis.set("billing:1", "before");
  await expect(redis.set("shop:1", "x")).rejects.toThrow(/NOPERM/);
  await cluster.waitForConvergence();
  await run("switchover", "--yes");
  await expect.poll(() => redis.set("billing:1", "after", "GET").catch(String)).toBe("before");

  for (const command of [
    ["SENTINEL", "FAILOVER", name],
    ["SENTINEL", "SET", name, "quorum", "1"],
    ["SENTINEL", "CONFIG", "GET", "sentinel-pass"],
    ["PUBLISH", "__sentinel__:hello", "x"],
    ["ACL", "LIST"],
    ["CLIENT", "LIST"],
    ["SHUTDOWN"],
  ] as [string, ...string[]][])
    expect(await tryNodeCommand(sentinel.nodes[0], access, command)).toMatch(/NOPERM/);

  const pingAll = () =>
    Promise.all(listAllNodes(cluster.topology).map((node) => tryNodeCommand(node, access)));
  await cluster.kill(sentinel.nodes[0].id);
  await run("up", "--no-supervisor");
  expect(new Set(await pingAll())).toEqual(new Set(["PONG"]));

  // A Sentinel that is down during the removal must not bring the user back.
  await cluster.kill(sentinel.nodes[0].id);
  writeFileSync(file, original);
  await run("up", "--no-supervisor");
  for (const reply of await pingAll()) expect(reply).toMatch(/WRONGPASS|refused/);
  expect(await runVedetteAsync(cluster.dir, "connect-info", "--user", "billing")).toMatchObject({
    code: 2,
    err: expect.stringContaining("use one of: app"),
  });
});

it("reads a user's password from its source, and replaces the user without downtime", async () => {
  const cluster = await LiveCluster.createAndStart(
    `security: { auth: acl }\nredis: { port: BASE, replicas: 1, config: { user: ["${USER}"] } }`,
  );
  onTestFinished(() => cluster.destroy());
  const nodes = listAllNodes(cluster.topology);
  const run = async (exitCode: number, ...args: string[]) => {
    const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
    expect(code, out + err).toBe(exitCode);
    expect(out + err).not.toMatch(/(billing|next|last)-password|[\da-f]{64}/);
    return out + err;
  };
  const file = join(cluster.dir, "vedette.yaml");
  const config = parseDocument(readFileSync(file, "utf8"));
  config.deleteIn(["redis", "config"]);
  const setUsers = (users: object) => {
    config.setIn(["security", "users"], users);
    writeFileSync(file, String(config));
  };
  const writePassword = (name: string, password: string) =>
    writeFileSync(join(cluster.dir, name), `${password}\n`, { mode: 0o600 });
  /** Opens a connection to every node and Sentinel that never reconnects. */
  const openSessions = async (username: string, password: string) => {
    const sessions = nodes.map((node) =>
      new Redis({ ...getConnectTarget(node), username, password, retryStrategy: () => null }).on(
        "error",
        () => {},
      ),
    );
    onTestFinished(() => sessions.forEach((redis) => redis.disconnect()));
    const countOpen = async () =>
      (await Promise.allSettled(sessions.map((redis) => redis.ping()))).filter(
        ({ status }) => status === "fulfilled",
      ).length;
    expect(await countOpen()).toBe(nodes.length);
    return countOpen;
  };
  const expectRejected = async (username: string, password: string) => {
    for (const node of nodes)
      expect(await tryNodeCommand(node, { ...cluster.ctx.access, username, password })).toMatch(
        /WRONGPASS|refused/,
      );
  };
  const rules = "~billing:* +@default";
  const [billing, next] = [
    { rules, passwordFile: "first" },
    { rules, passwordCommand: "cat second" },
  ];
  const countOldSessions = await openSessions("billing", PASSWORD);

  setUsers({ billing, "billing-2": next });
  for (const command of ["validate", "up"])
    expect(await run(2, command)).toMatch(
      /yaml:\d+:\d+ security.users.billing.passwordFile[^]*billing-2.passwordCommand/,
    );
  writePassword("first", PASSWORD);
  writePassword("second", "next-password");
  setUsers({ billing, "billing-2": { ...next, rules: "+no-such-command" } });
  expect(await run(2, "up")).toMatch(/yaml:\d+:\d+ security.users.billing-2.rules/);
  await expectRejected("billing-2", "next-password");

  // This moves `billing` from redis.config.user, and is also the first step of the documented procedure.
  setUsers({ billing, "billing-2": next });
  expect(await run(0, "up")).not.toContain("requires a restart");
  expect(await countOldSessions()).toBe(nodes.length);
  expect(await run(0, "acl")).toContain("user billing-2 on ~billing:*");
  expect(await run(0, "connect-info", "--user", "billing-2")).toContain("$(cat second)");
  expect(await run(2, "rotate", "password", "--user", "billing")).toContain("add a user with another name");
  const countNewSessions = await openSessions("billing-2", "next-password");
  const login = { ...cluster.ctx.access, username: "billing-2", password: "next-password" };
  const [master] = cluster.topology.redis.nodes;
  expect(await tryNodeCommand(master, login, ["SET", "billing:1", "x"])).toBe("OK");
  expect(await tryNodeCommand(master, login, ["SET", "shop:1", "x"])).toMatch(/NOPERM/);
  expect(await tryNodeCommand(cluster.topology.sentinel.nodes[0], login, ["ACL", "LIST"])).toMatch(/NOPERM/);

  setUsers({ "billing-2": next });
  await run(0, "up");
  expect([await countOldSessions(), await countNewSessions()]).toEqual([0, nodes.length]);
  await expectRejected("billing", PASSWORD);
  await cluster.waitForConvergence();
  await run(0, "rotate", "password");
  expect(await countNewSessions()).toBe(nodes.length);

  // After a leak, the password changes in place. The supervisor must restart servers with the new one.
  writePassword("second", "last-password");
  await run(0, "up");
  expect(await countNewSessions()).toBe(0);
  await cluster.kill(...nodes.slice(1, 3).map(({ id }) => id));
  const ping = () =>
    Promise.all(nodes.map((node) => tryNodeCommand(node, { ...login, password: "last-password" })));
  await waitFor(
    "all servers to accept the password",
    async () => (await ping()).every((reply) => reply === "PONG"),
    {
      timeoutMs: 60_000,
    },
  );
  await expectRejected("billing-2", "next-password");
});
