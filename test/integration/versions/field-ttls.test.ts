import { expect, it } from "vitest";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { REDIS_8 } from "../../support/current-servers.ts";
import { ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { connectMaster, runAt, SourceSite } from "../../support/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

it("names the hash that a late HPERSIST damages on Redis 8.8, in a restore and in a promotion", async () => {
  const options = { replicas: 1, yaml: ONE_SENTINEL_YAML + REDIS_8.yaml };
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
