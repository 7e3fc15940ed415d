import { beforeAll, describe, expect, it, vi } from "vitest";
import { FRAMEWORK_DRIVERS } from "../../support/client-examples/framework-drivers.ts";
import {
  FRAMEWORK_FAULTS,
  installFrameworks,
  listFrameworkUsers,
  renderFrameworkYaml,
  runFrameworkTrial,
} from "../../support/client-examples/framework-trial.ts";
import { withTrialCluster } from "../../support/client-examples/live-trial.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";

// The hooks download packages and wait for redelivered jobs.
vi.setConfig({ hookTimeout: 600_000 });

beforeAll(installFrameworks);

describe.each(FRAMEWORK_FAULTS)("the framework recipes with ACL users and TLS after a %s", (fault) => {
  // The other faults cover the standard user.
  const users = `redis: { port: BASE, replicas: 2, config: { user: ${JSON.stringify(listFrameworkUsers())} } }\n`;
  const yaml = renderFrameworkYaml() + (fault === "switchover" ? users : "");
  const getOutcomes = useSharedFixture(
    () => withTrialCluster(yaml, (cluster) => runFrameworkTrial(cluster, fault)),
    async () => {},
  );

  it.for(FRAMEWORK_DRIVERS)("$name resumes on the new master", ({ name, stores }) => {
    const outcome = getOutcomes().get(name);
    // The other faults can lose writes, and a split vote can make them last longer than the recipes retry.
    const guarantees = fault === "switchover" && stores !== "nothing" ? { errors: [], lost: 0 } : {};
    expect(outcome, JSON.stringify(outcome)).toMatchObject({ hasRecovered: true, ...guarantees });
  });
});
