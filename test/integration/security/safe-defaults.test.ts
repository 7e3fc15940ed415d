import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { LOCAL_SERVER_UID } from "../../../src/config/server-user.ts";
import { requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";

const IS_ROOT = process.getuid?.() === 0;

/** A project in a directory that only its owner can enter, like /root, whose file sets only addresses and `yaml`. */
async function createProject(yaml = "") {
  const dir = mkdtempSync(join(tmpdir(), "vedette-defaults-"));
  const port = await reserveTestPorts(10);
  const write = (text: string) =>
    writeFileSync(
      join(dir, "vedette.yaml"),
      `redis: { port: ${port}, replicas: 2, dataDir: data, config: { maxmemory: 12mb } }
sentinel: { port: ${port + 5}, downAfter: 3s }
logs: { dir: logs }
monitoring: off
console: off
${text}`,
    );
  const run = (...args: string[]) => runVedetteSync(dir, ...args);
  const succeed = (...args: string[]) => {
    const result = run(...args);
    expect(result.code, result.out + result.err).toBe(0);
    return result;
  };
  write(yaml);
  const ping = () => spawnSync("redis-cli", ["-p", String(port), "PING"], { encoding: "utf8" }).stdout.trim();
  const remove = () => {
    run("down", "--force");
    rmSync(dir, { recursive: true, force: true });
  };
  return { dir, write, run, succeed, ping, remove };
}

describe("a cluster with the default settings", () => {
  let project: Awaited<ReturnType<typeof createProject>>;
  let cluster: LiveCluster;

  beforeAll(async () => {
    project = await createProject();
    project.succeed("up");
    cluster = LiveCluster.open(project.dir);
  });

  afterAll(() => {
    cluster?.disconnect();
    project.remove();
  });

  it("requires a password, with which connect-master logs in", () => {
    expect(project.ping()).toContain("NOAUTH");
    expect(project.succeed("connect-master", "--", "PING").out.trim()).toBe("PONG");
  });

  it.runIf(IS_ROOT)(
    "runs no server as root, and keeps the secrets and the start settings from them",
    async () => {
      const { nodes, sentinels } = await cluster.observe();
      expect([...nodes, ...sentinels]).toHaveLength(6);
      for (const { pid } of [...nodes, ...sentinels]) {
        const status = readFileSync(`/proc/${pid}/status`, "utf8");
        expect(status).toMatch(new RegExp(`^Uid:(\\t${LOCAL_SERVER_UID}){4}$`, "m"));
        expect(status).toMatch(/^CapPrm:\t0+$/m);
      }
      const nodeDir = `/proc/${nodes[0]!.pid}/fd/9`;
      const asServer = (script: string) =>
        spawnSync("sh", ["-c", script], { uid: LOCAL_SERVER_UID, gid: LOCAL_SERVER_UID, cwd: "/" }).status;
      expect(asServer(`cat ${nodeDir}/redis.conf`)).toBe(0);
      expect(asServer(`cat ${nodeDir}/../../secrets/app`)).toBe(1);
      expect(asServer(`mv ${nodeDir}/start.env ${nodeDir}/moved`)).toBe(1);
      expect(statSync(project.dir).mode & 0o777).toBe(0o700);
    },
  );

  it.runIf(IS_ROOT)(
    "does not stop the original's servers from a copy, if root lacks CAP_SYS_PTRACE as in a container",
    async () => {
      const copy = mkdtempSync(join(tmpdir(), "vedette-copy-"));
      onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
      for (const name of ["vedette.yaml", ".vedette"])
        cpSync(join(project.dir, name), join(copy, name), {
          recursive: true,
          filter: (path) => !/supervisor|\.tmp/.test(path),
        });
      const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
      const pids = await listPids();
      const withoutPtrace = ["--bounding-set=-sys_ptrace", process.execPath, resolve("dist/vedette.js")];
      spawnSync("setpriv", [...withoutPtrace, "down", "--force"], { cwd: copy });
      expect(await listPids()).toEqual(pids);
    },
  );

  it("lets `git add -A` select no data, backup, log or secret", () => {
    project.succeed("backup");
    const git = (...args: string[]) => execFileSync("git", args, { cwd: project.dir, encoding: "utf8" });
    git("init", "-q");
    git("add", "-A");
    expect(git("ls-files")).toBe("vedette.yaml\n");
    // An earlier version wrote no such files.
    execFileSync("find", [".", "-name", ".gitignore", "-delete"], { cwd: project.dir });
    project.succeed("up");
    git("add", "-A");
    expect(git("ls-files")).toBe("vedette.yaml\n");
  });

  it("loses no acknowledged write when the master is partitioned", () => {
    expect(project.succeed("drill", "partition", "--yes").out).toMatch(
      /1 of 1 drill passed \(.*\b0 acknowledged writes lost\)/,
    );
  });

  it("rejects writes when it is full, and keeps every key", async () => {
    const master = requireNode(cluster.topology, await cluster.getMaster());
    const orders = Array.from({ length: 1000 }, (_, index) => `order:${index}`);
    await withNodeConnection(cluster.ctx, master, async (redis) => {
      await redis.callPipelined(orders.map((key) => ["SET", key, "paid"]));
      const fill = async () => {
        for (let index = 0; index < 400; index++)
          await redis.call("SET", `fill:${index}`, "x".repeat(100_000));
      };
      await expect(fill()).rejects.toThrow("OOM");
      expect(await redis.call("EXISTS", ...orders)).toBe(1000);
    });
  });
});

it("names each changed default before it changes a cluster that an earlier version started", async () => {
  const project = await createProject("security: off\nprofile: cache");
  onTestFinished(project.remove);
  project.succeed("up");
  const marker = join(project.dir, ".vedette/mymaster/cluster.json");
  const previous = JSON.stringify({ ...JSON.parse(readFileSync(marker, "utf8")), defaults: undefined });
  writeFileSync(marker, previous);
  project.write("");
  const expectRefusal = (...command: string[]) => {
    const { code, err } = project.run(...command);
    expect(code).toBe(2);
    expect(err).toMatch(
      /behavior: security: off\n[^]*behavior: profile: cache\n[^]*behavior: durability: async\n/,
    );
    expect(readFileSync(marker, "utf8")).toBe(previous);
  };
  expectRefusal("up", "--yes");
  expectRefusal("restart", "--all-at-once", "--yes");
  expect(project.ping()).toBe("PONG");
  project.succeed("down");
  expectRefusal("up");
  project.write("security: off\nprofile: cache");
  project.succeed("up");
  expect(project.ping()).toBe("PONG");
});

it("reports the writes that a partition drill loses in a cache, in its summary and in lost-writes", async () => {
  const project = await createProject("profile: cache");
  onTestFinished(project.remove);
  project.succeed("up");
  expect(project.succeed("drill", "partition", "--yes").out).toMatch(
    /drill passed \(.*[1-9][\d,]* acknowledged writes lost\)/,
  );
  await expect
    .poll(() => project.run("lost-writes").out, { timeout: 60_000, interval: 1000 })
    .toContain("only a drill's writes lost");
});

it.runIf(IS_ROOT)("refuses a server that the servers' user cannot run, before it starts a node", async () => {
  const project = await createProject("binaries: bin");
  onTestFinished(project.remove);
  mkdirSync(join(project.dir, "bin"));
  const server = execFileSync("sh", ["-c", "command -v redis-server"], { encoding: "utf8" }).trim();
  writeFileSync(join(project.dir, "bin/redis-server"), `#!/bin/sh\nexec ${server} "$@"\n`, { mode: 0o755 });
  const { code, err } = project.run("up");
  expect(code).toBe(1);
  expect(err).toMatch(
    /as the unprivileged uid \d+ instead of root: .*Permission denied; nothing was changed/,
  );
  expect(project.ping()).toBe("");
});

it("restricts a password from a file to the application, and changes a cluster that shared it only when asked", async () => {
  const source = "passwordFile: app-password";
  const project = await createProject(`security: { ${source}, auth: password }\n`);
  onTestFinished(project.remove);
  const password = "a-password-of-the-application";
  writeFileSync(join(project.dir, "app-password"), password, { mode: 0o600 });
  project.succeed("up");
  const { redis, stateDir } = LiveCluster.open(project.dir).topology;
  const [{ port }] = redis.nodes;
  const call = (user: string, ...command: string[]) =>
    spawnSync("redis-cli", ["-p", String(port), "--user", user, ...command], {
      encoding: "utf8",
      env: { ...process.env, REDISCLI_AUTH: password },
    }).stdout.trim();

  // The previous release started the same cluster without the line `auth: password`.
  const marker = join(stateDir, "cluster.json");
  writeFileSync(marker, JSON.stringify({ ...JSON.parse(readFileSync(marker, "utf8")), defaults: 2 }));
  project.write(`security: { ${source} }\n`);
  expect(project.run("up")).toMatchObject({
    code: 2,
    err: expect.stringContaining("auth: password (under security)"),
  });
  expect(call("default", "SET", "order:1", "1")).toBe("OK");

  project.write(`security: { ${source}, auth: acl }\n`);
  project.succeed("restart", "--all-at-once", "--yes");
  project.write(`security: { ${source} }\n`);
  project.succeed("up");
  expect(call("app", "GET", "order:1")).toBe("1");
  expect(call("app", "FLUSHALL")).toContain("NOPERM");
  expect(call("app", "CONFIG", "GET", "masterauth")).toContain("NOPERM");
}, 120_000);
