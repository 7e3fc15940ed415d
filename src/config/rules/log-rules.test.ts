import { expect, it } from "vitest";
import { listTopologyProblems, parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { renderSystemdUnit } from "../../features/lifecycle/systemd-unit.ts";
import { renderSandboxConfig } from "../sandbox-config.ts";
import { getLogFileMode } from "../settings/log-settings.ts";

it.each([
  ["logs: { dir: /l, group: -x }", "logs.group: must be the name or ID of a group"],
  ["logs: { group: adm }", "logs.group: requires logs.dir"],
  ["logs: { dir: . }", "logs.dir: overlaps"],
  ["logs: { dir: .vedette/mymaster/log }", "logs.dir: overlaps"],
  ["logs: { dir: backups }", "logs.dir: overlaps"],
  ["runtime: kubernetes\nlogs: { dir: /l }", "logs.dir: does not apply on Kubernetes"],
  ["security: off\nmonitoring: { metricsBind: 0.0.0.0 }", "monitoring.metricsBind: requires authentication"],
  ["monitoring: { metricsBind: 0.0.0.0 }", "monitoring.metricsBind: would receive its token in clear text"],
])("rejects %j", (text, problem) => {
  expect(listTopologyProblems(text)).toEqual([expect.stringContaining(problem)]);
});

it.each([
  ["group: adm", 0o640],
  ["", 0o600],
])("derives the file mode from %j", (keys, mode) => {
  expect(getLogFileMode(parseTestTopology(`logs: { dir: /l, ${keys} }`).topology.logs)).toBe(mode);
});

it("keeps a drill's sandbox out of the log directory", () => {
  const text = "logs: { dir: /l, group: adm }";
  const sandbox = renderSandboxConfig(text, parseTestTopology(text).topology, 21_000, false);
  expect(parseTestTopology(sandbox).topology.logs.dir).toBeNull();
});

it("does not let a drill's sandbox serve metrics to other hosts", () => {
  const text = "security: on\nmonitoring: { metricsBind: 0.0.0.0 }";
  const sandbox = renderSandboxConfig(text, parseTestTopology(text).topology, 21_000, true);
  expect(parseTestTopology(sandbox).topology.monitoring).toMatchObject({ metricsBind: null });
});

it("makes the systemd unit wait for the mount of the log directory", () => {
  const { topology } = parseTestTopology("logs: { dir: /mnt/logs }");
  const unit = renderSystemdUnit(topology, { node: "/node", vedette: "/vedette", path: [], user: "redis" });
  expect(unit).toMatch(/^RequiresMountsFor=.* "\/mnt\/logs"$/m);
});
