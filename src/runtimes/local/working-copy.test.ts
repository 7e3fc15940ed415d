import { mkdtempSync, readFileSync, statSync, writeFileSync, existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { NO_SECRETS, type LetIn } from "../secrets.ts";
import { shared } from "../../../test/kit/secrets.ts";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { VedetteError } from "../../errors.ts";
import { parseConf } from "../../topology/conf-lines.ts";
import type { ClusterNode, Topology } from "../../topology/model.ts";
import { statePaths, type StatePaths } from "../state/paths.ts";
import { LocalCopy } from "./working-copy.ts";

let topology: Topology;
let paths: StatePaths;
beforeEach(() => {
  const stateDir = join(mkdtempSync(join(tmpdir(), "vedette-copy-")), `it's "here"`);
  topology = { ...seedCluster().topology, stateDir };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(stateDir, "data", node.id)));
  paths = statePaths(topology);
});

const FIRST = { master: { host: "127.0.0.1", port: 6381 }, epoch: 0 };

const copyOf = (node: ClusterNode, secrets: LetIn = NO_SECRETS) =>
  new LocalCopy({ topology, paths, secrets }, node);

function prepare(
  node: ClusterNode,
  first: typeof FIRST | null = FIRST,
  password: string | null = null,
): void {
  const copy = copyOf(node, password === null ? NO_SECRETS : { passwords: shared(password), also: {} });
  copy.makeDirs();
  copy.bringUpToDate(first);
}

/** All lines of a directive, unquoted. */
function values(node: ClusterNode, name: string): string[] {
  return parseConf(readFileSync(paths.conf(node), "utf8"))
    .filter((line) => line.name === name)
    .map((line) => line.args.join(" "));
}

