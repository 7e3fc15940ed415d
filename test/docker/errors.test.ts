import { execFile, spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { getStatePaths } from "../../src/state/state-paths.ts";
import { loadTopology } from "../../src/config/load-topology.ts";
import { copyPackageTo, runVedetteSync, spawnVedette, type CliResult } from "../support/cli.ts";
import { setUpDockerEngine, allocateTestSubnet } from "../support/docker/docker-setup.ts";
import { reserveTestPorts, LiveCluster } from "../support/live-cluster.ts";
import { ENGINE_IMAGES } from "../../src/config/settings/default-images.ts";
import { waitFor } from "../support/wait-timeout.ts";

let dir: string;
let port: number;
let subnet: string;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "vedette-errors-"));
  port = await reserveTestPorts(10);
  subnet = allocateTestSubnet();
  writeConfig("");
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function writeConfig(extraYaml: string): void {
  writeFileSync(
    join(dir, "vedette.yaml"),
    `name: err${port}\nruntime: docker\ndocker: { subnet: ${subnet} }\nredis: { port: ${port}, replicas: 2 }\nsentinel: { port: ${port + 5}, count: 1 }\nmonitoring: off\n${extraYaml}`,
  );
}

function runUpWithDockerHost(
  host: string,
  env: NodeJS.ProcessEnv = {},
  options = {},
  bundlePath = resolve("dist/vedette.js"),
): CliResult {
  const result = spawnSync(process.execPath, [bundlePath, "up"], {
    cwd: dir,
    encoding: "utf8",
    env: { ...process.env, ...env, DOCKER_HOST: host },
    ...options,
  });
  return { code: result.status, out: result.stdout, err: result.stderr };
}

describe("without a usable Docker engine", () => {
  it("reports an unreachable engine and how to install one", () => {
    const { code, err } = runUpWithDockerHost("unix:///nowhere/docker.sock");
    expect(err).toMatch(/cannot connect to the Docker engine at \/nowhere\/docker\.sock/);
    expect(err).toMatch(/install Docker .* or use --runtime local/);
    expect(err).not.toMatch(/\n {4}at /);
    expect(code).toBe(1);
  });

  it("refuses a remote engine, which cannot read the generated files", () => {
    const { code, err } = runUpWithDockerHost("tcp://10.1.2.3:2375");
    expect(err).toMatch(/the engine is at tcp:\/\/10\.1\.2\.3:2375/);
    expect(code).toBe(2);
  });

  it("reports an engine version that is too old", async () => {
    const socket = join(dir, "old.sock");
    const server = createServer((_, response) => response.end('{"Version":"18.09.1","ApiVersion":"1.39"}'));
    server.listen(socket);
    await once(server, "listening");
    // Run the command asynchronously, because this process serves the fake engine.
    const stderr = await new Promise<string>((done) => {
      const env = { ...process.env, DOCKER_HOST: `unix://${socket}` };
      execFile(process.execPath, [resolve("dist/vedette.js"), "up"], { cwd: dir, env }, (_, __, err) =>
        done(err),
      );
    });
    server.close();
    expect(stderr).toMatch(
      /Docker Engine 18\.09\.1 supports API version 1\.39, but 1\.41 or newer is required/,
    );
    expect(stderr).toMatch(/upgrade Docker to 20\.10/);
  });
});

