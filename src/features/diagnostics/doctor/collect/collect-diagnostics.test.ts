import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../../../test/support/fixtures/cluster-builder.ts";
import { diagnoseFixture } from "../../../../../test/support/fixtures/doctor-helpers.ts";
import { formatUnitOwnerComment, getSystemdUnitName } from "../../../lifecycle/systemd-unit.ts";
import type { Topology } from "../../../../config/topology.ts";
import { collectSystemdUnitDiagnostics } from "./collect-diagnostics.ts";
import { SYSTEM_UNIT_DIR } from "../../../lifecycle/systemd-service.ts";

describe("OUTSIDE_SERVICE", () => {
  const [MASTER, SENTINEL, SUPERVISOR] = [11, 12, 13];
  const fixture = createClusterBuilder()
    .master("redis-master", { pid: MASTER })
    .sentinel("redis-sentinel-1", { pid: SENTINEL })
    .supervisor({ running: true, pid: SUPERVISOR });
  const unit = getSystemdUnitName(fixture.topology);
  const IN_UNIT = `0::/system.slice/${unit}\n`;
  const IN_SESSION = "0::/user.slice/user-1000.slice/session-3.scope\n";
  let root: string;

  function write(path: string, text: string): void {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }

  function findWarning(topology: Topology = fixture.topology) {
    const service = collectSystemdUnitDiagnostics(topology, fixture.snapshot, root);
    return diagnoseFixture({ fixture, overrides: { service } }).find(
      ({ code }) => code === "OUTSIDE_SERVICE",
    );
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "vedette-service-"));
    mkdirSync(join(root, "run/systemd/system"), { recursive: true });
    write(join(SYSTEM_UNIT_DIR, unit), `${formatUnitOwnerComment(fixture.topology)}\n`);
    for (const pid of [MASTER, SENTINEL, SUPERVISOR]) write(`proc/${pid}/cgroup`, IN_SESSION);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("names the processes that remain in the login session", () => {
    expect(findWarning()).toMatchObject({
      severity: "warning",
      message: expect.stringMatching(/: redis-master, redis-sentinel-1, the supervisor$/),
      action: expect.stringMatching(/^kill 13 && sudo systemctl start .* && sudo systemctl restart /),
    });
  });

  it("reports nothing if all processes run in the unit, with cgroup v1 or v2", () => {
    for (const pid of [MASTER, SENTINEL]) write(`proc/${pid}/cgroup`, IN_UNIT);
    write(`proc/${SUPERVISOR}/cgroup`, `2:cpu:/\n1:name=systemd:/system.slice/${unit}\n`);
    expect(findWarning()).toBeUndefined();
  });

  it("names a process whose cgroup cannot be read", () => {
    for (const pid of [SENTINEL, SUPERVISOR]) write(`proc/${pid}/cgroup`, IN_UNIT);
    rmSync(join(root, `proc/${MASTER}/cgroup`));
    expect(findWarning()?.message).toMatch(/: redis-master$/);
  });

  it("reports nothing for containers", () => {
    expect(findWarning({ ...fixture.topology, runtime: "docker" })).toBeUndefined();
  });

  it.each(["run/systemd/system", SYSTEM_UNIT_DIR])("reports nothing without %s", (path) => {
    rmSync(join(root, path), { recursive: true });
    expect(findWarning()).toBeUndefined();
  });
});
