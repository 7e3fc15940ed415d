import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { RedisStatus } from "../snapshot.ts";

const WAITING = { state: "waiting", role: null, keys: null, reason: "its AOF is outdated" } as const;
const restarted = (keys: number, lastWriteAt: number): Partial<RedisStatus> => ({
  priority: 0,
  link: "down",
  offset: 1,
  keys: { db0: keys },
  lastWriteAt,
});

function findMasterDown({ topology, snapshot }: ReturnType<typeof createClusterBuilder>) {
  return evaluateFindings(topology, snapshot).find(({ code }) => code === "MASTER_DOWN");
}

it.each<[string, masterWriteAt: number, Partial<RedisStatus>, string]>([
  ["the replica that wrote last, although it has fewer keys", 0, restarted(5, 90_000), "redis-slave-2"],
  ["the replica with more keys if both wrote at the same time", 0, restarted(5, 61_000), "redis-slave-1"],
  ["the replica that wrote last if both have as many keys", 0, restarted(10, 60_020), "redis-slave-2"],
  [
    "the replica with more keys if only the other has an offset",
    0,
    { ...restarted(5, 60_000), offset: 900 },
    "redis-slave-1",
  ],
  ["no empty replica", 0, restarted(0, 90_000), "redis-slave-1"],
  ["the master if the replicas stopped long before it", 90_000, restarted(5, 61_000), "redis-master"],
])("suggests %s", (_, lastWriteAt, second, expected) => {
  const cluster = createClusterBuilder()
    .master("redis-master", { ...WAITING, lastWriteAt })
    .replica("redis-slave-1", restarted(10, 60_000))
    .replica("redis-slave-2", second)
    .sentinels(3);
  expect(findMasterDown(cluster)?.action).toBe(`vedette up --force-master ${expected}`);
});

it("suggests the replica with the highest offset if all have loaded an RDB file", () => {
  const cluster = createClusterBuilder()
    .master("redis-master", { ...WAITING, lastWriteAt: 0 })
    .replica("redis-slave-1", { ...restarted(10, 60_000), offset: 800 })
    .replica("redis-slave-2", { ...restarted(5, 60_000), offset: 900 })
    .sentinels(3);
  expect(findMasterDown(cluster)?.action).toBe("vedette up --force-master redis-slave-2");
});

it("advises waiting instead of forcing a master while a restart hold delays it", () => {
  const cluster = createClusterBuilder()
    .master("redis-master", { ...WAITING, cause: "restart-hold", lastWriteAt: 61_000 })
    .replica("redis-slave-1", restarted(10, 60_000))
    .sentinels(3);
  expect(findMasterDown(cluster)?.action).toBe("vedette status --watch; the hold expires by itself");
});

it("shows what each node holds, and advises starting a stopped node before forcing a master", () => {
  const cluster = createClusterBuilder()
    .master("redis-master", { ...WAITING, lastWriteAt: 0 })
    .replica("redis-slave-1", restarted(10, 60_000))
    .down("redis-slave-2")
    .sentinels(3);
  expect(findMasterDown(cluster)).toMatchObject({
    message: expect.stringContaining(
      "the files of redis-master were last written 1970-01-01 00:00:00 UTC, redis-slave-1 has 10 keys (last written 1970-01-01 00:01:00 UTC), the data of redis-slave-2 is unknown",
    ),
    action: expect.stringMatching(
      /^vedette start redis-slave-2, because .* run vedette up --force-master redis-slave-1$/,
    ),
  });
});
