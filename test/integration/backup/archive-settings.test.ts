import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { formatArchiveTime } from "../../../src/data/archive/format/archive-chain.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { withBackupLine } from "../../support/recovery/backup-yaml.ts";

const formatBackupYaml = (keys: object) => `backup: ${JSON.stringify({ pointInTime: true, ...keys })}`;

/** Starts a cluster without a supervisor, so that only the test runs the archiver. */
async function createCluster(keys: object = {}) {
  const cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}${formatBackupYaml(keys)}\n`);
  onTestFinished(() => cluster.destroy());
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out.trim();
  };
  const archive = async (...args: string[]) => JSON.parse(await run("backup", "archive", "--json", ...args));
  await cluster.waitForConvergence();
  await archive();
  return {
    cluster,
    run,
    archive,
    configure: (changed: object) => {
      const file = join(cluster.dir, "vedette.yaml");
      writeFileSync(file, withBackupLine(readFileSync(file, "utf8"), formatBackupYaml(changed)));
    },
    /** Sets the key `value`, and returns a time that includes this write and no later one. */
    write: async (value: string) => {
      await cluster.writeReplicated("value", value);
      const time = Date.now();
      await waitFor("two more seconds", async () => Date.now() > time + 2_000, { timeoutMs: 5_000 });
      return formatArchiveTime(time);
    },
    readAt: (time: string, ...args: string[]) =>
      run("restore", "--to-time", time, ...args, "--inspect", "--", "--raw", "GET", "value"),
    /** Rewrites the AOF of every node, so that only its held files have the earlier writes. */
    rewriteAofs: () =>
      Promise.all(
        cluster.topology.redis.nodes.map(async ({ id, dataDir }) => {
          const listLabels = () =>
            readdirSync(join(dataDir, "held/archive")).filter((name) => name.endsWith(".info"));
          await waitFor(`a label on ${id}`, async () => listLabels().length > 0, { timeoutMs: 20_000 });
          const before = listLabels();
          await cluster.call(id, "BGREWRITEAOF");
          const isRewritten = async () => listLabels().some((name) => !before.includes(name));
          await waitFor(`a new base on ${id}`, isRewritten, { timeoutMs: 20_000 });
        }),
      ),
    listDataFiles: () => readdirSync(cluster.topology.backup.dir).filter((name) => /\.(aof|rdb)/.test(name)),
    createKey: async (name: string) => {
      const identity = await generateIdentity();
      writeFileSync(join(cluster.dir, name), identity);
      return identityToRecipient(identity);
    },
  };
}

it("leaves a backup and a chain in a newer format unchanged, and names them", async () => {
  const { cluster, run, archive, write, readAt } = await createCluster();
  const { dir } = cluster.topology.backup;
  const time = await write("first");
  await archive();
  await run("backup");
  const { id } = JSON.parse(await run("backup", "--json"));
  const chain = readdirSync(dir).find((name) => /^chain-.*\.json$/.test(name))!;
  for (const name of [`${id}.json`, chain]) {
    const manifest = JSON.parse(readFileSync(join(dir, name), "utf8"));
    writeFileSync(join(dir, name), JSON.stringify({ ...manifest, schema: 99 }));
  }
  const names = readdirSync(dir).filter((name) => !name.endsWith(".stamp"));
  const readFiles = () => names.map((name) => readFileSync(join(dir, name), "base64"));
  const expectNamed = async (file: string, code: number, ...args: string[]) => {
    const { out, err, ...result } = await runVedetteAsync(cluster.dir, ...args);
    expect(out + err).toContain(file);
    expect(out + err).toContain("needs a newer version of Vedette");
    expect(out + err).not.toMatch(/corrupted|do not belong|no AOF archive/);
    expect(result.code, out + err).toBe(code);
  };
  await expectNamed(`${id}.json`, 1, "backup", "verify", "--all");
  const before = readFiles();

  await expectNamed(chain, 0, "backup", "list");
  await expectNamed(`${id}.json`, 1, "restore", "latest", "--yes");
  await expectNamed(`${id}.json`, 1, "backup", "delete", id, "--yes");
  await expectNamed(`${id}.json`, 0, "backup", "prune", "--apply", "--yes", "--json");
  await expectNamed(chain, 1, "restore", "--to-time", time, "--yes");
  await expectNamed(chain, 0, "backup", "archive");
  const later = await write("second");
  await archive();
  expect(await readAt(later)).toBe("second");
  expect(readFiles()).toEqual(before);
});

it("follows each change of the recipients or the compression, without a gap", async () => {
  const { run, archive, configure, write, readAt, listDataFiles, createKey } = await createCluster();
  const stages = [
    { value: "plain", keys: {}, suffix: ".gz", args: [] },
    {
      value: "added",
      keys: { recipients: [await createKey("a")] },
      suffix: ".gz.age",
      args: ["--identity", "a"],
    },
    {
      value: "replaced",
      keys: { recipients: [await createKey("b")] },
      suffix: ".gz.age",
      args: ["--identity", "b"],
    },
    { value: "removed", keys: {}, suffix: ".gz", args: [] },
    { value: "uncompressed", keys: { compression: "none" }, suffix: "", args: [] },
  ];
  const times = [];
  for (const { value, keys, suffix } of stages) {
    const before = listDataFiles();
    configure(keys);
    times.push(await write(value));
    await archive();
    const added = listDataFiles().filter((name) => !before.includes(name));
    expect(new Set(added.map((name) => name.replace(/.*\.(aof|rdb)/, ""))), value).toEqual(new Set([suffix]));
  }
  for (const [index, { value, args }] of stages.entries())
    expect(await readAt(times[index]!, ...args)).toBe(value);
  expect(JSON.parse(await run("backup", "list", "--json")).archive.spans).toHaveLength(1);
});

it("restores a chain whose manifest says that it is encrypted, but whose last files are not", async () => {
  const { cluster, archive, write, readAt } = await createCluster();
  const time = await write("mixed");
  const file = join(cluster.topology.backup.dir, `${(await archive()).chain}.json`);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), encryption: "age" }));
  expect(await readAt(time)).toBe("mixed");
});

it("starts in a new store from the held files, which the previous store never got", async () => {
  const { archive, configure, write, readAt, rewriteAofs } = await createCluster();
  await write("archived");
  await archive();
  const time = await write("unarchived");
  await write("later");
  await rewriteAofs();
  configure({ dir: "moved" });
  await archive();
  expect(await readAt(time)).toBe("unarchived");
});

it("continues the configured store's chain after a run into another store", async () => {
  const { archive, write, readAt, rewriteAofs } = await createCluster();
  await write("archived");
  const { chain } = await archive();
  const time = await write("unarchived");
  await write("later");
  await rewriteAofs();
  await archive("--store", "other");
  expect(await archive()).toMatchObject({ chain, newChainReason: null });
  expect([await readAt(time), await readAt(time, "--store", "other")]).toEqual(["unarchived", "unarchived"]);
});
