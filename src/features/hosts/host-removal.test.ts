import { expect, it, onTestFinished, vi } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { VedetteError } from "../../base/errors.ts";
import { planHostRemoval } from "./host-removal.ts";
import { planMembershipChange } from "./plan-membership.ts";
import type { Preflight } from "./preflight.ts";
import { SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

it.each([
  [["a"], 0],
  [["a", "b"], 1],
])("connects to a removed host that the hosts %j list %i times", async (listing, connections) => {
  const run = vi.spyOn(SshSession.prototype, "run").mockRejectedValue(new VedetteError("unreachable"));
  onTestFinished(() => run.mockRestore());
  const deployment = createTestDeployment();
  const { topology } = deployment;
  const previous = createTestDeployment("", "[a, b, c, root@vault]").topology;
  const hosts = topology.hosts.map(({ name }) => ({
    name,
    facts: createHostFacts(),
    deployed: listing.includes(name) ? previous : topology,
  }));
  const preflight = { deployment, hosts, membership: planMembershipChange(topology.hosts, hosts) };
  const invocation = { topology, options: {} } as WorkstationInvocation;
  expect((await planHostRemoval(invocation, preflight as unknown as Preflight)).lost).toEqual(["vault"]);
  expect(run).toHaveBeenCalledTimes(connections);
});
