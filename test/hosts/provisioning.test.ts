import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { resolvePackageFile } from "../../src/runtimes/control-plane/package-files.ts";
import { HostsCluster, readProvisionedState } from "../support/hosts/hosts-cluster.ts";
import {
  HAS_HOSTS,
  HOST_NAMES,
  runOnHost,
  runScriptOnHost,
  SSH_CONFIG,
} from "../support/hosts/test-hosts.ts";
import { waitFor } from "../support/wait-timeout.ts";

const [FIRST = "", SECOND = "", THIRD = ""] = HOST_NAMES;
const OTHER_PORTS = "redis: { port: 7000 }\nsentinel: { port: 27000 }\n";

function readDataNodePids({ name }: HostsCluster): Promise<string[]> {
  const script = `systemctl show --property MainPID --value vedette-redis@${name}.service`;
  return Promise.all(HOST_NAMES.map((host) => runScriptOnHost(host, script)));
}

/** Starts a command on the workstation, and kills it once it has printed `text`. */
async function killAfterOutput(cluster: HostsCluster, args: string[], text: string): Promise<void> {
  const child = spawn(process.execPath, [resolvePackageFile("dist/vedette.js"), ...args], {
    cwd: cluster.dir,
  });
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk) => String(chunk).includes(text) && child.kill("SIGKILL"));
  await once(child, "exit");
  expect(child.signalCode).toBe("SIGKILL");
}

