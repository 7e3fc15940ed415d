import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { readSafetyCopyCatalog } from "../../../src/data/copies/copy-catalog.ts";
import { renderSafetyCopiesSection } from "../../../src/features/safety-copies/render-copies.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { LocalNodeDataFileManager } from "../../../src/runtimes/local/local-data.ts";
import { NO_COLORS } from "../../../src/terminal/colors.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const REPLICA = "redis-slave-1";
const KEYS = ["key:1", "key:2", "key:3"];

/** A cluster, and the files of a safety copy that its replica has made after a crash. */
const getFixture = useSharedFixture(
  async () => {
    const cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`,
    );
    const copiesDir = join(cluster.topology.redis.nodes[1]!.dataDir, "held/copies");
    // No rewrite is in progress before the first sync either.
    const hasRewritten = async () => {
      const info = String(await cluster.call(REPLICA, "INFO"));
      return ["master_link_status:up", "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"].every((line) =>
        info.includes(line),
      );
    };
    await waitFor("the replica to finish its AOF rewrite", hasRewritten, WAIT_OPTIONS);
    // Until the node's script has seen that, its copy would count as incomplete.
    const stateFile = join(cluster.topology.redis.nodes[1]!.dataDir, "vedette-aof-state");
    const isCurrent = async () =>
      existsSync(stateFile) && readFileSync(stateFile, "utf8").startsWith("current");
    await waitFor("the replica to record its AOF as current", isCurrent, WAIT_OPTIONS);
    for (const key of KEYS) await cluster.writeReplicated(key, `value of ${key}`);
    await cluster.kill(REPLICA);
    await cluster.start(REPLICA);
    const label = await waitFor(
      "the replica to make a safety copy",
      async () =>
        existsSync(copiesDir) &&
        readdirSync(copiesDir).find(
          (name) => existsSync(join(copiesDir, name.replace(/\.label$/, ""))) && name.endsWith(".label"),
        ),
      WAIT_OPTIONS,
    );
    const original = join(cluster.dir, "original");
    cpSync(copiesDir, original, { recursive: true });
    return { cluster, copiesDir, original, name: label.replace(".label", "") };
  },
  ({ cluster }) => cluster.destroy(),
);

const WAIT_OPTIONS = { timeoutMs: 30_000 };

const run = (...args: string[]) => runVedetteInProcess(getFixture().cluster.dir, ...args);
const callMaster = (command: string, ...args: string[]) =>
  getFixture().cluster.call("redis-master", command, ...args);
const countKeys = () => callMaster("EXISTS", ...KEYS);

async function runForCopies(...args: string[]) {
  const { out, err, code } = await run("backup", ...args, "--json");
  expect(out, err).not.toBe("");
  return {
    code,
    copies: (JSON.parse(out) as { safetyCopies: { id: string; state: string }[] }).safetyCopies,
  };
}

/** Puts the replica's safety copy back in its original state, and deletes its keys from the cluster. */
async function resetCopy() {
  const { cluster, copiesDir, original, name } = getFixture();
  await cluster.waitForConvergence();
  rmSync(copiesDir, { recursive: true, force: true });
  cpSync(original, copiesDir, { recursive: true });
  await callMaster("FLUSHALL");
  const dir = join(copiesDir, name);
  const increment = join(
    dir,
    readdirSync(dir).findLast((file) => file.endsWith(".incr.aof"))!,
  );
  const { id } = (await runForCopies("list")).copies[0]!;
  return { id, dir, increment };
}

it("lists, shows, verifies, inspects, restores keys from and deletes a safety copy", async () => {
  const { id, dir, increment } = await resetCopy();
  appendFileSync(increment, "*3\r\n$3\r\nSE");
  const content = readFileSync(increment);
  expect((await run("backup", "list")).out).toMatch(new RegExp(`SAFETY COPY.*\\n.*${id}.*not verified`));
  expect((await run("backup", "show", id)).out).toContain(`${REPLICA} (replica)`);
  expect(await runForCopies("verify", id)).toMatchObject({
    code: 0,
    copies: [{ id, state: "verified", keys: { db0: 3 } }],
  });
  expect((await run("restore", id, "--inspect", "--", "PING")).code).toBe(0);
  expect((await run("restore", "latest", "--keys", "*", "--dry-run")).code).toBe(1);

  expect((await run("restore", id, "--keys", "*", "--dry-run")).out).toContain("3 missing");
  expect(await run("restore", id, "--keys", "*", "--yes")).toMatchObject({
    code: 0,
    err: expect.stringContaining("the load cuts off 10 bytes"),
  });
  expect(await callMaster("GET", "key:3")).toBe("value of key:3");
  expect(readFileSync(increment)).toEqual(content);

  expect((await run("backup", "delete", id)).code).not.toBe(0);
  expect(existsSync(dir)).toBe(true);
  expect(await runForCopies("delete", id, "--yes")).toMatchObject({ code: 0, copies: [{ id }] });
  expect([existsSync(dir), (await runForCopies("list")).copies]).toEqual([false, []]);
  expect((await run("restore", id, "--yes")).err).toContain(`has no safety copy ${id}`);
});

it("restores a copy with a damaged length only with --force, and up to the damage", async () => {
  const { id, increment } = await resetCopy();
  writeFileSync(
    increment,
    readFileSync(increment, "latin1").replace("$14\r\nvalue of key:2", "$9914\r\nvalue of key:2"),
    "latin1",
  );
  expect(await runForCopies("verify", id)).toMatchObject({ code: 1, copies: [{ state: "damaged" }] });
  for (const args of [[], ["--keys", "*"]])
    expect(await run("restore", id, ...args, "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("is corrupt at byte"),
    });
  expect(await countKeys()).toBe(0);
  expect(await run("restore", id, "--keys", "*", "--yes", "--force")).toMatchObject({
    code: 0,
    err: expect.stringContaining("ignored because of --force"),
  });
  expect(await callMaster("MGET", ...KEYS)).toEqual(["value of key:1", null, null]);
});

it("lists a copy with a missing file as damaged, and finds a corrupt base file by loading it", async () => {
  const { id, dir } = await resetCopy();
  const base = join(
    dir,
    readdirSync(dir).find((file) => file.endsWith(".base.rdb"))!,
  );
  writeFileSync(base, readFileSync(base).subarray(0, -5));
  expect(await runForCopies("verify", id)).toMatchObject({ code: 1, copies: [{ state: "damaged" }] });
  rmSync(base);
  expect((await run("backup", "list")).out).toMatch(/DAMAGED: \S+base\.rdb is missing/);
  expect(await run("restore", id, "--keys", "*", "--yes", "--force")).toMatchObject({
    code: 1,
    err: expect.stringContaining("is damaged"),
  });
});

it("warns of an incomplete copy, and refuses to replace all data with it", async () => {
  const { id, dir } = await resetCopy();
  writeFileSync(`${dir}.label`, "- 0 0 replica power-cut\nno 0 0\n");
  expect((await runForCopies("list")).copies).toMatchObject([{ state: "incomplete" }]);
  expect(await run("restore", id, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining("is incomplete"),
  });
  const { code, out } = await run("restore", id, "--keys", "*", "--yes", "--json");
  expect({ code, ...(JSON.parse(out) as object) }).toMatchObject({
    code: 0,
    created: 3,
    warnings: [expect.stringContaining("lost power")],
  });
});

it("restores no key from a copy whose last writes are in a temporary file, unless forced", async () => {
  const { id, dir } = await resetCopy();
  writeFileSync(join(dir, "temp-appendonly.aof.incr"), encodeRespCommand(["SET", "key:1", "last"]));
  const refusal = {
    code: 1,
    err: expect.stringContaining("/temp-appendonly.aof.incr from the data directory"),
  };
  expect(await run("restore", id, "--keys", "*", "--yes")).toMatchObject(refusal);
  expect(await run("restore", id, "--yes")).toMatchObject(refusal);
  expect(await runForCopies("verify", id)).toMatchObject({ code: 1 });
  const { code, out } = await run("restore", id, "--keys", "*", "--yes", "--force", "--json");
  expect({ code, ...(JSON.parse(out) as object) }).toMatchObject({
    code: 0,
    warnings: [expect.stringContaining("temp-appendonly.aof.incr")],
  });
});

it("lists the copies of a node whose files cannot be read as unknown", async () => {
  const { copiesDir, cluster } = getFixture();
  rmSync(copiesDir, { recursive: true, force: true });
  writeFileSync(copiesDir, "");
  expect(renderSafetyCopiesSection(await readSafetyCopyCatalog(cluster.ctx), 0, NO_COLORS)).toContain(
    `the safety copies of ${REPLICA} are unknown`,
  );
});

it("returns the safety copy in the rollback of an interrupted restore, so that it can be repeated", async () => {
  const { cluster } = getFixture();
  const { id, dir } = await resetCopy();
  const install = vi
    .spyOn(LocalNodeDataFileManager.prototype, "install")
    .mockRejectedValueOnce(new Error("disk full"));
  expect(await run("restore", id, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining("disk full"),
  });
  install.mockRestore();
  expect(existsSync(dir)).toBe(false);
  expect(await run("restore", "--resume")).toMatchObject({
    code: 1,
    err: expect.stringContaining("restore --rollback"),
  });
  expect((await run("restore", "--rollback", "--yes")).code).toBe(0);
  expect((await runForCopies("list")).copies.map((copy) => copy.id)).toContain(id);
  expect((await run("restore", id, "--yes")).code).toBe(0);
  cluster.disconnect();
  expect(await countKeys()).toBe(3);
});
