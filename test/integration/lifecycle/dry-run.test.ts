import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { COMMANDS } from "../../../src/cli/commands.ts";
import { listAllNodes } from "../../../src/config/topology.ts";
import { runVedetteInProcess, type CliResult } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML, reserveTestPorts } from "../../support/live-cluster.ts";

interface DryRunCase {
  args: string;
  /** The error with which the running cluster refuses the plan. */
  refusal?: RegExp;
  /** True if the plan reports another operation as a failed precondition, as the real command would. */
  needsIdleCluster?: true;
}

/** The command lines of each command with `--dry-run`. */
const CASES: Record<string, DryRunCase[]> = {
  up: [{ args: "" }],
  down: [{ args: "" }],
  restart: [{ args: "", needsIdleCluster: true }, { args: "--all-at-once" }, { args: "redis-slave-1" }],
  upgrade: [{ args: "" }, { args: "--target ./bin" }],
  start: [{ args: "redis-slave-1" }],
  stop: [{ args: "redis-master" }],
  pause: [{ args: "--for 1h", needsIdleCluster: true }],
  resume: [{ args: "" }],
  reinit: [{ args: "redis-slave-1", needsIdleCluster: true }],
  "sentinel reset": [{ args: "--all" }],
  switchover: [
    { args: "", needsIdleCluster: true },
    { args: "--at 1h", needsIdleCluster: true, refusal: /supervisor.* is not running/ },
    { args: "--cancel" },
  ],
  promote: [{ args: "", refusal: /is not a standby/ }],
  adopt: [{ args: "127.0.0.1:CLOSED_PORT", refusal: /127\.0\.0\.1/ }],
  clean: [{ args: "" }],
  "service uninstall": [{ args: "" }],
  restore: [
    { args: "latest --store STORE" },
    { args: "latest --store STORE --keys *", needsIdleCluster: true },
    { args: "--rollback", refusal: /restore/ },
  ],
  "certs renew": [{ args: "" }],
  "rotate password": [{ args: "" }],
  acknowledge: [{ args: "--all --reason checked" }],
  render: [{ args: "" }],
};

const commandLines = Object.entries(CASES).flatMap(([command, cases]) =>
  cases.map(({ args, ...expected }) => ({ line: `${command} ${args}`.trim(), ...expected })),
);

const SECURED_YAML = `security: on\n${ONE_SENTINEL_YAML}`;

/** The files that a running server or its start script changes by itself. */
const VOLATILE_FILES = /\/log\/redis-|\/(?:redis|sentinel)\/redis-[^/]+\/(?!redis\.conf$)/;

/** Returns every path under a directory, with a digest of each file's content. */
function readFileTree(dir: string): Record<string, string> {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true })
    .map((entry) => ({ path: join(entry.parentPath, entry.name), isFile: entry.isFile() }))
    .filter(({ path }) => !VOLATILE_FILES.test(path));
  const hashFile = (path: string) => createHash("sha256").update(readFileSync(path)).digest("hex");
  return Object.fromEntries(
    entries.map(({ path, isFile }) => [relative(dir, path), isFile ? hashFile(path) : ""]),
  );
}

let running: LiveCluster;
let closedPort: number;

function runLine({ dir }: LiveCluster, line: string, ...flags: string[]): Promise<CliResult> {
  const words = line.replace("CLOSED_PORT", String(closedPort)).split(" ");
  return runVedetteInProcess(
    dir,
    ...words.map((word) => word.replace("STORE", join(running.dir, "backups"))),
    ...flags,
  );
}

/** Gives the cluster another directory of binaries, which `upgrade --target` would save in its configuration file. */
async function linkBinaries({ dir, runtime }: LiveCluster): Promise<void> {
  mkdirSync(join(dir, "bin"), { mode: 0o755 });
  for (const name of ["redis-server", "redis-cli"] as const)
    symlinkSync((await runtime.binaries.resolve(name)).path, join(dir, "bin", name));
}

