import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openCluster, startCluster, UsageError, type RunningCluster } from "../../../src/index.ts";
import { readGuideExamples } from "../../support/client-examples/client-guides.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * Returns the PIDs of the Redis and Sentinel processes on these ports. Call it only while they run, because
 * another test may reuse the ports immediately afterward.
 */
function findPidsByPort(ports: readonly number[]): string[] {
  const running = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return running.filter((pid) => {
    const command = readCommandLine(pid);
    return ports.some((port) => command.includes(`:${port}`)) && command.includes("redis-s");
  });
}

function readCommandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ").trim();
  } catch {
    return "";
  }
}

async function listPorts(cluster: RunningCluster): Promise<number[]> {
  const { nodes, sentinels } = await cluster.status();
  return [...nodes, ...sentinels].map((node) => node.port);
}

describe("startCluster", () => {
  it("fails over with a Sentinel client connected, rejoins the old master, and cleans up", async () => {
    const cluster = await startCluster({ replicas: 2, topology: "redis: { config: { maxmemory: 32mb } }\n" });
    let pids: string[] = [];
    const client = new Redis(cluster.clientOptions());
    client.on("error", () => {}); // errors are expected when the master dies
    try {
      const before = await cluster.master();
      expect(before.node).toBe("redis-master");
      await client.set("kept", "yes");
      expect(await client.wait(2, 20_000)).toBe(2);

      await cluster.killNode(before.node);
      const after = await cluster.failedOver(before.node);
      expect(after.node).not.toBe(before.node);
      expect(await client.get("kept")).toBe("yes");
      await client.set("later", "yes");

      await cluster.startNode(before.node);
      const { nodes, master } = await cluster.settled();
      expect(master?.node).toBe(after.node);
      expect(nodes.find(({ node }) => node === before.node)).toMatchObject({ role: "replica", link: "up" });
      expect(await openCluster(join(cluster.dir, "vedette.yaml")).master()).toEqual(after);
      pids = findPidsByPort(await listPorts(cluster));
      expect(pids).toHaveLength(6);
    } finally {
      client.disconnect();
      await cluster.stop();
    }
    expect(pids.filter(readCommandLine)).toEqual([]);
    expect(existsSync(cluster.dir)).toBe(false);
    await cluster.stop();
  });

  it("rejects an invalid configuration with line numbers, and starts nothing", async () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-library-"));
    const invalidStart = startCluster({ dir, topology: "redis:\n  replica: 2\n" });
    await expect(invalidStart).rejects.toThrow(UsageError);
    await expect(invalidStart).rejects.toThrow(/topology:2:3 .*replicas/);
    expect(readdirSync(dir)).toEqual([]);
    rmSync(dir, { recursive: true });
  });
});

