import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import { partition, signalDataNode } from "../support/hosts/host-faults.ts";
import { HostWriters } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { startWebhookSink, type NotificationSink } from "../support/fakes/notification-sinks.ts";
import { liveOrdinaryMonth, MONTH_REDIS_CONFIG, MONTH_YAML } from "../support/load/ordinary-month.ts";
import { CAN_INJECT_FAULTS, SSH_CONFIG, runScriptOnHost } from "../support/hosts/test-hosts.ts";
import { readHostsAccess } from "../workload/read-access.ts";

/** Without the check between two reboots, writes stop for most of a minute. */
const MAX_WRITE_GAP_MS = 15_000;

describe.runIf(CAN_INJECT_FAULTS)("a month of ordinary life on hosts", () => {
  const cluster = new HostsCluster();
  let hook: NotificationSink;
  beforeAll(async () => {
    hook = await startWebhookSink("0.0.0.0");
    const { stdout } = await promisify(execFile)("ssh", ["-F", SSH_CONFIG, "-G", "host-1"]);
    const subnet = /^hostname (\d+\.\d+\.\d+)\./m.exec(stdout)?.[1];
    const webhook = `http://${subnet}.254:${hook.port}/`;
    const alerts = "{ VedetteMemoryLow: off }"; // the hosts share this machine's memory
    await cluster.create(
      `${MONTH_YAML}redis: { config: ${MONTH_REDIS_CONFIG} }\nmonitoring: { prometheus: on, alertmanager: { webhook: "${webhook}" }, alerts: ${alerts} }`,
    );
  });
  afterAll(async () => {
    hook.close();
    await cluster.destroy();
  });

  async function withWrites(work: () => Promise<unknown>): Promise<void> {
    const writers = await HostWriters.start(cluster);
    try {
      await work();
      await cluster.vedette("health", "--wait", "2m");
      await writers.waitForWrites();
      const { lost, longestGapMs } = await writers.stopAndVerify(cluster);
      expect(lost).toEqual([]);
      expect(longestGapMs).toBeLessThan(MAX_WRITE_GAP_MS);
    } finally {
      await writers.stop();
    }
  }

  /** Runs the playbook of the guide that reboots the hosts. */
  async function runRebootPlaybook(): Promise<void> {
    const guide = readFileSync("docs/guides/hosts.md", "utf8");
    const playbook = /```yaml\n(- hosts: redis\n[^`]+)```/.exec(guide)?.[1] ?? "";
    const cli = [process.execPath, resolve("dist/vedette.js")].map(shellQuote).join(" ");
    writeFileSync(join(cluster.dir, "reboot.yaml"), playbook);
    writeFileSync(join(cluster.dir, "inventory"), `[redis]\n${cluster.hosts.join("\n")}\n`);
    writeFileSync(join(cluster.dir, "vedette"), `#!/bin/sh\nexec ${cli} "$@"\n`, { mode: 0o755 });
    const env = { ...process.env, PATH: `${cluster.dir}:${process.env["PATH"]}`, LC_ALL: "C.UTF-8" };
    const args = ["--inventory", "inventory", `--ssh-common-args=-F ${SSH_CONFIG}`, "reboot.yaml"];
    // Ansible refuses pipes that do not block.
    const command = `ansible-playbook ${args.map(shellQuote).join(" ")} </dev/null >ansible.log 2>&1 || { cat ansible.log >&2; exit 1; }`;
    await promisify(execFile)("sh", ["-c", command], { cwd: cluster.dir, env });
  }

  it("tells the operator only about the real loss", { timeout: 2_400_000 }, async () => {
    for (const host of cluster.hosts)
      await runScriptOnHost(
        host,
        "command -v python3 || apt-get install --yes -qq --no-install-recommends python3",
      );
    await liveOrdinaryMonth({
      access: await readHostsAccess(cluster),
      run: (...args) => cluster.run(...args),
      notifications: hook.received,
      watchWork: withWrites,
      patch: async () => {
        await withWrites(runRebootPlaybook);
        const history = await runScriptOnHost(
          await cluster.getMasterHost(),
          `cat ${cluster.topology.stateDir}/history.jsonl`,
        );
        expect(history.split("\n").findLast((line) => line.includes('"kind":"failover"'))).toContain(
          '"onRequest":true',
        );
      },
      kill: (node) =>
        signalDataNode(cluster, cluster.hosts.find((host) => cluster.getNode(host) === node) ?? "", "KILL"),
      loseWrites: async () => {
        const writers = await HostWriters.start(cluster);
        const { master } = writers;
        await partition([await cluster.getMasterHost()], () => writers.waitForFailover(master));
        await writers.stop();
      },
    });
  });
});
