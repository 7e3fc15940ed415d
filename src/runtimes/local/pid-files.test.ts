import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { getOwnProcessIdentity } from "../../state/process-identity.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import {
  clearRestartState,
  readRestartState,
  readDesiredState,
} from "../control-plane/supervisor/supervisor-records.ts";
import { findLiveProcess, listNodesWithPidFile, readProcessFacts, toProcessStatus } from "./pid-files.ts";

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

describe("PID file", () => {
  it("identifies a live process", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(findLiveProcess(node.id, paths)).toEqual({ pid, start, boot });
  });

  it.each([
    ["whose PID was reused", `${pid} 1 ${boot}`],
    ["from another boot", `${pid} ${start} 0-0`],
    ["with PID 1", `1 ${start} ${boot}`],
    ["with only a PID", `${pid}`],
    ["that is empty", ""],
    ["that is corrupt", "x y z"],
    ["with a process group ID", `-${pid} ${start} ${boot}`],
  ])("finds no process for a file %s", (_, text) => {
    writePidFile(text);
    expect(findLiveProcess(node.id, paths)).toBeNull();
  });

  it("does not return a live proxy that another process has disowned", () => {
    writeFileSync(paths.pid(PROXY_ID), `${pid} ${start} ${boot}\n`);
    expect(findLiveProcess(PROXY_ID, paths)).not.toBeNull();
    rmSync(paths.pid(PROXY_ID));
    expect(findLiveProcess(PROXY_ID, paths)).toBeNull();
  });

  it("lists nodes that are no longer in the topology", () => {
    writeFileSync(paths.pid("redis-slave-9"), "");
    writeFileSync(join(paths.run, "redis-slave-9.wait"), "");
    expect(listNodesWithPidFile(paths)).toEqual(["redis-slave-9"]);
    expect(listNodesWithPidFile(getStatePaths({ ...topology, stateDir: "/nowhere" }))).toEqual([]);
  });
});

describe("local process status", () => {
  const getStatus = () =>
    toProcessStatus(node.id, readProcessFacts(node.id, paths), { [node.id]: true }, readRestartState(paths));

  it("reports stopped before the first start", () => {
    expect(toProcessStatus(node.id, readProcessFacts(node.id, paths), {}, {})).toEqual({
      node: node.id,
      state: "stopped",
      pid: null,
      startedAt: null,
      reason: null,
      shouldRun: false,
      isInBackoff: false,
      serverPid: null,
    });
  });

  it("reports running, with the PID file's modification time as the start time", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(getStatus()).toMatchObject({
      state: "running",
      pid,
      startedAt: statSync(paths.pid(node.id)).mtimeMs,
      shouldRun: true,
    });
  });

  it("reports the wait reason while the process is alive", () => {
    writePidFile(`${pid} ${start} ${boot}\n`);
    writeFileSync(paths.wait(node.id), "no Sentinel is responding\n");
    expect(getStatus()).toMatchObject({ state: "waiting", reason: "no Sentinel is responding" });
  });

  it("omits the wait reason after the process has exited", () => {
    writeFileSync(paths.wait(node.id), "no Sentinel is responding\n");
    expect(getStatus()).toMatchObject({ state: "stopped", reason: null });
  });

  it("reports that the supervisor gave up until the node's restart state is cleared", () => {
    writeFileSync(
      paths.restartState,
      JSON.stringify({
        [node.id]: { isCrashLooping: true, reason: "it exited 6 times" },
        b: { isCrashLooping: true, reason: null },
      }),
    );
    expect(getStatus()).toMatchObject({ isInBackoff: true, reason: "it exited 6 times" });
    clearRestartState(node.id, paths);
    expect(getStatus()).toMatchObject({ isInBackoff: false, reason: null });
    expect(readRestartState(paths)).toHaveProperty("b");
  });

  it("does not report that the supervisor gave up while the node is running", () => {
    writeFileSync(paths.restartState, JSON.stringify({ [node.id]: { isCrashLooping: true, reason: "x" } }));
    writePidFile(`${pid} ${start} ${boot}\n`);
    expect(getStatus().isInBackoff).toBe(false);
  });
});

describe("corrupt state files", () => {
  it.each(["{", "[]", '{"a":"x"}', "null"])("treats %s as empty", (text) => {
    writeFileSync(paths.desiredState, text);
    writeFileSync(paths.restartState, text);
    expect(readDesiredState(paths)).toEqual({});
    expect(readRestartState(paths)).toEqual({});
  });
});
