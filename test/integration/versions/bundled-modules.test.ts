import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { installStandInModules, type ModuleInstallation } from "../../support/servers/stand-in-modules.ts";
import { callMaster, editConfig, runAt } from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const ACL_YAML = "security: { auth: acl }\n";

let installation: ModuleInstallation;
beforeAll(() => void (installation = installStandInModules()));
afterAll(() => installation.remove());

async function createCluster(modules: string, yaml = ACL_YAML + installation.yaml): Promise<LiveCluster> {
  const cluster = await LiveCluster.create(
    `redis: { port: BASE, replicas: 1, modules: [${modules}] }\n${ONE_SENTINEL_YAML}${yaml}`,
  );
  onTestFinished(() => cluster.destroy());
  return cluster;
}

const setModules = (cluster: LiveCluster, modules: string) =>
  editConfig(cluster, (yaml) => yaml.replace(/modules: \[.*?\]/, `modules: [${modules}]`));

/** Returns those of the commands that the master lets a user run. */
async function listAllowed(cluster: LiveCluster, user: string, commands: string[]): Promise<string[]> {
  const replies = await Promise.all(
    commands.map((command) => callMaster(cluster, "ACL", "DRYRUN", user, ...command.split(" "))),
  );
  return commands.filter((_, index) => replies[index] === "OK");
}

it("loads the modules in the nodes and the temporary servers, and allows their data commands", async () => {
  const users = `redis: { port: BASE, replicas: 1, modules: [search, json], config: { user: "cart off ~cart:* +@default" } }`;
  const cluster = await LiveCluster.create(`${users}\n${ONE_SENTINEL_YAML}${ACL_YAML}${installation.yaml}`);
  onTestFinished(() => cluster.destroy());
  expect(await runAt(cluster, "validate")).not.toContain("module");
  await runAt(cluster, "up");

  const data = ["JSON.SET cart:1 $ 1", "FT.CREATE books", "FT.SEARCH books *", "FT._LIST", "ROLE"];
  const all = [...data, "FT.CONFIG SET", "FT.DROPINDEX books DD", "search.CLUSTERSET"];
  expect(await listAllowed(cluster, "app", all)).toEqual(data);
  expect(await listAllowed(cluster, "cart", all)).toEqual(["JSON.SET cart:1 $ 1", "ROLE"]);
  const doctor = await runVedetteAsync(cluster.dir, "doctor", "--json");
  expect(doctor.out).not.toMatch(/"code": ?"\w*(?:ACL|DRIFT)\w*"/);

  await callMaster(cluster, "JSON.SET", "cart:1", "$", "[1]");
  await callMaster(cluster, "FT.CREATE", "books");
  await cluster.writeReplicated("barrier", "1");
  await runAt(cluster, "backup");
  await callMaster(cluster, "DEL", "cart:1");
  await runAt(cluster, "restore", "latest", "--yes");
  expect(await callMaster(cluster, "JSON.GET", "cart:1")).toBe("[1]");
  expect(await callMaster(cluster, "FT._LIST")).toEqual(["books"]);
}, 200_000);

it("names a missing module, and nothing else, before anything starts", async () => {
  const cluster = await createCluster("json, bloom");
  const validation = await runVedetteAsync(cluster.dir, "validate", "--json");
  expect(JSON.parse(validation.out)).toMatchObject({
    ok: false,
    problems: [
      {
        key: "redis.modules",
        message: expect.stringContaining(`${installation.moduleDir}/redisbloom.so`),
        hint: expect.stringContaining("remove the module from redis.modules"),
      },
    ],
  });
  expect(await runVedetteAsync(cluster.dir, "up")).toMatchObject({
    code: 2,
    err: expect.stringContaining("redisbloom.so"),
  });
  expect((await cluster.runtime.nodes.inspect()).map(({ state }) => state)).not.toContain("running");

  setModules(cluster, "json");
  await runAt(cluster, "validate");
}, 120_000);

it("finds Debian's RediSearch at the package's path, and says that it lacks the ACL rules of Redis 8", async () => {
  const withAcl = await createCluster("search", ACL_YAML);
  expect(await runVedetteAsync(withAcl.dir, "validate")).toMatchObject({
    code: 2,
    out: expect.stringMatching(/redis\.modules: .*\+@search[^]*install Redis 8/),
  });

  const cluster = await createCluster("search", "security: { auth: password }\n");
  await cluster.up();
  await callMaster(cluster, "FT.CREATE", "books", "SCHEMA", "title", "TEXT");
  await cluster.writeReplicated("barrier", "1");
  await runAt(cluster, "backup");
}, 120_000);

it("does not test the modules of pods with this host's server", async () => {
  const cluster = await createCluster("json, bloom", "");
  editConfig(
    cluster,
    () => "runtime: kubernetes\nredis: { modules: [json, bloom], config: { bf-error-rate: 0.1 } }",
  );
  expect(await runAt(cluster, "validate")).toContain("redis.modules: was not tested");
});

it("adds a module with a rolling restart, and removes it only with consent", async () => {
  const cluster = await createCluster("");
  await runAt(cluster, "up");
  setModules(cluster, "json");
  await runAt(cluster, "up");
  await runAt(cluster, "restart", "--yes");
  expect(await listAllowed(cluster, "app", ["JSON.GET a"])).toEqual(["JSON.GET a"]);
  await callMaster(cluster, "JSON.SET", "a", "$", "1");
  await cluster.writeReplicated("barrier", "1");
  await runAt(cluster, "backup");

  setModules(cluster, "");
  for (const command of ["up", "restart"])
    expect(await runVedetteAsync(cluster.dir, command, "--yes")).toMatchObject({
      code: 2,
      err: expect.stringMatching(/no longer load json[^]*BGREWRITEAOF[^]*up --accept modules/),
    });
  expect(await listAllowed(cluster, "app", ["JSON.GET a"])).toEqual(["JSON.GET a"]);

  await callMaster(cluster, "DEL", "a");
  await cluster.writeReplicated("barrier", "2");
  for (const node of cluster.listDataNodeIds()) {
    await cluster.call(node, "BGREWRITEAOF");
    await waitFor(
      `the rewrite on ${node}`,
      async () =>
        /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(String(await cluster.call(node, "INFO"))),
      { timeoutMs: 30_000 },
    );
  }
  await runAt(cluster, "up", "--accept", "modules");
  await runAt(cluster, "restart", "--yes");
  await expect(callMaster(cluster, "JSON.GET", "a")).rejects.toThrow("unknown command");
  expect(await runVedetteAsync(cluster.dir, "restore", "latest", "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining("add json to redis.modules"),
  });
}, 300_000);
