import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteSync } from "../support/cli.ts";
import { retryUntilResolved, execForOutput } from "../support/kubernetes/kubernetes-cluster.ts";
import { StandaloneServer } from "../support/servers/standalone-server.ts";
import { createClientPods, measureWritesDuring } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";
import { prepareEncryptedArchive, undoBadWrites } from "../support/undo/undo-scenario.ts";
import { waitFor } from "../support/wait-timeout.ts";

/**
 * Tests the commands that an operator runs from a workstation against a cluster in the current kubectl
 * context.
 */

const cluster = useKubernetesCluster(async () => {
  await cluster.vedette("up");
  await createClientPods(cluster);
});
const runOnMaster = (...command: string[]) => cluster.vedette("connect-master", "--", ...command);

it("names the largest key, and keeps its complete name out of the ConfigMap", async () => {
  await runOnMaster("SETRANGE", "export:9f8e7d6c", String(40 * 2 ** 20), "x");
  onTestFinished(async () => void (await runOnMaster("DEL", "export:9f8e7d6c")));
  const readTop = async () => /^export:9f8e7d6c .*Main thread: /ms.test(await cluster.vedette("top"));
  await waitFor("the supervisor's key census", readTop, { timeoutMs: 90_000, intervalMs: 2_000 });
  const state = await cluster.kubectl("get", "configmap", "cache-state", "--output", "json");
  expect(state).toContain("export:*");
  expect(state).not.toContain("9f8e7d6c");
});

it("runs logs and doctor, and rejects commands that are unsupported on Kubernetes", async () => {
  expect(await cluster.vedette("logs", "redis-1")).toContain("MASTER <-> REPLICA sync");
  expect(JSON.parse(runVedetteSync(cluster.dir, "doctor", "--json").out)).toMatchObject({ cluster: "cache" });
  const drill = runVedetteSync(cluster.dir, "drill", "supervisor-loss", "--yes");
  expect(drill.out + drill.err).toContain("would also kill the drill");
  for (const commandLine of [
    "up --force-master redis-1",
    "down --force",
    "restart --all-at-once",
    "console --port 0",
  ])
    expect(runVedetteSync(cluster.dir, ...commandLine.split(" ")), commandLine).toMatchObject({
      code: 2,
      err: expect.stringContaining("is not supported on Kubernetes; nothing was changed"),
    });
});

it("copies output files to the workstation and leaves none in the pod", async () => {
  const toLocalPath = (name: string) => join(cluster.dir, name);
  const bundle = runVedetteSync(cluster.dir, "support-bundle", "--json");
  const bundleName =
    readdirSync(cluster.dir).find((name) => name.startsWith("vedette-support-")) ?? bundle.err;
  expect(bundle.out).toContain(JSON.stringify(toLocalPath(bundleName)));
  expect(await execForOutput("tar", ["-tzf", toLocalPath(bundleName)])).toContain("MANIFEST.json");
  expect(statSync(toLocalPath(bundleName)).mode & 0o077).toBe(0);
  const drill = await cluster.vedette(
    "drill",
    "switchover",
    "--yes",
    "--report",
    toLocalPath("a.html"),
    "--json",
  );
  expect(readFileSync(toLocalPath("a.html"), "utf8")).toContain("</html>");
  expect(JSON.parse(drill)).toMatchObject({ schema: 1 });
  expect(await cluster.kubectl("exec", "cache-supervisor-0", "--", "ls", "uploads")).toBe("");
});

it("reads a password file and a dump from the workstation", async () => {
  const password = "one-that-was-chosen-on-a-laptop";
  writeFileSync(join(cluster.dir, "password"), `${password}\n`, { mode: 0o600 });
  const rotated = runVedetteSync(
    cluster.dir,
    "rotate",
    "password",
    "--user",
    "app",
    "--from-file",
    "password",
    "--yes",
  );
  expect(rotated.code, rotated.err).toBe(0);
  expect(atob(await cluster.getField("secret/cache-users", ".data.app"))).toBe(password);
  await cluster.vedette("rotate", "--commit", "--yes");
  await cluster.refreshMountedSecrets(); // for the clients of later tests
  const server = await StandaloneServer.start();
  onTestFinished(() => server.stop());
  await server.call("SET", "from", "a laptop");
  await execForOutput("redis-cli", ["-p", String(server.port), "--rdb", join(cluster.dir, "dump.rdb")]);
  const inspection = runVedetteSync(cluster.dir, "restore", "dump.rdb", "--inspect", "--", "GET", "from");
  expect(inspection, inspection.err).toMatchObject({ code: 0, out: expect.stringContaining("a laptop") });
  expect(
    await cluster.kubectl(
      "exec",
      "cache-supervisor-0",
      "--",
      "find",
      "uploads",
      "/tmp/uploads",
      "-mindepth",
      "1",
    ),
  ).toBe("");
});

it("rebuilds a replica with reinit", async () => {
  await runOnMaster("SET", "copied", "again");
  const replica = (await cluster.getMaster()) === "redis-1" ? "redis-0" : "redis-1";
  await cluster.vedette("reinit", replica, "--yes");
  await cluster.waitUntilHealthy();
  expect(await cluster.vedette("connect", replica, "--", "GET", "copied")).toBe("again");
});

