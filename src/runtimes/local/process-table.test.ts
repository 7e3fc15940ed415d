import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import { getOwnProcessIdentity } from "../state/identity.ts";
import { getStatePaths, type StatePaths } from "../state/paths.ts";
import { clearRestartState, readRestartState, readDesiredState } from "../state/supervision.ts";
import { findLiveProcess, listNodesWithPidFile, getLocalProcessStatus } from "./process-table.ts";

const { topology } = buildDefaultCluster();
const [node] = topology.redis.nodes;
let paths: StatePaths;
beforeEach(() => {
  paths = getStatePaths({ ...topology, stateDir: mkdtempSync(join(tmpdir(), "vedette-table-")) });
  mkdirSync(paths.run);
});

const { pid, start, boot } = getOwnProcessIdentity();

function writePidFile(text: string): void {
  writeFileSync(paths.pid(node.id), text);
}

describe("a pid file", () => {
  it("names a living process", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(findLiveProcess(node.id, paths)).toEqual({ pid, start, boot });
  });

  it.each([
    ["of a later process", `${pid} 1 ${boot}`],
    ["of another boot", `${pid} ${start} 0-0`],
    ["of pid 1", `1 ${start} ${boot}`],
    ["with a pid alone", `${pid}`],
    ["that is empty", ""],
    ["that is damaged", "x y z"],
    ["of a whole group", `-${pid} ${start} ${boot}`],
  ])("%s names none", (_, text) => {
    writePidFile(text);
    expect(findLiveProcess(node.id, paths)).toBeNull();
  });

  it("names no proxy that somebody else has retired, though it lives on", () => {
    writeFileSync(paths.pid(PROXY_ID), `${pid} ${start} ${boot}\n`);
    expect(findLiveProcess(PROXY_ID, paths)).not.toBeNull();
    rmSync(paths.pid(PROXY_ID));
    expect(findLiveProcess(PROXY_ID, paths)).toBeNull();
  });

  it("is found of nodes that nobody names any more", () => {
    writeFileSync(paths.pid("redis-slave-9"), "");
    writeFileSync(join(paths.run, "redis-slave-9.wait"), "");
    expect(listNodesWithPidFile(paths)).toEqual(["redis-slave-9"]);
    expect(listNodesWithPidFile(getStatePaths({ ...topology, stateDir: "/nowhere" }))).toEqual([]);
  });
});

describe("what is known of a process", () => {
  const getStatus = () => getLocalProcessStatus(node, paths, { [node.id]: true }, readRestartState(paths));

  it("is nothing before its first start", () => {
    expect(getLocalProcessStatus(node, paths, {}, {})).toEqual({
      node: node.id,
      state: "stopped",
      pid: null,
      startedAt: null,
      reason: null,
      wanted: false,
      gaveUp: false,
      serves: null,
    });
  });

  it("is that it runs, since its pid file", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(getStatus()).toMatchObject({
      state: "running",
      pid,
      startedAt: statSync(paths.pid(node.id)).mtimeMs,
      wanted: true,
    });
  });

  it("is why it waits, while it lives", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    writeFileSync(paths.wait(node.id), "no Sentinel answers\n");
    expect(getStatus()).toMatchObject({ state: "waiting", reason: "no Sentinel answers" });
  });

  it("is not why it waited, once it is gone", () => {
    writeFileSync(paths.wait(node.id), "no Sentinel answers\n");
    expect(getStatus()).toMatchObject({ state: "stopped", reason: null });
  });

  it("is that the steward gave it up, until its note is dropped", () => {
    writeFileSync(
      paths.restartState,
      JSON.stringify({
        [node.id]: { gaveUp: true, reason: "it ended 6 times" },
        b: { gaveUp: true, reason: null },
      }),
    );
    expect(getStatus()).toMatchObject({ gaveUp: true, reason: "it ended 6 times" });
    clearRestartState(node.id, paths);
    expect(getStatus()).toMatchObject({ gaveUp: false, reason: null });
    expect(readRestartState(paths)).toHaveProperty("b");
  });

  it("is not that it was given up, when it runs all the same", () => {
    writeFileSync(paths.restartState, JSON.stringify({ [node.id]: { gaveUp: true, reason: "x" } }));
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(getStatus().gaveUp).toBe(false);
  });
});

describe("damaged notes", () => {
  it.each(["{", "[]", '{"a":"x"}', "null"])("%s hold nothing", (text) => {
    writeFileSync(paths.desiredState, text);
    writeFileSync(paths.restartState, text);
    expect(readDesiredState(paths)).toEqual({});
    expect(readRestartState(paths)).toEqual({});
  });
});
