import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { measureWritesOnHosts } from "../support/host-writers.ts";
import { HostsCluster } from "../support/hosts-cluster.ts";
import { CAN_INJECT_FAULTS, controlHost } from "../support/test-hosts.ts";

describe.runIf(CAN_INJECT_FAULTS)("host failures", () => {
  const cluster = new HostsCluster();

  beforeAll(() => cluster.create());
  afterAll(() => cluster.destroy());

  it("loses no write when the master's host reboots", async () => {
    const host = await cluster.getMasterHost();
    const { lost } = await measureWritesOnHosts(cluster, () => controlHost("reboot", host));
    expect(lost).toEqual([]);
    expect(await cluster.getMasterHost()).not.toBe(host);
  });
});
