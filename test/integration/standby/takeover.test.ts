import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { formatOriginName } from "../../../src/data/catalog/backup-ownership.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import {
  callMaster,
  editConfig,
  runAt,
  SourceSite,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const getFullName = async ({ topology, runtime }: LiveCluster) =>
  formatOriginName({ cluster: topology.name, origin: await runtime.stateDirectory.getOrigin() });

const listCodes = async (cluster: LiveCluster) =>
  evaluateFindings(cluster.topology, await cluster.observe())
    .filter(({ severity }) => severity !== "info")
    .map(({ code }) => code);

const waitForFinding = (cluster: LiveCluster, code: string) =>
  waitFor(code, async () => (await listCodes(cluster)).some((each) => each === code), { timeoutMs: 60_000 });

const tryWrite = (cluster: LiveCluster) =>
  callMaster(cluster, "SET", "probe", "1").catch((error: Error) => error.message);

async function waitForFence(cluster: LiveCluster): Promise<void> {
  await waitForFinding(cluster, "CLUSTER_REPLACED");
  await cluster.waitFor("the fence on every node", ({ nodes }) =>
    nodes.every(({ fenced, isFencedReplica }) => fenced || isFencedReplica === true),
  );
  expect(await tryWrite(cluster)).toContain("NOREPLICAS");
}

async function expectRefusal(cluster: LiveCluster, text: string, ...args: string[]): Promise<void> {
  const { code, err } = await runVedetteAsync(cluster.dir, ...args);
  expect([code, err]).toEqual([1, expect.stringContaining(text)]);
}

/** Stops a site as a power cut does. */
async function loseSite(site: LiveCluster): Promise<void> {
  await site.runtime.supervisor.kill();
  await site.killAll();
  await waitFor("the archiver to exit", async () => !(await site.runtime.store.isLocked("archive")), {
    timeoutMs: 30_000,
  });
}

/** Starts the nodes as systemd does, without `vedette up` and without the supervisor. */
async function bootNodes(site: LiveCluster): Promise<void> {
  await site.start(...site.listSentinelIds(), ...site.listDataNodeIds());
  await site.waitFor("a master with its replicas", ({ nodes, master }) =>
    nodes.every(({ node, role, link, priority }) =>
      node === master?.node ? role === "master" : link === "up" && priority !== 0,
    ),
  );
}

async function startPair(): Promise<[SourceSite, LiveCluster, LiveCluster]> {
  const site = await SourceSite.start();
  await callMaster(site.cluster, "SET", "shared", "1");
  const standby = await site.startStandby();
  await waitForSameData(site.cluster, standby);
  return [site, site.cluster, standby];
}

it("fences a site that returns after a power cut, keeps it fenced, and names its later writes when it becomes a standby", async () => {
  const [, old, next] = await startPair();
  await loseSite(old);
  expect(await runAt(next, "promote", "--force", "--yes")).not.toContain("not fenced");
  const successor = await getFullName(next);

  await bootNodes(old);
  await old.waitForConvergence();
  for (const key of ["late:1", "late:2", "late:3"]) await callMaster(old, "SET", key, "1");
  await old.runtime.supervisor.start();
  await waitForFence(old);
  expect(await listCodes(old)).toEqual(["CLUSTER_REPLACED"]);
  expect((await runVedetteAsync(old.dir, "status")).out).toContain("another cluster has replaced this one");
  await expectRefusal(old, successor, "up");
  await expectRefusal(old, successor, "backup", "archive");

  // Neither a restart nor a failover lifts the fence, even without a supervisor.
  await loseSite(old);
  await bootNodes(old);
  await old.waitFor("the fence on the replicas", ({ nodes }) =>
    nodes.every(({ fenced, isFencedReplica }) => fenced || isFencedReplica === true),
  );
  const master = await old.getMaster();
  await waitFor(
    "the start script to finish",
    async () => readFileSync(old.runtime.paths.log(master), "utf8").split("confirmed as master").length > 3,
    { timeoutMs: 30_000 },
  );
  expect(await tryWrite(old)).toContain("NOREPLICAS");

  editConfig(old, (yaml) => `${yaml}\nstandby: { of: ${successor} }\n`);
  await runAt(old, "down");
  expect(await runAt(old, "up", "--dry-run", "--replace-data")).toMatch(/took up to 3 writes after .* lacks/);
  await runAt(old, "up", "--replace-data", "--yes");
  // The node's script notices within a few seconds that its files were replaced.
  const copy = await waitFor(
    "the old master's safety copy",
    async (): Promise<string | undefined> =>
      JSON.parse(await runAt(old, "backup", "list", "--json")).safetyCopies.find(
        ({ node }: { node: string }) => node === master,
      )?.id,
    { timeoutMs: 30_000 },
  );
  expect(await runAt(old, "restore", copy, "--inspect", "--", "GET", "late:3")).toContain("1");

  await runAt(next, "down");
  await runAt(old, "promote", "--yes");
  expect(await tryWrite(old)).toBe("OK");
  await old.forceFailover();
  await old.waitForConvergence();
  expect(await tryWrite(old)).toBe("OK");
  await runAt(old, "backup", "archive");
  expect(await listCodes(old)).toEqual([]);
  const { code, err } = await runVedetteAsync(next.dir, "up", "--yes");
  expect([code, err]).toEqual([
    2,
    expect.stringContaining(`${await getFullName(old)} has all of its writes`),
  ]);
});

