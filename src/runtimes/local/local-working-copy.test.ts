import { mkdtempSync, readFileSync, statSync, writeFileSync, existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { NO_SECRETS, type AcceptedPasswords } from "../interface/credentials.ts";
import { createUniformPasswords } from "../../../test/support/fixtures/security-fixtures.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { VedetteError } from "../../base/errors.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";
import { createDirectAccess } from "./server-access.ts";

let topology: Topology;
let paths: StatePaths;
beforeEach(() => {
  const stateDir = join(mkdtempSync(join(tmpdir(), "vedette-copy-")), `it's "here"`);
  topology = { ...buildDefaultCluster().topology, stateDir };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(stateDir, "data", node.id)));
  paths = getStatePaths(topology);
});

const INITIAL_MASTER = { master: { host: "127.0.0.1", port: 6381 }, epoch: 0 };

const createCopy = (node: ClusterNode, secrets: AcceptedPasswords = NO_SECRETS) =>
  new LocalWorkingConfig({ topology, paths, secrets, servers: createDirectAccess(topology, paths) }, node);

async function prepareCopy(
  node: ClusterNode,
  initialMaster: typeof INITIAL_MASTER | null = INITIAL_MASTER,
  password: string | null = null,
): Promise<void> {
  const copy = createCopy(
    node,
    password === null ? NO_SECRETS : { passwords: createUniformPasswords(password), alternatePasswords: {} },
  );
  await copy.createDirs();
  await copy.createOrUpdate(initialMaster);
}

/** Returns the unquoted arguments of every line with the directive `name`. */
function readValues(node: ClusterNode, name: string): string[] {
  return parseRedisConf(readFileSync(paths.conf(node), "utf8"))
    .filter((line) => line.name === name)
    .map((line) => line.args.join(" "));
}

function rewriteConf(node: ClusterNode, change: (text: string) => string): void {
  const file = paths.conf(node);
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

const getRedis = (index: number) => topology.redis.nodes[index]!;

describe("a new working copy", () => {
  it("replicates from the given initial master instead of the first configured node", async () => {
    for (const node of topology.redis.nodes) await prepareCopy(node);
    const masters = topology.redis.nodes.map((node) => readValues(node, "replicaof"));
    expect(masters).toEqual([["127.0.0.1 6381"], ["127.0.0.1 6381"], [], ["127.0.0.1 6381"]]);
  });

  it("makes a Sentinel monitor the initial master, starting at the highest recorded epoch", async () => {
    const [sentinel] = topology.sentinel.nodes;
    await prepareCopy(sentinel, { ...INITIAL_MASTER, epoch: 7 });
    const lines = readValues(sentinel, "sentinel");
    expect(lines.filter((line) => /monitor|epoch/.test(line))).toEqual([
      "monitor mymaster 127.0.0.1 6381 2",
      "config-epoch mymaster 7",
      "leader-epoch mymaster 7",
      "current-epoch 7",
    ]);
    expect(lines.indexOf("config-epoch mymaster 7")).toBeGreaterThan(
      lines.indexOf("monitor mymaster 127.0.0.1 6381 2"),
    );
  });

  it("quotes paths correctly and is accessible only to its owner", async () => {
    await prepareCopy(getRedis(0));
    expect(readValues(getRedis(0), "dir")).toEqual([getRedis(0).dataDir]);
    expect(readValues(getRedis(0), "logfile")).toEqual([paths.log("redis-master")]);
    expect(statSync(paths.conf(getRedis(0))).mode & 0o777).toBe(0o600);
  });

  it("sets the password for incoming and outgoing connections", async () => {
    const password = `it's "a" secret`;
    await prepareCopy(getRedis(0), INITIAL_MASTER, password);
    expect([...readValues(getRedis(0), "requirepass"), ...readValues(getRedis(0), "masterauth")]).toEqual([
      password,
      password,
    ]);
    const [sentinel] = topology.sentinel.nodes;
    await prepareCopy(sentinel, INITIAL_MASTER, password);
    expect(readValues(sentinel, "requirepass")).toEqual([password]);
    expect(readValues(sentinel, "sentinel")).toEqual(
      expect.arrayContaining([`sentinel-pass ${password}`, `auth-pass mymaster ${password}`]),
    );
  });

  it("is not created if the initial master is unknown", async () => {
    await expect(prepareCopy(getRedis(0), null)).rejects.toThrow(VedetteError);
    expect(existsSync(paths.conf(getRedis(0)))).toBe(false);
  });
});

describe("a working copy that Redis has rewritten", () => {
  const setMaxMemory = (value: string) => {
    for (const node of topology.redis.nodes) {
      node.directives = [{ name: "maxmemory", args: [value], origin: { from: "default" } }];
    }
  };

  it("keeps the lines that Redis wrote and applies the configuration changes", async () => {
    setMaxMemory("1gb");
    await prepareCopy(getRedis(0));
    rewriteConf(
      getRedis(0),
      (text) => `${text.replace(/^replicaof .*/m, "replicaof 127.0.0.1 6382")}\n# Generated\nhz 50\n`,
    );
    setMaxMemory("2gb");
    expect(await createCopy(getRedis(0)).listPendingChanges()).toMatchObject([
      { name: "maxmemory", to: ["maxmemory 2gb"] },
    ]);
    await prepareCopy(getRedis(0), null);
    expect(readValues(getRedis(0), "maxmemory")).toEqual(["2gb"]);
    expect(readValues(getRedis(0), "replicaof")).toEqual(["127.0.0.1 6382"]);
    expect(readValues(getRedis(0), "hz")).toEqual(["50"]);
    expect(await createCopy(getRedis(0)).listPendingChanges()).toEqual([]);
  });

  it("stays unchanged if the configuration is unchanged, even with a different initial master", async () => {
    await prepareCopy(getRedis(0));
    const rewritten = "port 6379\ndir /data\n";
    rewriteConf(getRedis(0), () => rewritten);
    await prepareCopy(getRedis(0), { ...INITIAL_MASTER, epoch: 9 });
    expect(readFileSync(paths.conf(getRedis(0)), "utf8")).toBe(rewritten);
  });

  it("has no pending changes once they are marked as applied", async () => {
    setMaxMemory("1gb");
    await prepareCopy(getRedis(0));
    setMaxMemory("2gb");
    await createCopy(getRedis(0)).markApplied();
    expect(await createCopy(getRedis(0)).listPendingChanges()).toEqual([]);
  });

  it("drops the old password that CONFIG REWRITE saved in the default user's line", async () => {
    await prepareCopy(getRedis(0), INITIAL_MASTER, "old");
    rewriteConf(
      getRedis(0),
      (text) => `${text}user default on #0123 ~* &* +@all\nuser app on #4567 ~* +@read\n`,
    );
    await prepareCopy(getRedis(0), null, "new");
    expect(readValues(getRedis(0), "requirepass")).toEqual(["new"]);
    expect(readValues(getRedis(0), "user")).toEqual(["app on #4567 ~* +@read"]);
  });
});
