import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { tryOrNull } from "../../../src/base/errors.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { resolvePackageFile } from "../../../src/runtimes/control-plane/package-files.ts";
import { isNonRoot } from "../../support/faults/foreign-listener.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const CGROUP_ROOT = "/sys/fs/cgroup";
const IS_V1 = existsSync(join(CGROUP_ROOT, "memory/memory.limit_in_bytes"));
const LIMIT_MIB = 300;

/** Runs a command in a new cgroup with a memory limit. */
function runWithLimit({ dir }: LiveCluster, limitMib: number, ...args: string[]) {
  if (!IS_V1) writeFileSync(join(CGROUP_ROOT, "cgroup.subtree_control"), "+memory");
  const cgroup = mkdtempSync(join(CGROUP_ROOT, IS_V1 ? "memory" : "", "vedette-scratch-"));
  const remove = async () => tryOrNull(() => (rmdirSync(cgroup), true));
  onTestFinished(async () => void (await waitFor("the cgroup to be empty", remove, { timeoutMs: 10_000 })));
  writeFileSync(join(cgroup, IS_V1 ? "memory.limit_in_bytes" : "memory.max"), `${limitMib}M`);
  const command = [process.execPath, resolvePackageFile("dist/vedette.js"), ...args];
  const script = ["-c", 'echo $$ >"$0" && exec "$@"', join(cgroup, "cgroup.procs"), ...command];
  const { status, stdout, stderr } = spawnSync("sh", script, { cwd: dir, encoding: "utf8" });
  const events = readFileSync(join(cgroup, IS_V1 ? "memory.oom_control" : "memory.events"), "utf8");
  expect(events).toMatch(/^oom_kill 0$/m);
  return { status, stdout, stderr };
}

describe.skipIf(isNonRoot)("a temporary server in a cgroup that is too small for the data", () => {
  const shared = useSharedCluster(async () => {
    const cluster = await LiveCluster.createAndStart(
      'redis: { port: BASE, replicas: 0, config: { maxmemory: 1gb, appendonly: no, save: "" } }\n',
    );
    const script = "for i = 1, 10000 do redis.call('SET', ARGV[1] .. ':' .. i, string.rep('x', 200)) end";
    for (let batch = 0; batch < 120; batch++)
      await cluster.call("redis-master", "EVAL", script, "0", `${batch}`);
    return cluster;
  });

  it("does not start for a backup, which is stored, and starts with the suggested limit", () => {
    const backup = runWithLimit(shared(), LIMIT_MIB, "backup");
    expect(backup).toMatchObject({ status: 0, stdout: expect.stringContaining("not verified") });
    const id = /dump-[\d-]+/.exec(backup.stdout)?.[0] ?? "";
    const limit = /not verified: .*not enough memory.*cgroup \S+ to (\d+) MiB/.exec(backup.stderr)?.[1];
    expect(limit, backup.stderr).toBeDefined();
    expect(runWithLimit(shared(), Number(limit), "backup", "verify", id)).toMatchObject({ status: 0 });
    // The earlier verification must not make the restore test pass.
    const test = runWithLimit(shared(), LIMIT_MIB, "test-restore", "--json");
    expect(JSON.parse(test.stdout)).toMatchObject({
      result: "unknown",
      problem: expect.stringContaining("memory"),
    });
  });

  it("is stopped before the OOM killer acts, if a small file needs much more memory", async () => {
    await withNodeConnection(shared().ctx, "redis-master", (redis) => redis.call("SAVE"), 120_000);
    const file = join(shared().topology.redis.nodes[0].dataDir, "dump.rdb");
    expect(runWithLimit(shared(), LIMIT_MIB, "restore", file, "--dry-run")).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/the temporary server was stopped[^]*raise the memory limit/),
    });
  });
});
