import { spawnSync } from "node:child_process";
import { expect } from "vitest";

/**
 * The reason to skip tests that filter packets, or null. They are never skipped for root, so a CI run without
 * a working iptables fails.
 */
export const firewallSkipReason = process.getuid?.() === 0 ? null : "needs root for iptables";

/**
 * Runs `work` with an iptables rule in place, such as `INPUT -p tcp --dport 7000 -j DROP`, and then deletes
 * the rule.
 */
export async function withFirewallRule(rule: string, work: () => Promise<void>): Promise<void> {
  const runIptables = (action: string) =>
    spawnSync("iptables", ["-w", action, ...rule.split(" ")], { encoding: "utf8" });
  expect(runIptables("-I")).toMatchObject({ status: 0, stderr: "" });
  const deleteRule = () =>
    expect(runIptables("-D"), `iptables -D ${rule}`).toMatchObject({ status: 0, stderr: "" });
  await work().finally(deleteRule);
}
