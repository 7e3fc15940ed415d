import { spawnSync } from "node:child_process";
import { expect } from "vitest";

/** Why a test that filters packets is left out, or null. As root it is not: CI must be able to. */
export const firewallSkipReason = process.getuid?.() === 0 ? null : "needs root for iptables";

/** Does `work` while packets that match `rule` (`INPUT -p tcp --dport 7000 -j DROP`) are treated so. */
export async function withFirewallRule(rule: string, work: () => Promise<void>): Promise<void> {
  const runIptables = (action: string) =>
    spawnSync("iptables", ["-w", action, ...rule.split(" ")], { encoding: "utf8" });
  expect(runIptables("-I")).toMatchObject({ status: 0, stderr: "" });
  const deleteRule = () =>
    expect(runIptables("-D"), `iptables -D ${rule}`).toMatchObject({ status: 0, stderr: "" });
  await work().finally(deleteRule);
}
