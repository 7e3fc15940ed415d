import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { VERSION_FINDING_CODES } from "../../support/doctor-harness.ts";
import { pollUntil } from "../../../src/base/clock.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { withFirewallRule, firewallSkipReason } from "../../support/firewall.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

// Covers the most common support questions: `vedette doctor` must report the cause and the fix, and the fix
// must work as printed.
let cluster: LiveCluster;

beforeAll(async () => {
  // Sentinels correct a wrong role after four publish periods (8 s here), which gives `doctor` time to see it
  // first.
  cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 2, config: { maxmemory: 256mb } }
sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 10s, periods: { info: 500ms } }
`);
  await cluster.waitForConvergence();
});
afterAll(() => cluster.destroy());

/** Runs `vedette doctor` until its output contains the finding `code`, and returns the output as one line. */
async function waitForDoctorFinding(code: string): Promise<string> {
  let last = "";
  const output = await pollUntil(
    async () => {
      last = (await runVedetteInProcess(cluster.dir, "doctor")).out;
      return last.includes(code) ? last : null;
    },
    { timeoutMs: 30_000, intervalMs: 250 },
  );
  expect(output, last).not.toBeNull();
  return collapseWhitespace(last);
}

function collapseWhitespace(text: string): string {
  return text.replaceAll(/\s+/g, " ");
}

/** Waits until no warning or error remains except `SUPERVISOR_DOWN`. These tests run without a supervisor. */
async function expectResolved(): Promise<void> {
  let problemCodes: string[] = [];
  const resolved = await pollUntil(
    async () => {
      const { out } = await runVedetteInProcess(cluster.dir, "doctor", "--json");
      const { findings } = JSON.parse(out) as { findings: { code: string; severity: string }[] };
      problemCodes = findings.filter(({ severity }) => severity !== "info").map(({ code }) => code);
      return problemCodes.every((code) => code === "SUPERVISOR_DOWN" || VERSION_FINDING_CODES.has(code))
        ? true
        : null;
    },
    { timeoutMs: 60_000, intervalMs: 500 },
  );
  expect(resolved, problemCodes.join(", ")).toBe(true);
}

/** Runs each distinct command in the `doctor` output that matches `pattern`. */
async function runPrintedCommands(output: string, pattern: RegExp): Promise<void> {
  const commands = new Set([...output.matchAll(pattern)].map(([command]) => command));
  expect(commands.size, output).toBeGreaterThan(0);
  for (const command of commands) {
    const { code, err } = await runVedetteInProcess(cluster.dir, ...command.split(" ").slice(1));
    expect(code, `${command}: ${err}`).toBe(0);
  }
}

describe("vedette doctor on common issues", () => {
  it("diagnoses and fixes a replica that does not connect to its master", async () => {
    await cluster.call("redis-slave-2", "REPLICAOF", "nowhere.invalid", "6379");
    const output = await waitForDoctorFinding("REPLICA_WRONG_MASTER");
    expect(output).toContain("replicates from nowhere.invalid:6379, expected redis-master");
    await runPrintedCommands(output, /vedette restart redis-slave-2/g);
    await expectResolved();
  });

  it("diagnoses and fixes Sentinels that cannot fail over without a quorum", async () => {
    const old = await cluster.getMaster();
    await cluster.kill("redis-sentinel-2", "redis-sentinel-3", old);
    const output = await waitForDoctorFinding("NO_QUORUM");
    expect(output).toContain(`NODE_DOWN ${old} is not running`);
    await runPrintedCommands(output, /vedette up/g);
    await expectResolved();
  });

  it.skipIf(firewallSkipReason !== null)("diagnoses a replica that lags because of packet loss", async () => {
    const master = await cluster.getMaster();
    const [from, to] = await getReplicationPorts(master);
    const packetLossRule = `INPUT -p tcp --sport ${from} --dport ${to} -m statistic --mode random --probability 0.6 -j DROP`;
    await withFirewallRule(packetLossRule, async () => {
      await writeLargeValues(master);
      const output = await waitForDoctorFinding("REPLICA_LAGS");
      expect(output).toContain("the replica or the network cannot keep up with the write rate");
    });
    await expectResolved();
  });

  it("diagnoses high memory usage, which raising maxmemory resolves", async () => {
    await writeLargeValues(await cluster.getMaster());
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace("256mb", "40mb"));
    const up = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor", "--accept", "eviction");
    expect(up.code, up.err).toBe(0);
    const output = await waitForDoctorFinding("MEMORY_HIGH");
    expect(output).toMatch(/MiB of 40(\.0)? MiB maxmemory/);
    expect(output).toContain("raise maxmemory in vedette.yaml, then run `vedette up`");
    writeFileSync(file, text);
    expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code).toBe(0);
    await expectResolved();
  });
});

/** Writes about 40 MB. Repeated calls overwrite the same keys. */
async function writeLargeValues(master: string): Promise<void> {
  for (let n = 0; n < 40; n += 1) await cluster.call(master, "SET", `much:${n}`, "x".repeat(2 ** 20));
}

/** Returns the master's port and the replica's port of the master's first replication connection. */
async function getReplicationPorts(master: string): Promise<[string, string]> {
  const list = String(await cluster.call(master, "CLIENT", "LIST", "TYPE", "replica"));
  const [, replicaPort = "", masterPort = ""] = /addr=\S+:(\d+) laddr=\S+:(\d+)/.exec(list) ?? [];
  return [masterPort, replicaPort];
}