describe.runIf(HAS_HOSTS)("provisioning", () => {
  const cluster = new HostsCluster();
  const other = new HostsCluster("other");

  beforeAll(() => cluster.create());
  beforeEach(() => cluster.configure());
  afterAll(async () => {
    other.configure(OTHER_PORTS);
    await other.destroy();
    cluster.configure();
    await cluster.destroy();
  });

  /** Deploys the original file after the test, because the next test's file would undo this one's changes. */
  function restoreFileAfterTest(): void {
    onTestFinished(async () => {
      vi.unstubAllEnvs();
      cluster.configure();
      await cluster.vedette("up", ...(await cluster.allowUndo(SECOND)));
    });
  }

  it("changes nothing in a second up", async () => {
    await cluster.vedette("up");
    const before = await readProvisionedState();
    expect(before[0]).toContain("vedette-redis@test.service");
    await cluster.vedette("up");
    expect(await readProvisionedState()).toEqual(before);
  });

  it("keeps a package that is installed later from starting its own Sentinel", async () => {
    onTestFinished(async () => void (await runOnHost(THIRD, "dpkg", "--remove", "redis-sentinel")));
    await runScriptOnHost(THIRD, "DEBIAN_FRONTEND=noninteractive apt-get -qq install redis-sentinel");
    const state = await runScriptOnHost(THIRD, "systemctl show -p LoadState -p ActiveState redis-sentinel");
    expect(state.split("\n")).toEqual(["LoadState=masked", "ActiveState=inactive"]);
    expect(await cluster.vedette("up", "--dry-run")).not.toContain("mask");
  });

  it("reports the problems of all hosts at once, and changes nothing", async () => {
    const hosts = [
      FIRST,
      { ssh: SECOND, address: "192.0.2.7" },
      { ssh: FIRST, name: "twin" },
      "nowhere.invalid",
    ];
    other.configure(`hosts: ${JSON.stringify(hosts)}`);
    const before = await readProvisionedState();
    const { code, err } = await other.run("up");
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`host ${FIRST}: port 6379, .* belongs to cluster test`));
    expect(err).toContain(`host ${SECOND}: it cannot listen on 192.0.2.7`);
    expect(err).toContain(`host twin: it is the same machine as host ${FIRST}`);
    expect(err).toContain("host nowhere: unreachable over SSH");
    expect(await readProvisionedState()).toEqual(before);
  });

  it("refuses a host whose key is unknown", async () => {
    const sshConfig = join(other.dir, "ssh_config");
    writeFileSync(
      sshConfig,
      `UserKnownHostsFile /dev/null\nStrictHostKeyChecking yes\nInclude ${SSH_CONFIG}\n`,
    );
    other.configure(`sshConfig: ${sshConfig}`);
    expect((await other.run("up")).err).toContain(`host ${THIRD}: its SSH host key is unknown`);
  });

  it.each([
    ["needs a full restart", "security: { tls: off }", "vedette restart --all-at-once"],
    ["Redis rejects", "redis: { config: { maxmemory-policy: no-such-policy } }", "maxmemory-policy"],
  ])("does not deploy an edit that %s", async (_, yaml, expected) => {
    const before = await readProvisionedState();
    cluster.configure(yaml);
    const { code, err } = await cluster.run("up");
    expect([code, err]).toEqual([2, expect.stringContaining(expected)]);
    expect(await readProvisionedState()).toEqual(before);
  });

  it("continues an interrupted up without restarting a data node", async () => {
    restoreFileAfterTest();
    const pids = await readDataNodePids(cluster);
    cluster.configure("redis: { config: { timeout: 777 } }");
    await killAfterOutput(cluster, ["up"], `${SECOND}: deploying`);
    await cluster.vedette("up");
    expect(
      await cluster.vedette("connect", cluster.getNode(THIRD), "--", "CONFIG", "GET", "timeout"),
    ).toContain("777");
    expect(await readDataNodePids(cluster)).toEqual(pids);
  });

  it("refuses an outdated file, also if a host missed the change, until the revision is named", async () => {
    restoreFileAfterTest();
    const [, before] = await cluster.allowUndo();
    const revision = Number(before) + 1;
    cluster.configure("redis: { config: { hz: 21 } }");
    await cluster.vedette("up", "--exclude-host", FIRST);
    const state = await readProvisionedState();

    cluster.configure("redis: { config: { timeout: 55 } }");
    const undone = `redis.config.hz, changed in revision ${revision} (${userInfo().username}@`;
    for (const args of [["up"], ["restart"], ["upgrade"], ["up", "--overwrite-revision", before!]])
      expect(await cluster.run(...args, "--yes")).toMatchObject({
        code: 1,
        err: expect.stringContaining(undone),
      });
    expect(JSON.parse(await cluster.vedette("up", "--dry-run", "--json"))).toMatchObject({
      deployedRevision: { revision },
      settingChanges: ["remove redis.config.hz: 21", "add redis.config.timeout: 55"],
      undoneChanges: [{ key: "redis.config.hz", revision }],
    });
    expect(await readProvisionedState()).toEqual(state);
    expect((await cluster.run("status")).out).toMatch(new RegExp(`(?:${SECOND}|${THIRD}).*this host`));

    cluster.configure();
    await cluster.vedette("up", "--overwrite-revision", String(revision));
    expect(await cluster.allowUndo(FIRST)).toEqual(["--overwrite-revision", String(revision + 1)]);
  });

  it("reports a host that still accepts an old password, until a workstation deploys to it", async () => {
    restoreFileAfterTest();
    const setPassword = (password: string) =>
      writeFileSync(join(cluster.dir, "billing-password"), password, { mode: 0o600 });
    const logIn = (password: string) =>
      cluster.runOn(FIRST, "connect", cluster.getNode(FIRST), "--", "AUTH", "billing", password);
    const isReported = async () => (await cluster.runOn(SECOND, "status")).out.includes("HOST_OUTDATED");
    setPassword("leaked-password");
    cluster.configure('security: { users: { billing: { rules: "+ping", passwordFile: billing-password } } }');
    await cluster.vedette("up");
    setPassword("current-password");
    expect((await cluster.run("up", "--exclude-host", FIRST)).err).toContain("user billing changed");

    await cluster.vedetteOn(SECOND, "up");
    expect([(await logIn("leaked-password")).out.trim(), await isReported()]).toEqual(["OK", true]);

    await cluster.vedette("up");
    expect([(await logIn("current-password")).out.trim(), await isReported()]).toEqual(["OK", false]);
    expect(await logIn("leaked-password")).not.toMatchObject({ out: expect.stringContaining("OK") });
  });

  it("prints the changed settings, and refuses to store or replace the S3 credentials without confirmation", async () => {
    restoreFileAfterTest();
    // The bucket need not exist, because `up` only warns if it cannot test the first credentials.
    cluster.configure('backup: { s3: { url: "s3://backups", endpoint: "http://127.0.0.1:1" } }');
    vi.stubEnv("AWS_ACCESS_KEY_ID", "first");
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", "secret");
    expect(await cluster.run("up")).toMatchObject({
      code: 2,
      err: expect.stringMatching(/stores the AWS_\* variables .*cannot ask for confirmation/s),
    });
    const { code, err } = await cluster.run("up", "--yes");
    expect([code, err]).toEqual([0, expect.stringContaining('add backup.s3.url: "s3://backups"')]);
    await cluster.vedette("up"); // the same credentials need no confirmation

    const before = await readProvisionedState();
    expect(before[0]).toContain("/etc/vedette/test/environment");
    vi.stubEnv("AWS_ACCESS_KEY_ID", "second");
    for (const flags of [[], ["--yes"]])
      expect(await cluster.run("up", ...flags)).toMatchObject({
        code: 1,
        err: expect.stringMatching(/is not responding.*; nothing was changed/),
      });
    expect(await readProvisionedState()).toEqual(before);
  });

  it("changes the agents' port, although the deployment then loses its lease", async () => {
    cluster.configure("agentPort: 16400");
    await cluster.vedette("restart", "--all-at-once", "--yes");
    cluster.configure();
    await cluster.vedette("restart", "--all-at-once", "--yes", ...(await cluster.allowUndo()));
    await cluster.waitUntilHealthy();
  });

  it("shows which nodes remain when the workstation is lost during a rolling restart", async () => {
    await killAfterOutput(cluster, ["restart", "--yes"], "restarted (1 of");
    await expect
      .poll(() => cluster.vedette("history"), { timeout: 60_000, interval: 2_000 })
      .toMatch(/rolling restart: stopped: .*remaining: redis-/);
    await cluster.waitUntilHealthy();
  });

  it("ends a command that follows the logs when the workstation is gone", async () => {
    // The default of 50 lines may contain only the supervisors' and agents' messages.
    await killAfterOutput(cluster, ["logs", "--follow", "--lines", "all"], "redis-");
    const isGone = async () => {
      const results = await Promise.all(
        HOST_NAMES.map((host) => runOnHost(host, "pgrep", "-f", "vedette.js .* logs --follo[w]")),
      );
      return results.every(({ code }) => code === 1);
    };
    await waitFor(`\`vedette logs --follow\` to exit on all hosts`, isGone, {
      timeoutMs: 60_000,
      intervalMs: 500,
    });
  });

  it("creates, changes and deletes a second cluster without affecting the first", async () => {
    const pids = await readDataNodePids(cluster);
    const value = `it's "$HOME" \\ ; *`;
    other.configure(OTHER_PORTS);
    await killAfterOutput(other, ["up"], "deploying");
    await other.vedette("up");
    await other.vedette("connect-master", "--", "SET", "key", value);
    expect(await cluster.vedette("connect-master", "--", "EXISTS", "key")).toBe("0");

    other.configure("redis: { port: 7001 }\nsentinel: { port: 27001 }\nsecurity: { tls: off }");
    await other.vedette("restart", "--all-at-once", "--yes");
    expect(await other.vedette("connect-master", "--", "GET", "key")).toBe(value);

    await runScriptOnHost(FIRST, "touch /var/backups/vedette/other/kept");
    onTestFinished(async () => void (await runOnHost(FIRST, "rm", "/var/backups/vedette/other/kept")));
    await other.vedette("clean", "--yes");
    expect((await readProvisionedState()).join()).not.toContain("other");
    expect(await runScriptOnHost(FIRST, "ls /var/backups/vedette/other")).toBe("kept");
    expect(await readDataNodePids(cluster)).toEqual(pids);
    await cluster.waitUntilHealthy();
  });
});
