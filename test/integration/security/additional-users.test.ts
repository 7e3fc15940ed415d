import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { expect, it, onTestFinished } from "vitest";
import { parseDocument } from "yaml";
import { listAllNodes } from "../../../src/config/topology.ts";
import type { AclUserReport } from "../../../src/features/security/acl-report.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { tryNodeCommand } from "../../support/access-probes.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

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