describe("the installed package", () => {
  let project: string;
  beforeAll(() => {
    project = mkdtempSync(join(tmpdir(), "vedette-user-"));
    mkdirSync(join(project, "node_modules"));
    // Without a `package.json`, Node.js would use one from a parent directory and might resolve a different
    // `vedette` package.
    writeFileSync(join(project, "package.json"), "{}");
    // Mirrors an npm installation: dependencies outside the bundle are unavailable, and the application
    // provides its own ioredis.
    const installed = join(project, "node_modules", "vedette");
    for (const part of ["dist", "assets", "package.json"]) {
      cpSync(join(root, part), join(installed, part), { recursive: true });
    }
    for (const name of [
      "ioredis",
      "@ioredis",
      "cluster-key-slot",
      "debug",
      "denque",
      "ms",
      "redis-errors",
      "redis-parser",
      "standard-as-callback",
    ]) {
      const from = join(root, "node_modules", name);
      if (existsSync(from)) cpSync(from, join(project, "node_modules", name), { recursive: true });
    }
  });
  afterAll(() => rmSync(project, { recursive: true }));

  function writeScript(text: string): string {
    writeFileSync(join(project, "test.mjs"), text);
    return join(project, "test.mjs");
  }

  it("passes the Vitest example in docs/guides/testing.md", async () => {
    const example = readGuideExamples("docs/guides/testing.md").get("vitest") ?? "";
    writeFileSync(join(project, "failover.test.js"), example);
    const vitest = join(project, "node_modules/vitest");
    symlinkSync(join(root, "node_modules/vitest"), vitest);
    // Do not pass this test run's own Vitest variables to the nested one.
    const env = { PATH: process.env["PATH"], TMPDIR: tmpdir(), NO_COLOR: "1" };
    const args = [join(vitest, "vitest.mjs"), "run", "failover.test.js"];
    const { stdout } = await promisify(execFile)(process.execPath, args, {
      cwd: project,
      env,
      timeout: 180_000,
    });
    expect(stdout).toMatch(/Tests +1 passed/);
  });

  it.each<[string, string, string, string]>([
    [
      "connector",
      "{ replicas: 2 }",
      `await redis.set("before", "yes");
       await cluster.killNode((await cluster.master()).node);
       console.log(await redis.set("after", "yes"));`,
      "OK\n",
    ],
    [
      "confirmedWrites",
      '{ topology: "durability: confirmed" }',
      readGuideExamples().get("confirmed-writes") ?? "",
      "confirmed: [ 'OK', 1 ]\n",
    ],
  ])("runs the %s example in docs/guides/clients.md", async (_, options, code, expected) => {
    const connector = readGuideExamples().get("connector") ?? "";
    const script = `
      import { startCluster } from "vedette";
      const cluster = await startCluster(${options});
      ${connector.replace("[26379, 26380, 26381]", "cluster.sentinels.map(({ port }) => port)")}
      ${code}
      redis.disconnect();
      await cluster.stop();`;
    const { stdout } = await promisify(execFile)(process.execPath, [writeScript(script)], {
      timeout: 60_000,
    });
    expect(stdout).toBe(expected);
  });

  it(
    "type-checks user code against the declarations that `npm pack` generates",
    { timeout: 900_000 },
    async () => {
      const tsc = (...args: string[]) =>
        promisify(execFile)(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), ...args], {
          cwd: project,
        });
      const types = join(project, "node_modules/vedette/dist/types");
      await tsc("-p", join(root, "tsconfig.types.json"), "--outDir", types);
      const typeCheck = (code: string) => {
        const sourceFile = join(project, "user.mts");
        writeFileSync(
          sourceFile,
          `import { startCluster } from "vedette";\nconst it = await startCluster();\n${code}\n`,
        );
        const compilerFlags = ["--module", "nodenext", "--target", "es2023", "--strict", "--skipLibCheck"];
        const nodeTypeFlags = ["--typeRoots", join(root, "node_modules/@types"), "--types", "node"];
        return tsc("--noEmit", ...compilerFlags, ...nodeTypeFlags, sourceFile);
      };
      await typeCheck("(await it.status()).nodes.map(({ port }) => port.toFixed());");
      await expect(typeCheck("it.nonsense();")).rejects.toMatchObject({
        stdout: expect.stringContaining("TS2339"),
      });
    },
  );

  it("cleans up all processes, including the supervisor, when the calling process is killed with SIGKILL", async () => {
    const dir = mkdtempSync(join(project, "clusters-"));
    const script = `
      import { startCluster } from "vedette";
      const cluster = await startCluster({ replicas: 1, sentinels: 1, supervisor: true, dir: ${JSON.stringify(dir)} });
      console.log(JSON.stringify((await cluster.status()).nodes.map(({ port }) => port)));
      setInterval(() => {}, 1000);`;
    const caller = spawn(process.execPath, [writeScript(script)], { stdio: ["ignore", "pipe", "inherit"] });
    let pids: string[];
    try {
      const exited = once(caller, "exit").then(() =>
        expect.fail("the process exited before it printed its ports"),
      );
      const [chunk] = (await Promise.race([once(caller.stdout, "data"), exited])) as [Buffer];
      pids = findPidsByPort(JSON.parse(String(chunk)));
      expect(pids).toHaveLength(2);
    } finally {
      caller.kill("SIGKILL");
    }
    const isCleanedUp = async () => readdirSync(dir).length === 0;
    await waitFor("the cluster's directory to be deleted", isCleanedUp, {
      timeoutMs: 10_000,
      describeState: () => readdirSync(dir),
    });
    expect(pids.filter(readCommandLine)).toEqual([]);
    const supervisors = readdirSync("/proc").filter(
      (pid) => /supervisor\.js/.test(readCommandLine(pid)) && readCommandLine(pid).includes(dir),
    );
    expect(supervisors).toEqual([]);
  });
});
