import { expect, it } from "vitest";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { INSTALLED_SERVERS, REDIS_8 } from "../../support/servers/current-servers.ts";
import { ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { connectMaster, runAt, SourceSite } from "../../support/recovery/two-sites.ts";
import { listReasons } from "../../support/undo/undo-cluster.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { waitFor } from "../../support/wait-timeout.ts";

it("names the hash that a late HPERSIST damages on Redis 8.8, in a restore, an undo and a promotion", async () => {
  const options = { replicas: 1, yaml: ONE_SENTINEL_YAML + INSTALLED_SERVERS[0].yaml };
  const site = await SourceSite.start(options);
  const source = site.cluster;
  const fields = (...names: string[]) => ["FIELDS", names.length, ...names];
  const redis = await connectMaster(source);
  await redis.callPipelined([
    ["SELECT", 2],
    ...["late", "early", "deleted"].map((key) => ["HSET", key, "kept", 1, "other", 1] as const),
    ["MULTI"],
    ["HPEXPIRE", "late", 500, ...fields("kept")],
    ["HPERSIST", "late", ...fields("kept")],
    ["HPEXPIRE", "early", 3_600_000, ...fields("kept", "other")],
    ["HPERSIST", "early", ...fields("kept")],
    ["HPEXPIRE", "deleted", 3_600_000, ...fields("kept")],
    ["HPERSIST", "deleted", ...fields("kept")],
    ["HDEL", "deleted", "kept"],
    ["COPY", "late", "copy"],
    ["EXEC"],
    ["SET", "timer", 1, "PX", 2_000],
  ]);
  await waitFor("the TTL to pass", async () => (await redis.call("EXISTS", "timer")) === 0, {
    timeoutMs: 30_000,
  });
  await runAt(source, "backup", "archive");
  const named = /lack fields that HPERSIST had kept[^\n]*: "late" in db2\.?\n/;
  const restored = await runVedetteAsync(
    source.dir,
    "restore",
    "--to-time",
    "latest",
    "--inspect",
    "--",
    "PING",
  );
  expect(restored).toMatchObject({ code: 0, err: expect.stringMatching(named) });
  const plan = await runAt(source, "restore", "--to-time", "latest", "--keys", "*", "--dry-run", "--json");
  expect(JSON.parse(plan).warnings).toEqual([expect.stringContaining('"late" in db2')]);

  const period = await runInOwnSeconds(redis, () => redis.call("DEL", "copy", "deleted"));
  const undone = await runVedetteAsync(
    source.dir,
    "restore",
    "--undo",
    period,
    "--keys",
    "*",
    "--yes",
    "--json",
  );
  expect(listReasons(JSON.parse(undone.out)), undone.err).toEqual({ copy: "unknown" });
  expect(await redis.call("HGET", "deleted", "other")).toBe("1");

  const standby = await site.startStandby(options);
  await runAt(source, "down");
  const out = await runAt(standby, "promote", "--yes");
  expect(out).toMatch(named);
  expect(out).not.toContain("every write");
  const kept = await withNodeConnection(standby.ctx, await standby.getMaster(), (master) =>
    master.callPipelined([
      ["SELECT", 2],
      ["HGET", "late", "kept"],
      ["HGET", "early", "kept"],
    ]),
  );
  expect(kept).toEqual(["OK", null, "1"]);
});

it("replays HINCRBY and HSETEX FXX exactly after the TTL that they found, in a restore and in an undo", async () => {
  const { cluster } = await SourceSite.start({ replicas: 1, yaml: ONE_SENTINEL_YAML + REDIS_8.yaml });
  const redis = await connectMaster(cluster);
  await redis.callPipelined([
    ["MULTI"],
    ...["counter", "session"].map((key) => ["HSETEX", key, "PX", 500, "FIELDS", 1, "f", 10] as const),
    ["HSETEX", "intact", "EX", 3_600, "FIELDS", 1, "f", 10],
    ...["counter", "intact"].map((key) => ["HINCRBY", key, "f", 5] as const),
    ["HEXPIRE", "counter", 3_600, "FIELDS", 1, "f"],
    ...["session", "intact"].map((key) => ["HSETEX", key, "FXX", "FIELDS", 1, "f", 20] as const),
    ["EXEC"],
  ]);
  const period = await runInOwnSeconds(redis, () => redis.call("DEL", "counter", "session", "intact"));
  const readFields = () =>
    redis.callPipelined(["counter", "session", "intact"].map((key) => ["HGET", key, "f"]));
  await runAt(cluster, "restore", "--undo", period, "--keys", "*", "--yes");
  expect(await readFields()).toEqual(["15", "20", "20"]);

  await redis.call("DEL", "counter", "session", "intact");
  const before = new Date(Date.parse(period.split("..")[0]!) - 1_000).toISOString();
  await runAt(cluster, "restore", "--to-time", before, "--keys", "*", "--yes");
  expect(await readFields()).toEqual(["15", "20", "20"]);
});
