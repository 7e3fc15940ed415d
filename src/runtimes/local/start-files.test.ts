import { spawnSync } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { getLocalConnectHost } from "../../render/node-start-env.ts";
import { renderStartEnv } from "./start-files.ts";

const BINARIES = { server: "/opt/my redis/redis-server", cli: "/opt/my redis/redis-cli" };

/** Returns the value of a variable after a shell has sourced the node's `start.env`. */
function readShellVariable(topology: Topology, node: ClusterNode, name: string): string {
  const file = join(mkdtempSync(join(tmpdir(), "vedette-env-")), "start.env");
  writeFileSync(file, renderStartEnv(topology, node, getStatePaths(topology), BINARIES));
  return spawnSync("sh", ["-uc", `. "$0"; printf %s "$${name}"`, file], { encoding: "utf8" }).stdout;
}

describe("start.env", () => {
  const { topology } = buildDefaultCluster();
  const [node] = topology.redis.nodes;

  it("preserves paths that contain shell metacharacters", () => {
    const stateDir = `/srv/it's "my" $HOME \`id\` \\ dir/new\nline`;
    const odd = { ...topology, stateDir };
    expect(readShellVariable(odd, node, "CONF")).toBe(`${stateDir}/redis/redis-master/redis.conf`);
    expect(readShellVariable(odd, node, "PID_FILE")).toBe(`${stateDir}/run/redis-master.pid`);
    expect(readShellVariable(odd, node, "REDIS_SERVER")).toBe("/opt/my redis/redis-server");
  });

  it("lists all Sentinels and nodes", () => {
    expect(readShellVariable(topology, node, "SENTINELS")).toBe(
      "127.0.0.1 26379\n127.0.0.1 26380\n127.0.0.1 26381\n",
    );
    expect(readShellVariable(topology, node, "REDIS_NODES")).toBe(
      "redis-master 127.0.0.1 6379\nredis-slave-1 127.0.0.1 6380\nredis-slave-2 127.0.0.1 6381\nredis-slave-3 127.0.0.1 6382\n",
    );
  });

  it.each([
    [1, "1"],
    [2, "2"],
    [3, "2"],
    [5, "3"],
  ])("computes the majority of %i Sentinels", (count, majority) => {
    const small = createClusterBuilder().master("redis-master").sentinels(count).topology;
    expect(readShellVariable(small, small.redis.nodes[0], "MAJORITY")).toBe(majority);
  });

  it("sets the data file names, including custom ones", () => {
    const { topology } = createClusterBuilder()
      .master("redis-master", {}, { appendOnly: false, directives: { dbfilename: ["my dump.rdb"] } })
      .sentinels(1);
    const [customNode] = topology.redis.nodes;
    expect(readShellVariable(topology, customNode, "RDB_FILE")).toBe("my dump.rdb");
    expect(readShellVariable(topology, customNode, "AOF_DIR")).toBe("appendonlydir");
  });

  it("gives a Sentinel its configuration path but no safe start variables", () => {
    const [sentinel] = topology.sentinel.nodes;
    expect(readShellVariable(topology, sentinel, "CONF")).toContain(
      "/sentinel/redis-sentinel-1/sentinel.conf",
    );
    expect(renderStartEnv(topology, sentinel, getStatePaths(topology), BINARIES)).not.toContain(
      "REDIS_NODES",
    );
  });
});

describe("reachableBind", () => {
  it.each([
    [["127.0.0.1"], "127.0.0.1"],
    [["10.0.0.5", "127.0.0.1"], "10.0.0.5"],
    [["*", "-::*"], "127.0.0.1"],
    [["0.0.0.0"], "127.0.0.1"],
    [["::"], "::1"],
    [["-::*"], "::1"],
    [["-::1"], "::1"],
    [["-127.0.0.1"], "127.0.0.1"],
    [[], "127.0.0.1"],
  ])("maps bind %j to %s", (bind, address) => {
    expect(getLocalConnectHost({ ...buildDefaultCluster().topology.redis.nodes[0], bind })).toBe(address);
  });
});
