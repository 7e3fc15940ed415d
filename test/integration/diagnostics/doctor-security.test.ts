import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { restartNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";
import { DoctorHarness } from "../../support/clusters/doctor-harness.ts";

let cluster: LiveCluster;
let harness: DoctorHarness;

beforeAll(async () => {
  cluster = await LiveCluster.createAndStart("security: { auth: acl, tls: on }\n");
  await cluster.waitForConvergence();
  harness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]);
});
afterAll(() => cluster.destroy());

const setConfig = (node: string, ...settings: string[]) => cluster.call(node, "CONFIG", "SET", ...settings);

describe("vedette doctor with ACL users and TLS", () => {
  it("reports REPLICATION_AUTH_MISMATCH before the replication link breaks, and REPLICA_LINK_DOWN afterward", async () => {
    await setConfig("redis-slave-1", "masterauth", "outdated");
    const loginFinding = await harness.waitForOnlyFinding("REPLICATION_AUTH_MISMATCH redis-slave-1");
    expect(JSON.stringify(loginFinding)).not.toContain("outdated");
    await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
    const linkFinding = await harness.waitForOnlyFinding("REPLICA_LINK_DOWN redis-slave-1");
    expect(linkFinding.message).toContain(
      "its replication credentials (masteruser, masterauth) do not match the cluster's",
    );
    await cluster.call("redis-master", "ACL", "LOG", "RESET");
    await harness.applyRemedy(linkFinding);
    await cluster.waitForConvergence();
    await cluster.call("redis-master", "ACL", "LOG", "RESET"); // the replica may have retried in between
    await harness.waitForBaseline();
  });

  it("reports and fixes REPLICA_LINK_DOWN for a replica that connects without TLS", async () => {
    await setConfig("redis-slave-2", "tls-replication", "no");
    await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
    await harness.applyRemedy(
      await harness.waitForOnlyFinding("REPLICA_LINK_DOWN redis-slave-2", /tls-replication/),
    );
    await harness.waitForBaseline();
  });

  it("reports and fixes PLAINTEXT_PORT_OPEN when a plaintext port is open", async () => {
    await setConfig("redis-slave-1", "port", String(await reserveTestPorts(1)));
    await harness.applyRemedy(await harness.waitForOnlyFinding("PLAINTEXT_PORT_OPEN redis-slave-1"));
    await harness.waitForBaseline();
  });

  it("reports NODE_AUTH for a Sentinel and a node after the operator password is changed manually", async () => {
    const [sentinel, node] = ["redis-sentinel-2", "redis-slave-2"];
    for (const id of [sentinel, node])
      await cluster.call(id, "ACL", "SETUSER", "operator", "resetpass", ">another one");
    expect((await harness.waitForFinding(`NODE_AUTH ${sentinel}`)).action).toContain(
      `vedette restart ${sentinel}`,
    );
    expect((await harness.waitForFinding(`NODE_AUTH ${node}`)).action).toContain(`vedette restart ${node}`);
    for (const id of [sentinel, node]) await restartNode(cluster.ctx, id);
    await cluster.waitForConvergence();
    await harness.waitForBaseline();
  });

  it("reports USERS_DIFFER before a failover exposes the difference to clients", async () => {
    await cluster.call("redis-slave-1", "ACL", "DELUSER", "app");
    await harness.applyRemedy(
      await harness.waitForOnlyFinding("USERS_DIFFER redis-slave-1", /has no ACL user for app/),
    );
    await harness.waitForBaseline();
    await cluster.call("redis-slave-2", "ACL", "SETUSER", "app", "+flushall");
    await harness.applyRemedy(
      await harness.waitForOnlyFinding(
        "USERS_DIFFER redis-slave-2",
        /differs from the other nodes in the ACL rules/,
      ),
    );
    await harness.waitForBaseline();
    // Only a minority of the nodes has the correct ACL rules.
    for (const node of ["redis-master", "redis-slave-1"])
      await cluster.call(node, "ACL", "SETUSER", "app", "off");
    expect(
      (await harness.waitForFinding("USERS_DIFFER redis-slave-1", /rejects the configured password for app/))
        .severity,
    ).toBe("error");
    await harness.applyRemedy(await harness.waitForFinding("USERS_DIFFER redis-slave-1"));
    await harness.applyRemedy(await harness.waitForFinding("USERS_DIFFER redis-master"));
    await harness.waitForBaseline();
    await cluster.call("redis-slave-2", "ACL", "SETUSER", "guest", "on", "nopass", "+@all", "~*");
    const passwordless = await harness.waitForOnlyFinding(
      "USERS_DIFFER redis-slave-2",
      /accepts guest without a password/,
    );
    expect(passwordless).toMatchObject({ severity: "error", fix: null });
    await cluster.call("redis-slave-2", "ACL", "DELUSER", "guest");
    await harness.waitForBaseline();
  });

  it("reports PASSWORD_NOT_APPLIED after a password file is edited", async () => {
    const file = join(cluster.topology.stateDir, "secrets/app");
    writeFileSync(file, "manually-set-password\n");
    const reloadedHarness = harness.withCluster(LiveCluster.open(cluster.dir));
    const finding = await reloadedHarness.waitForOnlyFinding(
      "PASSWORD_NOT_APPLIED",
      /reject the password of user app/,
    );
    expect(finding.message).toContain(file);
    expect(JSON.stringify(finding)).not.toContain("manually-set-password");
    expect(finding.action).toMatch(/^run vedette up to apply it,/);
    expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code).toBe(0);
    await reloadedHarness.waitForBaseline();
  });

  it("prints no passwords", async () => {
    const result = await runVedetteInProcess(cluster.dir, "doctor", "--json");
    const { passwords } = cluster.ctx.secrets;
    expect(Object.values(passwords ?? {}).length).toBeGreaterThan(0);
    for (const password of Object.values(passwords ?? {}))
      expect(result.out + result.err).not.toContain(password);
  });
});
