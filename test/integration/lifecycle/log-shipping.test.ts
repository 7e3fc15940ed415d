import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";

/** A user and a group that own nothing on this host. */
const SHIPPER = { uid: 54_321, gid: 54_322 };
const WAIT = { timeout: 40_000, interval: 250 };

/** Returns the file's text as another user reads it, or null if that user cannot read it. */
function readAs(user: typeof SHIPPER, file: string): string | null {
  const { status, stdout } = spawnSync("cat", [file], { ...user, cwd: "/", encoding: "utf8" });
  return status === 0 ? stdout : null;
}

it.skipIf(process.geteuid?.() !== 0)(
  "lets another user read all logs, and no secret, after logs.dir is set on a running cluster",
  { timeout: 240_000 },
  async () => {
    const port = await reserveTestPorts(8);
    const cluster = await LiveCluster.create(
      `security: { auth: acl }\nconsole: { port: ${port} }\nmonitoring: { supervisor: { port: ${port + 1} }, exporters: { port: ${port + 2} }, prometheus: off, grafana: off }\n`,
    );
    const [parent, copy] = [mkdtempSync(join(tmpdir(), "vedette-shipped-")), `${cluster.dir}-copy`];
    onTestFinished(async () => {
      await cluster.destroy();
      for (const each of [parent, copy]) rmSync(each, { recursive: true, force: true });
    });
    for (const each of [parent, cluster.dir]) chmodSync(each, 0o755);
    const dir = join(parent, "logs");
    const run = async (...args: string[]) => {
      const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
      expect(code, err).toBe(0);
      return out;
    };
    const listLogs = () => readdirSync(dir).filter((name) => /\.log(?:\.\d+)?$/.test(name));
    const listUnreadable = () => listLogs().filter((name) => readAs(SHIPPER, join(dir, name)) === null);
    const readEntries = () =>
      listLogs()
        .filter((name) => name.startsWith("supervisor"))
        .flatMap((name) => readAs(SHIPPER, join(dir, name))?.match(/^\{.*/gm) ?? [])
        .map((line): unknown => JSON.parse(line));

    await run("up");
    const healthyLog = readFileSync(cluster.runtime.paths.log("supervisor"), "utf8");
    expect(healthyLog).toContain("supervisor started");
    expect(healthyLog).not.toMatch(/Z (?:WARN|ERROR|FATAL) /);
    await run("switchover", "--yes");
    const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
    const pids = await listPids();

    const settings = `logs: { format: json, dir: ${dir}, group: ${SHIPPER.gid}, maxSize: 1kb, keep: 50 }\n`;
    appendFileSync(join(cluster.dir, "vedette.yaml"), settings);
    expect((await runVedetteInProcess(cluster.dir, "up")).err).toMatch(/logfile .* requires a restart/);
    expect(await listPids()).toEqual(pids);
    expect(await run("history", "--failovers")).toMatch(/sources .*redis-sentinel-\d/);
    await run("restart", "--yes"); // the servers of root keep their logs open
    const master = await cluster.getMaster();

    // Rotation, both by renaming and by copying.
    for (let i = 0; i < 10; i += 1) await fetch(`http://127.0.0.1:${port}/share/guessed-token`);
    const rotated = [`${master}.log.1`, "redis-sentinel-1.log.1", "supervisor.log.1", "redis-console.log.1"];
    await expect.poll(listLogs, WAIT).toEqual(expect.arrayContaining(rotated));
    await cluster.call(master, "BGREWRITEAOF");
    await expect
      .poll(
        () => [`${master}.log`, rotated[0]!].map((name) => readAs(SHIPPER, join(dir, name))).join(""),
        WAIT,
      )
      .toContain("rewrit");
    expect(listUnreadable()).toEqual([]);
    expect(readAs(SHIPPER, join(dir, "redis-console.log.1"))).toContain(
      '"event":"login-failed","client":"127.0.0.1"',
    );

    await cluster.kill(master);
    const failover = { level: "warn", component: "supervisor", event: "failover", from: master };
    await expect.poll(readEntries, WAIT).toContainEqual(expect.objectContaining(failover));
    expect(await run("logs", "supervisor")).toContain(`# failover ${master} -> `);

    const secretFile = join(cluster.runtime.paths.redis(master), "secret");
    expect(readAs(SHIPPER, secretFile)).toBeNull();
    expect(readAs({ ...SHIPPER, gid: SHIPPER.gid + 1 }, join(dir, "supervisor.log.1"))).toBeNull();
    const allLogs = listLogs()
      .map((name) => readFileSync(join(dir, name), "utf8"))
      .join("");
    const passwords = Object.values(cluster.ctx.secrets.passwords ?? {}).filter(
      (each) => typeof each === "string",
    );
    expect(passwords).not.toEqual([]);
    for (const secret of [...passwords, "guessed-token"]) expect(allLogs).not.toContain(secret);

    // The processes are still recognized as this cluster's, although their logs are elsewhere.
    await cluster.waitForConvergence();
    cpSync(cluster.dir, copy, { recursive: true });
    expect((await runVedetteInProcess(copy, "down")).err).toContain(
      `of cluster ${cluster.topology.name} in ${cluster.dir}`,
    );

    writeFileSync(join(dir, "positions.yaml"), "");
    await run("clean", "--yes");
    expect(existsSync(cluster.topology.stateDir)).toBe(false);
    expect(readdirSync(dir)).toEqual([".gitignore", ".vedette-owner", "positions.yaml"]);
  },
);