describe("with a Docker engine", () => {
  const dockerEnv = setUpDockerEngine();
  const docker = (...args: string[]) => dockerEnv.engine().docker(...args);
  const expectNoContainers = async () => expect(await docker("ps", "-aq")).toBe("");

  it("reports a permission error on the socket and the required group", () => {
    chownSync(dir, 65_534, 65_534);
    chmodSync(dockerEnv.engine().dir, 0o755);
    const { code, err } = runUpWithDockerHost(
      `unix://${dockerEnv.engine().socket}`,
      { HOME: dir },
      { uid: 65_534, gid: 65_534 },
      copyPackageTo(dir),
    );
    expect(err).toMatch(/you do not have permission to use the Docker socket/);
    expect(err).toMatch(/usermod -aG docker/);
    expect(code).toBe(1);
  });

  it("names the process that occupies a port, before creating any container", async () => {
    const server = createTcpServer().listen(port + 1, "127.0.0.1");
    await once(server, "listening");
    const { code, err } = runVedetteSync(dir, "up");
    server.close();
    expect(err).toMatch(
      new RegExp(`redis-slave-1 needs 127\\.0\\.0\\.1:${port + 1}, which is already in use by .+`),
    );
    expect(code).toBe(1);
    await expectNoContainers();
  });

  it("names the network that overlaps the subnet, before creating any container", async () => {
    await docker("network", "create", "--subnet", subnet.replace(".0/24", ".128/25"), `other${port}`);
    const { code, err } = runVedetteSync(dir, "up");
    await docker("network", "rm", `other${port}`);
    expect(err).toMatch(new RegExp(`overlaps with .* of Docker network other${port}: set docker\\.subnet`));
    expect(code).toBe(1);
    await expectNoContainers();
  });

  it("reports an existing container that has a node's name", async () => {
    await docker("create", "--name", `err${port}-redis-slave-2`, ENGINE_IMAGES.redis, "true");
    const { code, err } = runVedetteSync(dir, "up");
    await docker("rm", `err${port}-redis-slave-2`);
    expect(err).toMatch(/already in use by container err\d+-redis-slave-2, not created by Compose/);
    expect(code).toBe(1);
    await expectNoContainers();
  });

  it("never upgrades existing containers to the default image", async () => {
    await docker("tag", ENGINE_IMAGES.redis, "redis:7.0.0");
    writeConfig("images: { redis: 'redis:7.0.0' }\n");
    expect(runVedetteSync(dir, "up", "--no-supervisor").err).toContain("creating containers");
    writeConfig("");
    // Containers that Compose has created without Vedette have no such record.
    const { serverImage } = getStatePaths(loadTopology(join(dir, "vedette.yaml"), dir).topology);
    renameSync(serverImage, `${serverImage}.hidden`);
    const refusal = { code: 1, err: expect.stringContaining("its nodes use redis:7.0.0") };
    const running = await docker("ps", "-q");
    for (const args of [
      ["restart", "--all-at-once"],
      ["restart", "redis-slave-1"],
      ["reinit", "redis-slave-1"],
    ])
      expect(runVedetteSync(dir, ...args, "--yes")).toMatchObject(refusal);
    expect(await docker("ps", "-q")).toBe(running);
    expect(runVedetteSync(dir, "down", "--yes")).toMatchObject({ code: 0 });
    expect(runVedetteSync(dir, "up")).toMatchObject(refusal);

    renameSync(`${serverImage}.hidden`, serverImage);
    expect(runVedetteSync(dir, "config", "show").out).toContain("redis:7.0.0");
    expect(runVedetteSync(dir, "render", "--out", "rendered")).toMatchObject({ code: 0 });
    expect(readFileSync(join(dir, "rendered/docker-compose.yml"), "utf8")).toContain("redis:7.0.0");
    writeConfig("images: { redis: 'redis:7.2.0' }\n");
    expect(runVedetteSync(dir, "render", "--out", "rendered").err).toContain(
      "from redis:7.0.0 to redis:7.2.0",
    );
    writeConfig("engine: valkey\n");
    expect(runVedetteSync(dir, "render", "--dry-run").err).toContain("engine cannot change");
    await docker("container", "prune", "--force");
    writeConfig("images: { redis: 'redis:0.0.1' }\n");
    expect(runVedetteSync(dir, "up").err).toContain("fetching image redis:0.0.1");
    writeConfig("");
    expect(runVedetteSync(dir, "render", "--out", "rendered")).toMatchObject({
      code: 1,
      err: expect.stringContaining("from redis:7.2.0 to redis:7.0.0"),
    });
    expect(runVedetteSync(dir, "up", "--no-supervisor").err).toContain("creating containers");
    expect(new Set((await docker("ps", "--format", "{{.Image}}")).split("\n"))).toEqual(
      new Set(["redis:7.0.0"]),
    );
    runVedetteSync(dir, "clean", "--yes");
    await expectNoContainers();
  });

  it("reports an image that cannot be pulled and how to load it offline", async () => {
    writeConfig("images: { redis: 'redis:0.0.1' }\n");
    const { code, err } = runVedetteSync(dir, "up");
    expect(err).toMatch(/fetching image redis:0\.0\.1/);
    expect(err).toMatch(/docker load -i FILE/);
    expect(code).toBe(1);
    await expectNoContainers();
  });

  it("validates the configuration with the image's Redis server before starting any node", async () => {
    const file = join(dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace("redis: { ", "redis: { config: { maxmemory: lots }, "));
    const refusal = /^(?:vedette: )?vedette\.yaml:4:\d+ redis\.config\.maxmemory: .*memory value/m;
    const up = runVedetteSync(dir, "up");
    expect(up.code, up.err).toBe(2);
    expect(up.err).toMatch(refusal);
    expect(runVedetteSync(dir, "validate")).toMatchObject({ code: 2, out: expect.stringMatching(refusal) });
    await expectNoContainers();

    writeFileSync(file, `${text}images: { redis: 'redis:0.0.1' }\n`);
    const { code, out } = runVedetteSync(dir, "validate"); // `validate` does not pull images.
    expect(code).toBe(0);
    expect(out).toMatch(
      /^info .*the configuration was not tested on a real server: .*redis:0\.0\.1.*docker pull/m,
    );
  });

  it("reports that Compose is not installed", async () => {
    const { err, code } = runUpWithDockerHost(`unix://${dockerEnv.engine().socket}`, { PATH: "/nowhere" });
    expect(err).toMatch(/neither `docker compose` nor `docker-compose` works/);
    expect(code).toBe(1);
    await expectNoContainers();
  });

  it("resumes an `up` that was killed halfway", async () => {
    const running = spawnVedette(dir, "up");
    const hasStartedContainers = async () =>
      (await docker("ps", "-q", "--filter", `name=err${port}`)).split("\n").length >= 2;
    await waitFor("two running containers", hasStartedContainers, {
      timeoutMs: 60_000,
      intervalMs: 20,
      describeState: () => docker("ps", "--filter", `name=err${port}`),
    });
    running.kill("SIGKILL");
    await once(running, "exit");
    const retry = runVedetteSync(dir, "up");
    expect(retry.code, retry.err).toBe(0);
    const cluster = LiveCluster.open(dir, "docker"); // with the generated passwords
    expect((await cluster.waitForConvergence()).master?.node).toBe("redis-master");
    expect(runVedetteSync(dir, "clean", "--yes").code).toBe(0);
    await expectNoContainers();
  });
});
