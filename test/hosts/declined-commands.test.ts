import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import { resolvePackageFile } from "../../src/runtimes/control-plane/package-files.ts";
import { HostsCluster, readProvisionedState } from "../support/hosts/hosts-cluster.ts";
import { HAS_HOSTS, HOST_NAMES, runScriptOnHost } from "../support/hosts/test-hosts.ts";

const STORE = "profile: store\nsize: small";
const OUTDATED = "profile: cache\nsize: dev";
const KEY_COUNT = 3_000;

describe.runIf(HAS_HOSTS)("a declined or refused command", () => {
  const cluster = new HostsCluster();
  const countKeys = async () => Number(await cluster.vedette("connect-master", "--", "DBSIZE"));

  /** Runs a command in a terminal, and types `key` at its first prompt. */
  async function answerPrompt(key: string, ...args: string[]) {
    const command = [process.execPath, resolvePackageFile("dist/vedette.js"), ...args]
      .map(shellQuote)
      .join(" ");
    const child = spawn("script", ["-qec", `stty cols 500; ${command}`, "/dev/null"], { cwd: cluster.dir });
    let output = "";
    child.stdout.on("data", (chunk) => {
      const hasAsked = output.includes("Yes");
      output += String(chunk);
      if (!hasAsked && output.includes("Yes")) child.stdin.write(key);
    });
    await once(child, "close");
    return { code: child.exitCode, output };
  }

  beforeAll(async () => {
    await cluster.create(STORE);
    const fill = `for i = 1, 500 do redis.call('SETRANGE', ARGV[1] .. ':' .. i, 100000, 'x') end`;
    for (let batch = 0; batch < KEY_COUNT / 500; batch++)
      await cluster.vedette("connect-master", "--", "EVAL", fill, "0", String(batch));
    await cluster.waitUntilHealthy();
  });
  beforeEach(() => cluster.configure(STORE));
  afterAll(() => cluster.destroy());

  it("deploys no file that would evict keys, so a later restart and switchover keep them", async () => {
    const before = await readProvisionedState();
    cluster.configure(OUTDATED);
    expect(await answerPrompt("n", "up")).toEqual({
      code: 1,
      output: expect.stringMatching(/evict up to [\d.]+ MiB of keys[^]*nothing was changed/),
    });
    for (const command of ["up", "restart", "upgrade"])
      expect(await cluster.run(command, "--yes")).toMatchObject({
        code: 2,
        err: expect.stringContaining("evict up to"),
      });
    expect(await cluster.vedette("up", "--dry-run")).toContain("evict up to");
    expect(await readProvisionedState()).toEqual(before);

    const masterHost = await cluster.getMasterHost();
    const replica = cluster.getNode(HOST_NAMES.find((host) => host !== masterHost) ?? "");
    await cluster.vedetteOn(masterHost, "restart", replica, "--yes");
    await cluster.waitUntilHealthy();
    await cluster.vedette("switchover", "--to", replica, "--yes");
    expect(await countKeys()).toBe(KEY_COUNT);
  });

  it("deploys no file that leaves noeviction or lowers the durability, although the data fits", async () => {
    const before = await readProvisionedState();
    cluster.configure("profile: cache\nsize: small");
    for (const command of [["up"], ["up", "--accept", "eviction"], ["restart", "--yes"]])
      expect(await cluster.run(...command)).toMatchObject({
        code: 2,
        err: expect.stringMatching(/from noeviction[^]*fenced to async[^]*up --accept eviction,durability/),
      });
    expect(await readProvisionedState()).toEqual(before);
  });

  it("deploys no other edit either", async () => {
    await cluster.waitUntilHealthy();
    const before = await readProvisionedState();
    cluster.configure(`${STORE}\nredis: { config: { timeout: 777 } }`);
    expect((await answerPrompt("n", "restart", "--all-at-once")).code).toBe(1);
    expect((await cluster.run("restart", "no-such-node")).code).toBe(2);
    expect((await cluster.run("up", "--force-master", cluster.getNode(cluster.firstHost))).code).toBe(2);
    expect(await readProvisionedState()).toEqual(before);
  });

  it("restores the previous file if the host refuses the command after the deployment", async () => {
    const readConfigs = () =>
      Promise.all(HOST_NAMES.map((host) => runScriptOnHost(host, "cat /etc/vedette/test/vedette.yaml")));
    const before = await readConfigs();
    const masterHost = await cluster.getMasterHost();
    const replica = cluster.getNode(HOST_NAMES.find((host) => host !== masterHost) ?? "");
    cluster.configure(`${STORE}\nredis: { config: { timeout: 777 } }`);
    expect(await cluster.run("up", "--force-master", replica, "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("previous vedette.yaml again"),
    });
    expect(await readConfigs()).toEqual(before);
    cluster.configure(STORE);
    await cluster.vedette("up"); // the refused edit is not a change that this file undoes
    await cluster.waitUntilHealthy();
  });

  it("differs from a confirmed command, which restarts with a lower limit or evicts the keys", async () => {
    const edit = "profile: cache\nredis: { port: 7000, config: { maxmemory: 900mb } }";
    cluster.configure(edit);
    expect((await cluster.run("restart", "--all-at-once", "--yes")).err).toContain(
      "up --accept eviction,durability` before you make the edits that need a full restart",
    );
    cluster.configure("profile: cache\nsize: small");
    await cluster.vedette("up", "--accept", "eviction,durability");
    cluster.configure(edit);
    await cluster.vedette("restart", "--all-at-once", "--yes");
    expect(await countKeys()).toBe(KEY_COUNT);
    cluster.configure(`${OUTDATED}\nredis: { port: 7000 }`);
    expect(await answerPrompt("n", "up", "--yes")).toEqual({
      code: 1,
      output: expect.stringMatching(/redis.config.maxmemory, changed in revision 3[^]*Undo these changes/),
    });
    const { code, output } = await answerPrompt("y", "up", ...(await cluster.allowUndo()));
    expect(code, output).toBe(0);
    expect(await countKeys()).toBeLessThan(KEY_COUNT);
  });
});