async function createUnstartedCluster(): Promise<LiveCluster> {
  const cluster = await LiveCluster.create(SECURED_YAML);
  rmSync(join(cluster.dir, ".vedette"), { recursive: true });
  return cluster;
}

beforeAll(async () => {
  closedPort = await reserveTestPorts(1);
  running = await LiveCluster.createAndStart(SECURED_YAML);
  await linkBinaries(running);
  await running.call("redis-master", "SET", "greeting", "hello");
  expect(await runLine(running, "backup")).toMatchObject({ code: 0 });
});
afterAll(() => running.destroy());

it("covers every command that accepts --dry-run", () => {
  const names = COMMANDS.filter(({ options }) => options?.some(([flag]) => flag === "--dry-run")).map(
    ({ usage }) => usage.replace(/ [<[].*/, ""),
  );
  expect(Object.keys(CASES).toSorted()).toEqual(names.toSorted());
});

describe("on a cluster that was never started", () => {
  let cluster: LiveCluster;
  beforeAll(async () => {
    cluster = await createUnstartedCluster();
    await linkBinaries(cluster);
    return () => cluster.destroy();
  });

  it.each(commandLines)("creates and changes no file: $line", async ({ line }) => {
    const before = readFileTree(cluster.dir);
    const { err } = await runLine(cluster, line, "--dry-run", "--yes");
    expect(err).not.toMatch(/this is a bug|must change nothing|unknown (?:option|command)/);
    expect(readFileTree(cluster.dir)).toEqual(before);
  });
});

describe("on a running secured cluster", () => {
  /** Returns what identifies each server's process, role, settings, users and data. */
  function readServerState() {
    const stableFields = /^(?:run_id|role|master_replid|rdb_saves|db\d+|master\d+):.*/gm;
    return Promise.all(
      listAllNodes(running.topology).map(async ({ id, kind }) => ({
        info: String(await running.call(id, "INFO")).match(stableFields),
        users: await running.call(id, "ACL", "LIST"),
        settings: await (kind === "sentinel"
          ? running.call(id, "SENTINEL", "CONFIG", "GET", "*")
          : running.call(id, "CONFIG", "GET", "*")),
      })),
    );
  }

  async function expectNoChange(line: string, refusal: RegExp | undefined): Promise<void> {
    const before = { files: readFileTree(running.dir), servers: await readServerState() };
    const { code, err } = await runLine(running, line, "--dry-run", "--yes");
    expect(err).not.toMatch(/this is a bug|must change nothing/);
    expect({ isRefused: code !== 0, err }).toEqual({
      isRefused: refusal !== undefined,
      err: expect.stringMatching(refusal ?? /^/),
    });
    expect({ files: readFileTree(running.dir), servers: await readServerState() }).toEqual(before);
  }

  it.each(commandLines)(
    "changes no file and no server while another process holds the locks: $line",
    async ({ line, refusal, needsIdleCluster }) => {
      const { store } = running.runtime;
      for (const lock of [await store.acquireLease("a test", "change"), await store.acquireLock("backup")])
        onTestFinished(() => lock.release());
      await expectNoChange(line, needsIdleCluster ? /a test is in progress/ : refusal);
    },
  );

  it.each(commandLines.filter(({ needsIdleCluster }) => needsIdleCluster))(
    "changes no file and no server while the cluster is idle: $line",
    ({ line, refusal }) => expectNoChange(line, refusal),
  );
});

it.each([
  ["restore DUMP", /--yes/],
  ["up --force-master redis-master", /--yes/],
  ["certs renew", /not responding/],
])("generates no secret if `%s` is not confirmed or is refused", async (line, reason) => {
  const cluster = await createUnstartedCluster();
  onTestFinished(() => cluster.destroy());
  const backups = readdirSync(join(running.dir, "backups"));
  const dump = join(
    "STORE",
    backups.find((name) => name.endsWith(".rdb.gz"))!,
  );
  expect((await runLine(cluster, line.replace("DUMP", dump))).err).toMatch(reason);
  expect(Object.keys(readFileTree(cluster.dir)).filter((path) => /\/(?:secrets|tls)\b/.test(path))).toEqual(
    [],
  );
});
