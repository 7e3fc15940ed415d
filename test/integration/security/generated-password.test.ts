import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Finding } from "../../../src/cluster/finding.ts";
import { connect } from "../../../src/redis/connection.ts";
import { readText } from "../../../src/state/state-files.ts";
import { getExporterId, requireAuxService, getAuxServiceUrl } from "../../../src/config/aux-services.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { listAllNodes, getConnectTarget } from "../../../src/config/topology.ts";
import { getSecretFilePath } from "../../../src/config/settings/security-settings.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { isNonRoot, ForeignListener } from "../../support/faults/foreign-listener.ts";
import { FakeRedis } from "../../support/fakes/fake-redis.ts";
import { reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

describe("generated password", () => {
  let cluster: LiveCluster;
  let secret: string;
  const run = (...args: string[]) => runVedetteSync(cluster.dir, ...args);
  const runInline = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

  beforeAll(async () => {
    const port = await reserveTestPorts(7);
    const exporters = `exporters: { port: ${port} }, supervisor: { port: ${port + 6} }`;
    const created = await LiveCluster.create(
      `security: { auth: password }\nmonitoring: { ${exporters}, prometheus: off, grafana: off }`,
    );
    cluster = created;
    const up = run("up");
    expect(up.code, up.err).toBe(0);
    cluster = LiveCluster.open(created.dir);
    secret = readFileSync(getSecretFilePath(cluster.topology.security.password) ?? "", "utf8").trim();
    expect(up.out).toContain("clients authenticate with the password in ");
    expect(up.out + up.err).not.toContain(secret);
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  it("is required by every node and Sentinel", async () => {
    for (const node of listAllNodes(cluster.topology)) {
      const ping = async (password: string | null) => {
        const redis = await connect({ ...getConnectTarget(node), password, timeoutMs: 2_000 });
        return redis.call("PING").finally(() => redis.close());
      };
      await expect(ping(null)).rejects.toThrow(/NOAUTH/);
      await expect(ping("wrong")).rejects.toThrow(/WRONGPASS|invalid/);
      expect(await ping(secret)).toBe("PONG");
    }
  });

  it("is not sent by an exporter to a scrape target that the caller chooses", async () => {
    const master = cluster.topology.redis.nodes[0];
    await cluster.writeReplicated("confidential", "a confidential value");
    const url = getAuxServiceUrl(
      cluster.topology,
      requireAuxService(cluster.topology, getExporterId(master.id)),
    );
    const get = async (path: string, query: Record<string, string> = {}) =>
      (await fetch(`${new URL(path, url).href}?${new URLSearchParams(query).toString()}`)).text();
    const isUp = async () => /^redis_up 1$/m.test(await get("metrics").catch(() => ""));
    await waitFor("the exporter to report redis_up 1", isUp, {
      timeoutMs: 20_000,
      intervalMs: 100,
      describeState: () => get("metrics"),
    });

    const receivedCommands: string[] = [];
    const foreignServer = await FakeRedis.start((command, args) => {
      receivedCommands.push([command, ...args].join(" "));
      return "OK";
    });
    const { host, port } = foreignServer.address;
    for (const user of ["", "exporter@", "default@", "operator:x@"])
      await get("scrape", { target: `redis://${user}${host}:${port}` });
    await foreignServer.stop();
    expect(receivedCommands).toContain("CLIENT SETNAME redis_exporter");
    expect(receivedCommands.join("\n")).not.toContain(secret);

    const masterScrapeQuery = {
      target: `redis://${master.host}:${master.port}`,
      "check-single-keys": "confidential",
    };
    expect(await get("scrape", masterScrapeQuery)).toMatch(/NOAUTH/);
  });

  it.skipIf(isNonRoot)(
    "is not sent by Vedette to another user's process that listens on a stopped node's port",
    async () => {
      const [, another, node] = cluster.listDataNodeIds();
      const sentinel = cluster.listSentinelIds().at(-1);
      if (another === undefined || node === undefined || sentinel === undefined)
        throw new Error("the test requires three data nodes and a Sentinel");
      for (const id of [sentinel, node]) expect((await runInline("stop", id, "--yes")).code).toBe(0);
      const foreignListeners = await Promise.all(
        [sentinel, node].map((id) => ForeignListener.listen(requireNode(cluster.topology, id).port)),
      );
      try {
        const { findings } = JSON.parse(run("status", "--json").out) as { findings: Finding[] };
        const finding = findings.find(({ code }) => code === "FOREIGN_LISTENER");
        expect(finding?.message).toMatch(
          /and 1 more address are in use by .* of another user .*send their passwords to it/,
        );
        for (const command of ["doctor", `connect ${node} -- PING`])
          expect([command, run(...command.split(" ")).code]).toEqual([command, 1]);
        await cluster.kill(another);
        await cluster.start(another); // safe start also queries the Sentinels
        const isBack = ({ node: id, link }: { node: string; link: string | null }) =>
          id === another && link === "up";
        await cluster.waitFor(`${another} is back`, ({ nodes }) => nodes.some(isBack));
      } finally {
        await Promise.all(foreignListeners.map((listener) => listener.stop()));
      }
      // Sentinels cannot check which user owns a port, so their connections are excluded. See
      // docs/concepts/threat-model.md.
      const sentByVedette = foreignListeners
        .flatMap((listener) => listener.getReceivedText())
        .filter((received) => !received.includes("sentinel-"));
      expect(sentByVedette.filter((received) => received.includes(secret))).toEqual([]);
      for (const id of [sentinel, node]) expect((await runInline("start", id)).code).toBe(0);
      await cluster.waitForConvergence();
    },
  );

  it("does not prevent a failover or the old master from rejoining", async () => {
    const before = await cluster.getMaster();
    const result = run("test-failover", "--yes");
    expect(result.code, result.out + result.err).toBe(0);
    const snapshot = await cluster.waitForConvergence();
    expect(snapshot.master?.node).not.toBe(before);
    expect(run("backup").code).toBe(0);
  });

  it("does not appear in process arguments, logs, command output or files that other users can read", async () => {
    const commands = [
      ["status"],
      ["config", "show"],
      ["health"],
      ["history"],
      ["backup", "list"],
      ["validate"],
    ];
    for (const args of commands) {
      const { out, err } = run(...args, "--json");
      expect(out + err, args.join(" ")).not.toContain(secret);
    }
    for (const file of listFilesRecursively(cluster.dir)) {
      // The supervisor may have renamed a temporary file since it was listed.
      if (!readText(file)?.includes(secret)) continue;
      expect(statSync(file).mode & 0o077, file).toBe(0);
      expect(file).not.toMatch(/\.log$|history|\/plans\/|\/backups\//);
    }
    const commandLines = readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .map(readCommandLine);
    expect(commandLines.filter((line) => line.includes(secret))).toEqual([]);
    expect(
      commandLines.filter((line) => line.includes(String(cluster.topology.redis.nodes[0].port))),
    ).not.toEqual([]);
  });

  it("is deleted by clean", () => {
    const path = getSecretFilePath(cluster.topology.security.password) ?? "";
    expect(run("clean", "--yes").code).toBe(0);
    expect(statSync(path, { throwIfNoEntry: false })).toBeUndefined();
  });
});

function readCommandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return ""; // the process has just exited
  }
}

function listFilesRecursively(dir: string): string[] {
  return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (entry.isDirectory()) return listFilesRecursively(path);
    return entry.isFile() ? [path] : [];
  });
}
