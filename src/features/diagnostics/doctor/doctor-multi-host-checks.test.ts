import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import {
  createClusterDiagnostics,
  HEALTHY_HOST_DIAGNOSTICS,
} from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import { buildHostsSnapshot } from "../../../../test/support/fixtures/hosts-snapshot.ts";
import type { InspectedHost } from "../../../cluster/status/diagnostic-data.ts";
import { createDoctorContext } from "./diagnosis.ts";
import { diagnoseHost } from "./doctor-host-checks.ts";
import { diagnoseReplication } from "./doctor-replication-checks.ts";

function diagnoseHosts(overrides: Record<string, Partial<InspectedHost>>): string[] {
  const { topology, snapshot } = buildHostsSnapshot();
  const hosts = topology.hosts.map(({ name }) => ({
    ...HEALTHY_HOST_DIAGNOSTICS,
    name,
    build: "1.0.0 (abc)",
    configHash: "111",
    bootState: "enabled",
    fileLimit: null,
    disk: null,
    time: 0,
    clockAheadMs: 0,
    ...overrides[name],
  }));
  const diagnostics = createClusterDiagnostics(buildDefaultCluster(), {}, { hosts, installed: null });
  return diagnoseHost(createDoctorContext(topology, snapshot, diagnostics)).map(
    ({ code, message }) => `${code} ${message}`,
  );
}

describe("doctor's checks of several hosts", () => {
  it("reports nothing when the hosts are healthy and equal", () => {
    expect(diagnoseHosts({})).toEqual([]);
  });

  it("names all hosts that have the same kernel setting in one finding", () => {
    expect(diagnoseHosts({ b: { overcommit: 0 }, c: { overcommit: 0, hugePages: "always" } })).toEqual([
      expect.stringMatching(/^OVERCOMMIT_OFF on hosts b, c: vm.overcommit_memory is 0/),
      expect.stringMatching(/^HUGE_PAGES on host c: /),
    ]);
  });

  it("reports a host whose clock differs", () => {
    expect(diagnoseHosts({ c: { clockAheadMs: -5_000 } })).toEqual([
      expect.stringMatching(/^CLOCK_SKEW the clock of host c is .* behind that of host a$/),
    ]);
  });

  it("reports different builds, different configurations and a disabled target", () => {
    expect(
      diagnoseHosts({ a: { build: "1.1.0 (def)" }, b: { configHash: "222", bootState: "disabled" } }),
    ).toEqual([
      "HOSTS_DIFFER the hosts run different builds of Vedette: 1.1.0 (def) on host a; 1.0.0 (abc) on hosts b, c",
      "HOSTS_DIFFER the hosts use different copies of vedette.yaml: hash 111 on hosts a, c; hash 222 on host b",
      "UNITS_DISABLED vedette@mymaster.target is disabled on host b",
    ]);
  });
});

it("advises killing a proxy as the server user, which has reported the PID", () => {
  const { topology, snapshot } = buildHostsSnapshot();
  const proxy = {
    node: "redis-proxy-a",
    hostName: "a",
    pid: 22,
    url: "",
  } as (typeof snapshot.auxServices)[number];
  const nodes = topology.redis.nodes.map(({ id }) => ({
    ...createClusterDiagnostics(buildDefaultCluster()).nodes[0]!,
    node: id,
  }));
  const diagnostics = createClusterDiagnostics(
    buildDefaultCluster(),
    {},
    { nodes, nonRoutingProxies: [proxy.node] },
  );
  const findings = diagnoseReplication(
    createDoctorContext(topology, { ...snapshot, auxServices: [proxy] }, diagnostics),
  );
  expect(findings.find(({ code }) => code === "PROXY_NOT_ROUTING")?.action).toContain(
    "sudo -u vedette-server kill -9 22",
  );
});
