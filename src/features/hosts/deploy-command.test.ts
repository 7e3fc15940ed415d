import { beforeEach, expect, it, vi } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/host-facts.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { connectToHosts, type WorkstationInvocation } from "./host-inspection.ts";
import { withProvisioningLock } from "./host-locks.ts";
import { planHostDeployment } from "./plan-deployment.ts";
import { planMembershipChange } from "./plan-membership.ts";
import { runPreflight, type Preflight } from "./preflight.ts";
import { deployFiles, installSoftware } from "./provision.ts";

// These modules use SSH.
vi.mock("./forward-command.ts");
vi.mock("./host-inspection.ts");
vi.mock("./host-locks.ts");
vi.mock("./preflight.ts");
vi.mock("./provision.ts");

const S3_CONFIG = "backup: { s3: { url: s3://backups } }";
const SIZE_CHANGE = 'change size: "large" → "small"';
const S3_WARNING = "replaces the S3 credentials on hosts a, b, c";

beforeEach(() => {
  vi.clearAllMocks();
  const current = createTestDeployment(`${S3_CONFIG}\nsize: large`);
  const deployment = { ...createTestDeployment(`${S3_CONFIG}\nsize: small`), environment: "new" };
  const facts = {
    ...createHostFacts(),
    contents: { "vedette.yaml": current.configText, environment: "old" },
  };
  const hosts = ["a", "b", "c"].map((name) => ({
    name,
    facts,
    deployed: current.topology,
    plan: planHostDeployment(deployment, name, "v1", facts),
  }));
  const membership = planMembershipChange(deployment.topology.hosts, hosts);
  const preflight = { deployment, hosts, membership, problems: [], restartOnlyChanges: [] };
  vi.mocked(runPreflight).mockResolvedValue(preflight as unknown as Preflight);
  vi.mocked(connectToHosts).mockResolvedValue({ connected: [], problems: [] });
  vi.mocked(withProvisioningLock).mockImplementation((_name, _sessions, _report, work) => work(() => {}));
});

/** Runs `up` without a terminal, and returns its output. */
async function runUp(options: CliOptions): Promise<string> {
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const invocation = {
    io: { out: print, log: print, interactive: false },
    options,
    topology: createTestDeployment().topology,
  };
  await runDeployingCommand(invocation as unknown as WorkstationInvocation, ["up"], true);
  return lines.join("\n");
}

it("changes no host until the replacement of the S3 credentials is confirmed", async () => {
  await expect(runUp({})).rejects.toThrow(S3_WARNING);
  expect(installSoftware).not.toHaveBeenCalled();
  expect(deployFiles).not.toHaveBeenCalled();
});

it.each([
  [{ dryRun: true }, 0],
  [{ dryRun: true, json: true }, 0],
  [{ yes: true }, 1],
])("shows the changed settings and the S3 warning with %j", async (options, deploymentCount) => {
  const output = (await runUp(options)).replaceAll("\\", "");
  expect(output).toContain(SIZE_CHANGE);
  expect(output).toContain(S3_WARNING);
  expect(deployFiles).toHaveBeenCalledTimes(deploymentCount);
});
