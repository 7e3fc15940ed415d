import { spawn } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { AgentLocks } from "./agent-locks.ts";
import { createAgentService } from "./agent-service.ts";
import { ClusterStateFile } from "./cluster-state-file.ts";
import { createDirectAccess } from "../local/server-access.ts";
import { getProcessIdentity } from "../../state/process-identity.ts";
import { replaceFile } from "../../state/state-files.ts";
import { saveServerBinary } from "../local/local-binaries.ts";

it("serves no other file as a blob, and installs only uploaded files", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-agent-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { topology } = parseTestTopology(`hosts: [a, b, c]\nstateDir: ${dir}`);
  const locks = new AgentLocks(getStatePaths(topology));
  const state = new ClusterStateFile(getStatePaths(topology));
  const { blobs, data } = createAgentService(
    { ...topology, localHost: "a" },
    locks,
    state,
    {} as never,
    createDirectAccess(topology, getStatePaths(topology)),
  );
  expect(await blobs.exists("lost-writes/1.aof")).toBe(false);
  await expect(blobs.delete("redis/redis-a/data/dump.rdb")).rejects.toThrow("invalid name");
  await expect(data.install("redis-a", [{ path: "x", content: { from: "/etc/passwd" } }])).rejects.toThrow(
    "invalid name",
  );
});

it.runIf(process.platform === "linux")(
  "returns a replaced binary only if the agent has saved a copy of it before",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-agent-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const topology = { ...parseTestTopology(`hosts: [a, b, c]\nstateDir: ${dir}`).topology, localHost: "a" };
    const paths = getStatePaths(topology);
    const binary = join(dir, "sleep");
    cpSync("/bin/sleep", binary, { dereference: true });
    const server = spawn(binary, ["60"]);
    onTestFinished(() => void server.kill());
    rmSync(binary);
    const { pid, start, boot } = getProcessIdentity(server.pid!)!;
    replaceFile(paths.pid("redis-a"), `${pid} ${start} ${boot}\n`);
    const servers = createDirectAccess(topology, paths, paths.serverRoot);
    const { binaries } = createAgentService(
      topology,
      new AgentLocks(paths),
      new ClusterStateFile(paths),
      {} as never,
      servers,
    );
    expect(await binaries.getSource("redis-a")).toBeNull();
    saveServerBinary("/bin/sleep", paths);
    expect(await binaries.getSource("redis-a")).toContain(paths.replacedBinaries);
  },
);
