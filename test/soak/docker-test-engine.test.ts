import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DockerEngine, findDockerBlocker } from "../support/docker/docker-engine.ts";
import { importRedisImage } from "../support/docker/docker-image.ts";
import { listEnginePids } from "../support/docker/docker-orphans.ts";
import { allocateTestSubnet } from "../support/docker/docker-setup.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";
import { ENGINE_IMAGES } from "../../src/config/settings/default-images.ts";
import { waitFor } from "../support/wait-timeout.ts";

const IMAGE = ENGINE_IMAGES.redis;

describe("Docker engine for tests", () => {
  let engines: DockerEngine[];
  beforeEach(() => {
    const missing = findDockerBlocker();
    if (missing !== null) throw new Error(`Docker cannot run here: ${missing}`);
    engines = [];
  });
  afterEach(async () => {
    for (const engine of engines) await engine.stop();
  });

  const startEngine = async () => {
    const engine = await DockerEngine.start();
    engines.push(engine);
    return engine;
  };

  /**
   * Runs Redis in a container with the same options as a cluster node. Returns the sysfs path of its network
   * bridge, which belongs to the host and could outlive the engine.
   */
  const runRedis = async (engine: DockerEngine, port: number) => {
    const network = await engine.docker("network", "create", "--subnet", allocateTestSubnet(), "kit");
    await importRedisImage(engine, IMAGE);
    const args = ["--detach", "--init", "--user", "999:999", "--read-only", "--tmpfs", "/tmp"];
    args.push("--restart", "unless-stopped", "--network", "kit", "--volume", "vol:/data");
    args.push("--publish", `127.0.0.1:${port}:6379`);
    await engine.docker("run", ...args, IMAGE, "redis-server", "--protected-mode", "no");
    return `/sys/class/net/br-${network.slice(0, 12)}`;
  };

  const tryPingAndSave = async (port: number) => {
    const client = new Redis({ port, lazyConnect: true, retryStrategy: () => null, connectTimeout: 1_000 });
    client.on("error", () => {}); // `connect` also reports a refused connection
    try {
      await client.connect();
      return (await client.ping()) === "PONG" ? client.save() : null;
    } catch {
      return null;
    } finally {
      client.disconnect();
    }
  };

  const expectCleanedUp = async (dir: string, bridge: string, port: number) => {
    expect(listEnginePids(dir)).toEqual([]);
    expect(readFileSync("/proc/mounts", "utf8")).not.toContain(dir);
    expect(existsSync(dir)).toBe(false);
    expect(existsSync(bridge)).toBe(false);
    expect(await tryPingAndSave(port)).toBeNull();
    expect(execFileSync("ps", ["-eo", "args="], { encoding: "utf8" })).not.toContain(`-host-port ${port} `);
  };

  it("serves a container through a published port, and leaves nothing behind when stopped", async () => {
    const port = await reserveTestPorts(1);
    const engine = await startEngine();
    const bridge = await runRedis(engine, port);
    expect(
      await waitFor("the server to reply and save", () => tryPingAndSave(port), { timeoutMs: 20_000 }),
    ).toBe("OK");
    expect(existsSync(bridge)).toBe(true);
    expect(listEnginePids(engine.dir).length).toBeGreaterThanOrEqual(4); // engine, containerd, shim, init
    await engine.stop();
    await expectCleanedUp(engine.dir, bridge, port);
  });

  it("removes the engine of a killed test run, but not an engine whose owner is still running", async () => {
    const port = await reserveTestPorts(1);
    const [owned, orphan] = [await startEngine(), await startEngine()];
    const bridge = await runRedis(orphan, port);
    expect(
      await waitFor("the server to reply and save", () => tryPingAndSave(port), { timeoutMs: 20_000 }),
    ).toBe("OK");
    writeFileSync(join(orphan.dir, "owner"), `${spawnSync("true").pid} 1`);

    await startEngine();
    await expectCleanedUp(orphan.dir, bridge, port);
    expect(await owned.docker("ps", "-q")).toBe("");
  });
});
