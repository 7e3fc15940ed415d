import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { spawnVedette, waitForHealthSuccess } from "../../support/cli.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { unpackArchive } from "../../support/unpack-archive.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let hosts: LoopbackHosts;

beforeAll(async () => {
  hosts = await LoopbackHosts.create();
  await runOk("up");
});
beforeEach(() => waitForHealthSuccess(hosts.getHostDir("a")));
afterAll(() => hosts.destroy());

async function runOk(...args: string[]): Promise<string> {
  const { code, out, err } = await hosts.run("a", ...args);
  expect(code, `${args.join(" ")}:\n${out}${err}`).toBe(0);
  return out;
}

async function getStatus(): Promise<StatusJson> {
  return JSON.parse((await hosts.run("a", "status", "--json")).out) as StatusJson;
}

async function waitUntil(description: string, condition: () => Promise<boolean>): Promise<void> {
  await waitFor(description, condition, { timeoutMs: 60_000, intervalMs: 200 });
}

it("lists the processes and logs of every host", async () => {
  const { nodes, sentinels } = await getStatus();
  const processes = [...nodes, ...sentinels];
  expect(processes.filter(({ hostName }) => hostName === "c").map(({ node }) => node)).toEqual([
    "redis-c",
    "redis-sentinel-c",
  ]);
  expect(processes.filter(({ pid }) => pid === null)).toEqual([]);
  const logs = await runOk("logs", "supervisor", "--lines", "all");
  for (const name of hosts.names) expect(logs).toContain(`supervisor-${name} `);
});

it("puts every host's files into the support bundle, and no secret of any host", async () => {
  const paths = getStatePaths(hosts.getTopology("c"));
  const agentKey = readFileSync(join(hosts.getHostDir("c"), "agent.key"), "utf8").trim();
  const password = hosts.openContext("c").access.password ?? "";
  const secrets = [agentKey, password, "secret-in-a-launch-file", "secret-only-on-c"];
  appendFileSync(join(paths.run, "supervisor.launch"), "# secret-in-a-launch-file\n");
  appendFileSync(join(paths.root, "secrets", "unshared"), "secret-only-on-c\n");
  appendFileSync(paths.log("supervisor"), `leaked ${agentKey} and ${password} and secret-only-on-c\n`);
  const archive = join(hosts.dir, "bundle.tar.gz");
  await runOk("support-bundle", "--out", archive);
  const files = unpackArchive(archive, hosts.dir);
  for (const name of hosts.names)
    for (const file of ["facts.json", "host.json", "state/files.txt", "state/cluster-id.json"])
      expect([...files.keys()]).toContain(`hosts/${name}/${file}`);
  expect(files.get("logs/supervisor-c.log")).toContain("leaked ");
  expect(files.get("hosts/c/state/files.txt")).toContain("cluster-state/state.json");
  expect([...files.keys()].filter((name) => /(?:cluster-state|peers)\/|\.launch$|\.key$/.test(name))).toEqual(
    [],
  );
  for (const secret of secrets)
    expect([...files].filter(([, text]) => text.includes(secret)).map(([name]) => name)).toEqual([]);
});

it("reports a stopped agent, and says that its host's logs are missing", async () => {
  onTestFinished(() => hosts.boot("c"));
  await hosts.kill("c", "agent");
  const status = await getStatus();
  expect(status.findings.filter(({ severity }) => severity !== "info")).toMatchObject([
    { code: "AGENT_DOWN" },
  ]);
  expect(status.writes.ok).toBe(true);
  expect(await hosts.run("a", "logs")).toMatchObject({
    code: 1,
    err: expect.stringContaining("cannot read the logs of host c"),
  });
  await runOk("logs", "redis-b");
  expect((await hosts.run("a", "doctor")).out).toContain("AGENT_DOWN");
});

it("keeps the master down during a failover test, and starts it afterwards", async () => {
  const result = JSON.parse(await runOk("test-failover", "--yes", "--json")) as unknown;
  expect(result).toMatchObject({ ok: true, scenarios: [{ id: "kill", runs: [{ missing: [] }] }] });
});

it("restarts the supervisors and the nodes when a drill is killed", async () => {
  const drill = spawnVedette(hosts.getHostDir("a"), "drill", "supervisor-loss", "--yes");
  onTestFinished(() => void drill.kill("SIGKILL"));
  const { runtime } = hosts.openContext("b");
  const isNodeStopped = async () => (await runtime.nodes.inspect()).some(({ state }) => state === "stopped");
  await waitUntil("the drill has killed the master", isNodeStopped);
  drill.kill("SIGKILL");
  await once(drill, "exit");
  expect((await getStatus()).hosts.map(({ supervisor }) => supervisor)).toEqual([
    "stopped",
    "stopped",
    "stopped",
  ]);
  await waitUntil("everything runs again", async () => {
    const status = await getStatus();
    const areNodesUp = status.nodes.every(({ state }) => state === "up");
    return (
      areNodesUp &&
      status.writes.ok === true &&
      status.hosts.every(({ supervisor }) => supervisor === "running")
    );
  });
});