it("restores a key from the safety copy of a crashed replica, and deletes the copy", async () => {
  const replica = (await cluster.getMaster()) === "redis-1" ? "redis-0" : "redis-1";
  const listCopyIds = async () => {
    const output = JSON.parse(await cluster.vedette("backup", "list", "--json")) as {
      safetyCopies: { id: string; node: string }[];
    };
    return output.safetyCopies.flatMap(({ id, node }) => (node === replica ? id : []));
  };
  const earlier = await listCopyIds();
  await cluster.vedette("connect", replica, "--", "CONFIG", "SET", "replica-read-only", "no");
  await cluster.vedette("connect", replica, "--", "SET", "stray", "value");
  await cluster.vedette("stop", replica, "--force", "--yes");
  await cluster.vedette("start", replica);
  await cluster.waitUntilHealthy();
  const findCopy = async () => (await listCopyIds()).find((id) => !earlier.includes(id));
  const id = await waitFor("a new safety copy", findCopy, {
    timeoutMs: 60_000,
    intervalMs: 1_000,
    describeState: listCopyIds,
  });
  await cluster.vedette("restore", id, "--keys", "stray", "--yes");
  expect(await runOnMaster("GET", "stray")).toBe("value");
  await cluster.vedette("backup", "delete", id, "--yes");
  expect(await listCopyIds()).toEqual(earlier);
});

it("restarts a frozen supervisor", async () => {
  const getRestartCount = () =>
    cluster.getField("pod/cache-supervisor-0", ".status.containerStatuses[0].restartCount");
  const before = await getRestartCount();
  expect(before).toBe("0"); // not restarted while it was responsive
  const freeze = 'kill -STOP $(grep -l "dist/[s]upervisor.js" /proc/[0-9]*/cmdline | cut -d/ -f3)';
  await cluster.kubectl("exec", "cache-supervisor-0", "--", "sh", "-c", freeze);
  await retryUntilResolved(async () => expect(await getRestartCount()).toBe("1"));
  await cluster.waitUntilHealthy();
});

it("refuses to restart while a node is stopped, and restarts the master without losing writes", async () => {
  const master = await cluster.getMaster();
  expect(await cluster.vedette("restart", "--dry-run")).toContain(`before restarting the master ${master}`);
  const replica = master === "redis-1" ? "redis-0" : "redis-1";
  await cluster.vedette("stop", replica);
  const refused = runVedetteSync(cluster.dir, "restart", "--yes");
  expect(refused).toMatchObject({ code: 1, err: expect.stringMatching(`${replica}.*nothing was changed`) });
  await cluster.vedette("start", replica);
  await cluster.waitUntilHealthy();
  let stdout = "";
  const { lost, longestGapMs } = await measureWritesDuring(cluster, async () => {
    stdout = await cluster.vedette("restart", master, "--json");
  });
  expect(JSON.parse(stdout)).toMatchObject({
    restarted: [master],
    master: await cluster.getMaster(),
    healthy: true,
  });
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  expect(await cluster.getMaster()).not.toBe(master);
});

it("restores a backup", async () => {
  await runOnMaster("SET", "kept", "before");
  await cluster.vedette("backup");
  await runOnMaster("DEL", "kept");
  await cluster.vedette("restore", "latest", "--keys", "kep*", "--yes");
  expect(await runOnMaster("GET", "kept")).toBe("before");
  await runOnMaster("SET", "kept", "after");
  await cluster.vedette("restore", "latest", "--yes");
  const { safetyCopies } = JSON.parse(await cluster.vedette("restore", "--commit", "--yes", "--json"));
  expect(await runOnMaster("GET", "kept")).toBe("before");
  await cluster.vedette("restore", safetyCopies[0].id, "--keys", "kept", "--overwrite", "--yes");
  expect(await runOnMaster("GET", "kept")).toBe("after");
});

it("removes the master's node and applies a changed setting without losing writes", async () => {
  await cluster.ensureMaster("redis-2");
  cluster.configure("redis: { replicas: 1, config: { maxmemory: 300mb } }\n");
  const reportsBefore = cluster.lostWriteCounts.length;
  const { lost, longestGapMs } = await measureWritesDuring(cluster, () =>
    cluster.vedette("up", "--accept", "durability"),
  );
  expect(lost).toBe(0);
  expect(cluster.lostWriteCounts.slice(reportsBefore)).toEqual([]);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  // The Sentinels have forgotten the node.
  expect(await cluster.vedette("status")).not.toContain("redis-2");
  expect(await runOnMaster("CONFIG", "GET", "maxmemory")).toContain(String(300 * 1024 ** 2));
});

it("undoes writes from the workstation, and takes the undo back in a new supervisor pod", async () => {
  appendFileSync(cluster.file, await prepareEncryptedArchive(cluster.dir));
  await cluster.vedette("up", "--yes");
  const id = await undoBadWrites(cluster.dir);
  expect(
    await cluster.kubectl("exec", "cache-supervisor-0", "--", "find", "/tmp", ".", "-name", "*identity*"),
  ).toBe("");
  await cluster.kubectl("delete", "pod", "cache-supervisor-0");
  await cluster.waitUntilHealthy();
  expect(await cluster.vedette("backup", "list")).toContain(id);
  await cluster.vedette("restore", id, "--keys", "*", "--overwrite", "--yes");
  expect(await runOnMaster("GET", "price:1")).toBe("bad");
  await cluster.vedette("backup", "delete", id, "--yes");
  expect(await cluster.vedette("backup", "list")).not.toContain(`\n${id} `);
});