function rewrite(node: ClusterNode, change: (text: string) => string): void {
  const file = paths.conf(node);
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

const redis = (at: number) => topology.redis.nodes[at]!;

describe("a first working copy", () => {
  it("follows the chosen master, not the topology's first node", () => {
    for (const node of topology.redis.nodes) prepare(node);
    const follows = topology.redis.nodes.map((node) => values(node, "replicaof"));
    expect(follows).toEqual([["127.0.0.1 6381"], ["127.0.0.1 6381"], [], ["127.0.0.1 6381"]]);
  });

  it("of a Sentinel watches the chosen master, from the highest epoch on record", () => {
    const [sentinel] = topology.sentinel.nodes;
    prepare(sentinel, { ...FIRST, epoch: 7 });
    const lines = values(sentinel, "sentinel");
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

  it("names paths so that Redis reads them as they are, and is its owner's alone", () => {
    prepare(redis(0));
    expect(values(redis(0), "dir")).toEqual([redis(0).dataDir]);
    expect(values(redis(0), "logfile")).toEqual([paths.log("redis-master")]);
    expect(statSync(paths.conf(redis(0))).mode & 0o777).toBe(0o600);
  });

  it("has the password in every direction", () => {
    const password = `it's "a" secret`;
    prepare(redis(0), FIRST, password);
    expect([...values(redis(0), "requirepass"), ...values(redis(0), "masterauth")]).toEqual([
      password,
      password,
    ]);
    const [sentinel] = topology.sentinel.nodes;
    prepare(sentinel, FIRST, password);
    expect(values(sentinel, "requirepass")).toEqual([password]);
    expect(values(sentinel, "sentinel")).toEqual(
      expect.arrayContaining([`sentinel-pass ${password}`, `auth-pass mymaster ${password}`]),
    );
  });

  it("is not made without knowing the master", () => {
    expect(() => prepare(redis(0), null)).toThrow(VedetteError);
    expect(existsSync(paths.conf(redis(0)))).toBe(false);
  });
});

describe("a working copy that Redis has rewritten", () => {
  const withMaxMemory = (value: string) => {
    for (const node of topology.redis.nodes) {
      node.directives = [{ name: "maxmemory", args: [value], origin: { from: "default" } }];
    }
  };

  it("keeps what Redis wrote and gets what the topology changed", () => {
    withMaxMemory("1gb");
    prepare(redis(0));
    rewrite(
      redis(0),
      (text) => `${text.replace(/^replicaof .*/m, "replicaof 127.0.0.1 6382")}\n# Generated\nhz 50\n`,
    );
    withMaxMemory("2gb");
    expect(copyOf(redis(0)).pending()).toMatchObject([{ name: "maxmemory", to: ["maxmemory 2gb"] }]);
    prepare(redis(0), null);
    expect(values(redis(0), "maxmemory")).toEqual(["2gb"]);
    expect(values(redis(0), "replicaof")).toEqual(["127.0.0.1 6382"]);
    expect(values(redis(0), "hz")).toEqual(["50"]);
    expect(copyOf(redis(0)).pending()).toEqual([]);
  });

  it("is not touched when nothing changed, whatever first master is offered", () => {
    prepare(redis(0));
    const rewritten = "port 6379\ndir /data\n";
    rewrite(redis(0), () => rewritten);
    prepare(redis(0), { ...FIRST, epoch: 9 });
    expect(readFileSync(paths.conf(redis(0)), "utf8")).toBe(rewritten);
  });

  it("counts as up to date once changes are in force on the server", () => {
    withMaxMemory("1gb");
    prepare(redis(0));
    withMaxMemory("2gb");
    copyOf(redis(0)).markApplied();
    expect(copyOf(redis(0)).pending()).toEqual([]);
  });

  it("logs in and saves as the topology has it, whatever was set on the running server", () => {
    const saves = { name: "save", args: ["3600", "1"], origin: { from: "default" } } as const;
    for (const node of topology.redis.nodes) node.directives = [{ ...saves, args: [...saves.args] }];
    prepare(redis(0), FIRST, "secret");
    const kept = readFileSync(paths.conf(redis(0)), "utf8");
    rewrite(redis(0), (text) =>
      text.replace(/^masterauth .*/m, "masterauth another").replace(/^save .*/m, 'save ""'),
    );
    prepare(redis(0), null, "secret");
    expect([values(redis(0), "masterauth"), values(redis(0), "save")]).toEqual([["secret"], ["3600 1"]]);
    prepare(redis(0), null, "secret");
    expect(readFileSync(paths.conf(redis(0)), "utf8").length).toBeLessThanOrEqual(kept.length);
    const [sentinel] = topology.sentinel.nodes;
    prepare(sentinel, FIRST, "secret");
    rewrite(sentinel, (text) => text.replace(/^sentinel auth-pass .*\n/m, ""));
    prepare(sentinel, null, "secret");
    expect(values(sentinel, "sentinel")).toContain("auth-pass mymaster secret");
  });

  it("has users of its own as they are meant, and leaves others alone", () => {
    topology = { ...topology, security: { ...topology.security, auth: "acl" } };
    prepare(redis(0), FIRST, "secret");
    rewrite(
      redis(0),
      (text) =>
        `${text.replace(/^user replication .*/m, "user replication off")}\nuser mine on nopass ~* +@read\n`,
    );
    prepare(redis(0), null, "secret");
    const users = values(redis(0), "user");
    expect(users.filter((user) => /^(?:replication|mine|default) /.test(user))).toEqual([
      "mine on nopass ~* +@read",
      "default off resetpass ~* &* +@all",
      expect.stringMatching(/^replication on #[0-9a-f]{64} resetchannels -@all \+psync/),
    ]);
  });

  it("gets a new password in force: CONFIG REWRITE has kept the old one in a user line too", () => {
    prepare(redis(0), FIRST, "old");
    rewrite(redis(0), (text) => `${text}user default on #0123 ~* &* +@all\nuser app on #4567 ~* +@read\n`);
    prepare(redis(0), null, "new");
    expect(values(redis(0), "requirepass")).toEqual(["new"]);
    expect(values(redis(0), "user")).toEqual(["app on #4567 ~* +@read"]);
  });
});