it("refuses to start a stopped site after a promotion, until the operator overrides that", async () => {
  const [, old, next] = await startPair();
  await runAt(old, "down");
  await runAt(next, "promote", "--yes");
  await callMaster(next, "SET", "only-here", "1");
  await systemClock.sleep(2_000); // allow-sleep: the AOF's timestamps have a resolution of one second
  await runAt(next, "backup", "archive");
  const successor = await getFullName(next);
  for (const args of [
    ["up"],
    ["up", "--force-master", "redis-master", "--yes"],
    ["start", "redis-master"],
    ["restart", "--all-at-once", "--yes"],
    ["restore", "--to-time", "latest", "--yes"],
    ["promote", "--yes"],
  ])
    await expectRefusal(old, successor, ...args);
  expect((await old.runtime.nodes.inspect()).filter(({ state }) => state !== "stopped")).toEqual([]);

  await runAt(next, "down");
  await runAt(old, "promote", "--force", "--yes");
  await runAt(old, "up");
  expect(await tryWrite(old)).toBe("OK");
  expect(await callMaster(old, "GET", "only-here")).toBeNull();
  // Its file still names the old site as its source, so `up` offers a conversion.
  const { code, err } = await runVedetteAsync(next.dir, "up");
  const loss = `It is unknown which of its writes ${await getFullName(old)} lacks`;
  expect([code, err]).toEqual([2, expect.stringContaining(loss)]);
  editConfig(next, (yaml) => yaml.replace(/^standby: .*$/m, ""));
  await expectRefusal(next, await getFullName(old), "up");
});

it("fences a site that kept running while its archive was silent, and lifts the fence on request", async () => {
  const [site, old, next] = await startPair();
  await old.runtime.supervisor.kill();
  const isPromoted = async () => (await runVedetteAsync(next.dir, "promote", "--yes")).code === 0;
  await waitFor("the promotion", isPromoted, { timeoutMs: 120_000, intervalMs: 1_000 });
  const chains = await site.listChains();
  expect(await tryWrite(old)).toBe("OK");

  await expectRefusal(old, await getFullName(next), "backup", "archive");
  await old.runtime.supervisor.start();
  await waitForFence(old);
  expect(await site.listChains()).toEqual(chains);

  await runAt(old, "promote", "--force", "--yes");
  expect(await tryWrite(old)).toBe("OK");
  await waitForFinding(next, "SECOND_WRITABLE_CLUSTER");
  await old.forceFailover();
  await old.waitForConvergence();
  expect(await tryWrite(old)).toBe("OK");
});

