import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { formatConfLine } from "../../render/redis/conf-syntax.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import {
  getRequiredDatabaseCount,
  getDatabaseCount,
  selectDataLoadingSettings,
  selectSharedDataLoadingSettings,
  selectAofCommandRenames,
} from "./load-settings.ts";

const CONF = `port 6379
loadmodule /opt/redisearch.so MAXSEARCHRESULTS 100
loadmodule /opt/bloom.so
search.timeout 500
json-auto-create-deep-paths yes
databases 32
hash-rdb-load-min-template-entries 4
hash-max-ziplist-entries 4096
zset-max-listpack-value 128
sanitize-dump-payload yes
maxmemory 1gb
rename-command KEYS ""
requirepass secret`;

it("selects only the settings that affect loading", () => {
  expect(selectDataLoadingSettings(parseRedisConf(CONF)).map(formatConfLine)).toEqual(
    CONF.split("\n").filter((line) => !/^(?:port|maxmemory|rename|requirepass)/.test(line)),
  );
});

it("keeps only the modules that every node loads", () => {
  const createNode = (...lines: string[]) => ({
    directives: parseRedisConf(lines.join("\n")).map((line) => ({
      ...line,
      origin: { from: "default" as const },
    })),
  });
  const twoModules = createNode("databases 32", "loadmodule /a.so", "loadmodule /b.so x", "b.size 3");
  expect(selectSharedDataLoadingSettings([twoModules, twoModules]).map(formatConfLine)).toHaveLength(4);
  const oneModule = createNode("databases 21", "loadmodule /a.so y");
  expect(selectSharedDataLoadingSettings([twoModules, oneModule]).map(formatConfLine)).toEqual([
    "databases 32",
    "loadmodule /a.so",
  ]);
  expect(selectSharedDataLoadingSettings([oneModule, twoModules]).map(formatConfLine)).toEqual([
    "databases 21",
    "loadmodule /a.so y",
  ]);
});

it("keeps command renames for loading an AOF, except for commands that the loader sends", () => {
  const conf = parseRedisConf(
    'rename-command FLUSHALL wipe\nrename-command KEYS ""\nrename-command info i\nhz 10',
  );
  expect(selectAofCommandRenames(conf, ["INFO", "SAVE"]).map(formatConfLine)).toEqual([
    "rename-command FLUSHALL wipe",
  ]);
});

it("counts databases up to the highest one that has a key", () => {
  const [plain] = createClusterBuilder().master("m").sentinels(1).topology.redis.nodes;
  expect([
    getDatabaseCount(plain),
    getRequiredDatabaseCount({ db0: 3, db20: 1, db31: 0 }),
    getRequiredDatabaseCount({}),
  ]).toEqual([16, 21, 0]);
});

it("keeps the settings of Redis 8's modules, which have no dot in their names", () => {
  const lines = parseRedisConf("ts-retention-policy 5\nbf-error-rate 0.1\nsearch-timeout 9\ntls-port 1");
  expect(selectDataLoadingSettings(lines).map(({ name }) => name)).toEqual([
    "ts-retention-policy",
    "bf-error-rate",
    "search-timeout",
  ]);
});
