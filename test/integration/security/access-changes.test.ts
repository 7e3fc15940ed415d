import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { listAllNodes } from "../../../src/config/topology.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { FAILOVER_PAUSE_RECORD } from "../../../src/state/state-records.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";
import { runVedetteAsync, spawnVedette } from "../../support/cli.ts";
import { LiveCluster, NO_AUTH_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const RESTART = ["restart", "--all-at-once", "--yes"];

type Edit = (yaml: string) => string;

const setSecurity =
  (value: string): Edit =>
  (yaml) =>
    yaml.replace(/^security: .*$/m, `security: ${value}`);

async function createPortEdit(): Promise<Edit> {
  const base = await reserveTestPorts(10);
  return (yaml) => yaml.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`);
}

function editConfig({ dir }: LiveCluster, edit: Edit): void {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, edit(readFileSync(file, "utf8")));
}

async function run({ dir }: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(dir, ...args);
  expect(code, `${args.join(" ")}: ${out}${err}`).toBe(0);
  return out;
}

/** Starts a cluster without authentication, and moves the master role away from the initial master. */
async function startCluster(yaml = ""): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(NO_AUTH_YAML + yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await run(cluster, "switchover", "--to", "redis-slave-1", "--yes");
  return cluster;
}

/** Checks that `up` names the changed setting and the restart, and changes no process and no file of the nodes. */
async function expectUpRefused(cluster: LiveCluster, setting: RegExp): Promise<void> {
  const { runtime, topology, dir } = cluster;
  const readState = async () => ({
    pids: [...(await runtime.nodes.inspect()), await runtime.supervisor.getStatus()].map(({ pid }) => pid),
    marker: readFileSync(runtime.paths.marker, "utf8"),
    templates: listAllNodes(topology).map((node) =>
      readFileSync(`${runtime.paths.conf(node)}.rendered`, "utf8"),
    ),
    secrets: ["secrets", "tls"].filter((name) => existsSync(join(topology.stateDir, name))),
  });
  const before = await readState();
  for (const args of [["up"], ["up", "--dry-run"]]) {
    const { code, err } = await runVedetteAsync(dir, ...args);
    expect(err).toMatch(setting);
    expect(err).toMatch(/nothing was changed[^]*vedette restart --all-at-once/);
    expect(code).toBe(2);
  }
  expect(await readState()).toEqual(before);
}

/**
 * Applies an edit while clients write, checks that the master and every acknowledged write are kept, and returns the
 * reopened cluster.
 * @param beforeRestart runs between the refused `up` and the restart
 */
async function applyEdit(
  cluster: LiveCluster,
  edit: Edit,
  setting: RegExp,
  beforeRestart: () => Promise<unknown> = async () => {},
): Promise<LiveCluster> {
  const master = await cluster.getMaster();
  const writers = ["a:", "b:", "c:"].map((prefix) => new TrackingWriter(cluster, prefix).start());
  const stopWriters = async () => void (await Promise.all(writers.map((writer) => writer.stop())));
  onTestFinished(stopWriters);
  editConfig(cluster, edit);
  await expectUpRefused(cluster, setting);
  for (const writer of writers) await writer.waitForWrite();
  await beforeRestart();
  await run(cluster, ...RESTART);
  await stopWriters();
  const changed = LiveCluster.open(cluster.dir);
  onTestFinished(() => changed.disconnect());
  expect((await changed.waitForConvergence()).master?.node).toBe(master);
  for (const writer of writers) expect(await writer.findLostWrites(true, changed)).toEqual([]);
  return changed;
}

/** Checks that `status`, `info` and `backup` reach the nodes with the settings that they run with. */
async function expectManageable(cluster: LiveCluster): Promise<void> {
  expect(await run(cluster, "status")).toMatch(/CONFIG_NOT_APPLIED[^]*--all-at-once/);
  const [{ id, port }] = cluster.topology.redis.nodes;
  expect(await run(cluster, "info", id)).toContain(`tcp_port:${port}`);
  expect((await runVedetteAsync(cluster.dir, "connect-info")).err).toContain("not in effect yet");
  await run(cluster, "backup");
}

async function expectAnonymousReply({ topology }: LiveCluster, reply: RegExp): Promise<void> {
  for (const node of listAllNodes(topology))
    expect(await tryNodeCommand(node, NO_CREDENTIALS)).toMatch(reply);
}

/** Kills `restart --all-at-once` as soon as it has printed `line`. */
async function killRestartAfter({ dir }: LiveCluster, line: string): Promise<void> {
  const child = spawnVedette(dir, ...RESTART);
  let output = "";
  child.stderr?.on("data", (chunk: Buffer) => {
    if ((output += chunk.toString()).includes(line)) child.kill("SIGKILL");
  });
  expect(await once(child, "exit"), output).toEqual([null, "SIGKILL"]);
}

it("refuses new ports and authentication in up, and applies them with restart --all-at-once", async () => {
  const before = await startCluster();
  editConfig(before, await createPortEdit());
  expect(await run(before, "connect-master", "--", "ROLE")).toMatch(/^master\n/);
  const after = await applyEdit(
    before,
    setSecurity("{ auth: acl }"),
    /redis-master port \d+ → \d+, redis-sentinel-1 port \d+ → \d+[^]*security\.auth acl/,
    () => expectManageable(before),
  );
  await expectAnonymousReply(after, /NOAUTH/);
  await expectAnonymousReply(before, /ECONNREFUSED|connection refused/);
});

it("ends a pause without a supervisor, and connects, while an edit is not applied", async () => {
  const cluster = await LiveCluster.createAndStart(NO_AUTH_YAML);
  onTestFinished(() => cluster.destroy());
  const original = readFileSync(join(cluster.dir, "vedette.yaml"), "utf8");
  const movePorts = await createPortEdit();
  const edit = (security: string) => editConfig(cluster, () => setSecurity(security)(movePorts(original)));
  const readDownAfter = async () =>
    (await cluster.waitForConvergence()).sentinels.map(({ downAfterMs }) => downAfterMs);
  const normal = await readDownAfter();

  await run(cluster, "pause", "--for", "1h");
  edit("{ auth: acl }");
  expect(await run(cluster, "connect", "redis-slave-1", "--", "ROLE")).toMatch(/^slave\n/);
  expect(await run(cluster, "resume")).toContain("down-after is back to");

  editConfig(cluster, () => original);
  await run(cluster, "pause", "--for", "4s");
  edit("on");
  const { code, err } = await runVedetteAsync(cluster.dir, "connect-master", "--", "PING");
  expect([code, err]).toEqual([2, expect.stringMatching(/tls on[^]*--all-at-once.*undo the edit/)]);
  await waitFor(
    "the end of the pause",
    async () => (await cluster.runtime.store.read(FAILOVER_PAUSE_RECORD)) === null,
    { timeoutMs: 30_000 },
  );
  expect(await readDownAfter()).toEqual(normal);
});

it("switches authentication from off to password, to acl, and off again", async () => {
  let cluster = await startCluster();
  for (const auth of ["password", "acl", "off"]) {
    const before = cluster;
    const setting = new RegExp(`now specifies security\\.auth ${auth}`);
    cluster = await applyEdit(before, setSecurity(`{ auth: ${auth} }`), setting, () =>
      expectManageable(before),
    );
    await expectAnonymousReply(cluster, auth === "off" ? /^PONG$/ : /NOAUTH/);
  }
});

it("refuses a password that was edited during a rotation, and keeps the supervisor", async () => {
  const cluster = await LiveCluster.createAndStart("security: { auth: password }\n", { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await run(cluster, "rotate", "password", "--yes");
  const { pid } = await cluster.runtime.supervisor.getStatus();
  writeFileSync(join(cluster.topology.stateDir, "secrets", "password"), "edited-0123456789abcdef\n");
  const { err } = await runVedetteAsync(cluster.dir, "up");
  expect(err).toMatch(/reject the configured password; nothing was changed/);
  expect((await cluster.runtime.supervisor.getStatus()).pid).toBe(pid);
});

it("switches TLS on and off on the same ports", async () => {
  let cluster = await startCluster();
  for (const tls of ["on", "off"]) {
    const before = cluster;
    const setting = new RegExp(`now specifies .* tls ${tls}`);
    const edit = setSecurity(`{ auth: off, tls: ${tls} }`);
    cluster = await applyEdit(before, edit, setting, () => expectManageable(before));
    await expectAnonymousReply(cluster, tls === "off" ? /^PONG$/ : /^refused/);
  }
});

it("keeps every acknowledged write when persistence is off", async () => {
  const cluster = await startCluster(
    `redis: { port: BASE, replicas: 2, config: { appendonly: "no", save: "" } }\n`,
  );
  await applyEdit(cluster, await createPortEdit(), /redis-master port/);
});

it("completes a restart that was killed while it stopped or started the nodes", async () => {
  let cluster = await startCluster();
  for (const [security, line] of [
    ["on", "redis-sentinel-1 stopped"],
    ["{ auth: off }", "redis-slave-1 stopped"],
    ["{ auth: acl }", "redis-sentinel-2 started"],
  ] as const) {
    const [before, changePorts] = [cluster, await createPortEdit()];
    const edit: Edit = (yaml) => changePorts(setSecurity(security)(yaml));
    cluster = await applyEdit(before, edit, /redis-master port/, () => killRestartAfter(before, line));
  }
});

it("replaces a crashed master and stops the cluster while an edit is not applied", async () => {
  const cluster = await startCluster();
  await cluster.waitForConvergence();
  await cluster.writeReplicated("kept", "1");
  editConfig(cluster, await createPortEdit());
  editConfig(cluster, setSecurity("on"));
  await cluster.kill("redis-slave-1");
  await cluster.waitForNewMaster("redis-slave-1");
  const { master } = await cluster.waitForConvergence();
  await run(cluster, "down");
  await run(cluster, "up");
  const changed = LiveCluster.open(cluster.dir);
  onTestFinished(() => changed.disconnect());
  expect(await changed.getMaster()).toBe(master?.node);
  expect(await changed.call(await changed.getMaster(), "GET", "kept")).toBe("1");
});