it("keeps production serving during a forced test, and whatever a record in the store says", async () => {
  const [site, production, test] = await startPair();
  const redis = await production.getMaster();
  await runAt(test, "promote", "--force", "--yes");
  await callMaster(test, "SET", "shared", "test");
  await runAt(test, "backup", "archive");
  await waitForFinding(production, "SECOND_WRITABLE_CLUSTER");
  expect(await runAt(production, "restore", "--to-time", "latest", "--inspect", "--", "GET", "shared")).toBe(
    "1\n",
  );

  const name = readdirSync(site.store).find((file) => file.startsWith("takeover-"))!;
  const record = JSON.parse(readFileSync(join(site.store, name), "utf8"));
  const checkedAt = (await production.observe()).takeoverCheck!.at;
  await waitFor(
    "two checks of a record that names the archive's current end",
    async () => {
      const { restorableUntil } = (await production.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD))!;
      writeFileSync(join(site.store, name), JSON.stringify({ ...record, sourceEnd: restorableUntil }));
      expect(await production.call(redis, "SET", "probe", "1")).toBe("OK");
      return (await production.observe()).takeoverCheck!.at > checkedAt + 15_000;
    },
    { timeoutMs: 90_000 },
  );

  await runAt(production, "down");
  const { until } = (await site.listChains()).at(-1)!;
  const unusable = ["{", { schema: 2 }, { source: "other-1a2b3c4d" }].map((change) =>
    typeof change === "string" ? change : JSON.stringify({ ...record, sourceEnd: until, ...change }),
  );
  for (const text of [JSON.stringify({ ...record, sourceEnd: until + 3_600_000 }), ...unusable]) {
    writeFileSync(join(site.store, name), text);
    await runAt(production, "up", "--dry-run");
  }
  await runAt(production, "up");
  await waitForFinding(production, "TAKEOVER_RECORD_UNUSABLE");
  expect(await tryWrite(production)).toBe("OK");
});

it("says that the old site is not fenced if the record cannot be written, and writes it later", async () => {
  const [site, old, next] = await startPair();
  await runAt(old, "down");
  const suffixes = [await getFullName(old), await getFullName(next)].map((name) => name.slice(-8));
  const obstacle = join(site.store, `takeover-${suffixes.join("-")}.json`);
  mkdirSync(obstacle);
  expect(await runAt(next, "promote", "--yes")).toContain("The old site is not fenced");
  await runAt(old, "up", "--dry-run");
  rmSync(obstacle, { recursive: true });
  await runAt(next, "backup", "archive");
  await expectRefusal(old, await getFullName(next), "up");
});

it("fences a lost site after its recovery, but not after a rehearsal", async () => {
  const site = await SourceSite.start({ replicas: 1 });
  await callMaster(site.cluster, "SET", "shared", "1");
  await runAt(site.cluster, "down");
  const recover = async (backup: string) => {
    const cluster = await LiveCluster.create(`backup: { dir: ${site.store}${backup} }`);
    onTestFinished(() => cluster.destroy());
    await cluster.up();
    const source = await getFullName(site.cluster);
    await runAt(cluster, "restore", "--to-time", "latest", "--from-cluster", source, "--yes");
    return cluster;
  };
  await recover("");
  await runAt(site.cluster, "up", "--dry-run");
  const replacement = await recover(", pointInTime: true, archiveInterval: 1s");
  await expectRefusal(site.cluster, await getFullName(replacement), "up");
  await runAt(replacement, "restore", "--rollback", "--yes");
  await runAt(site.cluster, "up", "--dry-run");
});

it("refuses to promote a second standby, and counts the writes of a stopped site that had not archived them", async () => {
  const [site, old, next] = await startPair();
  const other = await site.startStandby({ replicas: 1 });
  await old.runtime.supervisor.kill();
  await waitFor("the archiver to exit", async () => !(await old.runtime.store.isLocked("archive")), {
    timeoutMs: 30_000,
  });
  const { until } = (await site.listChains()).at(-1)!;
  await waitFor("the archive to be silent", async () => Date.now() > until + 11_000, { timeoutMs: 30_000 });
  for (const key of ["late:1", "late:2"]) await old.writeReplicated(key, "1");
  await old.killAll();
  await runAt(next, "promote", "--force", "--yes");
  const successor = await getFullName(next);
  await runAt(next, "backup", "archive");
  await expectRefusal(other, `taken over by ${successor}`, "promote", "--yes");

  editConfig(old, (yaml) => `${yaml}\nstandby: { of: ${successor} }\n`);
  expect(await runAt(old, "up", "--dry-run", "--replace-data")).toMatch(/took up to 2 writes after .* lacks/);
});

it("warns if the takeover records cannot be read", async () => {
  const { cluster, store } = await SourceSite.start({ replicas: 1 });
  await runAt(cluster, "down");
  rmSync(store, { recursive: true });
  writeFileSync(store, "");
  const warning = /warning: it is unknown whether another cluster has replaced this one/;
  const { out, err } = await runVedetteAsync(cluster.dir, "up", "--dry-run");
  expect(`${out}\n${err}`).toMatch(warning);
  // On Kubernetes, `up` runs this command in the supervisor's pod, and repeats its warnings.
  expect((await runVedetteAsync(cluster.dir, "promote", "--force", "--dry-run", "--json")).err).toMatch(
    warning,
  );
});
