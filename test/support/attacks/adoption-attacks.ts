import { expect, onTestFinished } from "vitest";
import { ACL_USERS } from "../../../src/config/acl-users.ts";
import { createAnonymousLogin, probeAccess, findLeakedLogins, type LoginAttempt } from "./access-probe.ts";
import { LiveCluster } from "../live-cluster.ts";
import {
  ExternalServer,
  startFakeSentinel,
  runCliWithPassword,
  waitForText,
} from "../servers/external-deployment.ts";
import { SECURITY_MODES, type SecurityModeName, type AttackerPrivilege } from "./threat-model.ts";

/** Credentials that the adopted server injects through its replication stream. */
const INJECTED_LOGINS: LoginAttempt[] = [
  { username: "operator", password: "planted" },
  { username: "default", password: "planted" },
  { username: "thief", password: "planted" },
];

/**
 * Starts an empty cluster and an external server for one attack. Attacks cannot share a cluster, because only
 * an empty cluster can adopt.
 */
async function startClusterAndServer(
  mode: SecurityModeName,
): Promise<{ cluster: LiveCluster; external: ExternalServer }> {
  const cluster = await LiveCluster.createAndStart(`security: ${SECURITY_MODES[mode]}\n`);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const passwords = {
    off: null,
    password: cluster.ctx.access.password,
    acl: "old-admin",
    "acl and tls": "old-admin",
  };
  return { cluster, external: await ExternalServer.startNode(passwords[mode]) };
}

/**
 * Returns the access gained by a client of the external server that announces its own address as a Sentinel
 * before `adopt --yes` runs.
 */
export async function attackWithForgedSentinel(mode: SecurityModeName): Promise<AttackerPrivilege[]> {
  const { cluster, external } = await startClusterAndServer(mode);
  const forged = await startFakeSentinel(external, cluster.topology.name);
  const { code } = await runCliWithPassword(cluster.dir, external.password, "adopt", external.name);
  expect(forged.received()).not.toContain("AUTH");
  expect(code).toBe(1);
  return probeAccess(cluster, findLeakedLogins(cluster, forged.received()));
}

/**
 * Returns the access gained by a malicious adopted server that records every password it can receive and
 * injects ACL users through its replication stream.
 * @param when whether to measure the access during the adoption or after `adopt --rollback`
 */
export async function attackAsAdoptedServer(
  mode: SecurityModeName,
  when: "during" | "after",
): Promise<AttackerPrivilege[]> {
  const { cluster, external } = await startClusterAndServer(mode);
  const adopted = await runCliWithPassword(cluster.dir, external.password, "adopt", external.name);
  if (cluster.topology.security.tls !== null) {
    expect(adopted).toMatchObject({ code: 1, err: expect.stringContaining("TLS") });
    // A cluster with TLS refuses to adopt before it sends any credentials.
    expect(await external.call("ACL", "USERS")).toEqual(["default"]);
    expect(await external.call("ACL", "LOG")).toEqual([]);
    return probeAccess(cluster, [createAnonymousLogin(cluster)]);
  }
  expect(adopted.code, adopted.err).toBe(0);
  const { passwords } = cluster.ctx.secrets;
  const knownLogins = findLeakedLogins(cluster, ACL_USERS.map((user) => passwords?.[user]).join());
  for (const { username } of INJECTED_LOGINS.filter(
    (login) => mode !== "off" || login.username !== "default",
  ))
    await external.call(
      "DEBUG",
      "REPLICATE",
      "ACL",
      "SETUSER",
      username ?? "",
      "on",
      ">planted",
      "~*",
      "+@all",
    );
  await waitForText(() => probeAccess(cluster, INJECTED_LOGINS.slice(-1)), "administer");
  if (when === "after") {
    const rollback = await runCliWithPassword(cluster.dir, external.password, "adopt", "--rollback");
    expect(rollback.code, rollback.out + rollback.err).toBe(0);
    // Skip `default` when authentication is off, because it then accepts any password.
    expect(
      await probeAccess(
        cluster,
        INJECTED_LOGINS.filter((login) => mode !== "off" || login.username !== "default"),
      ),
    ).toEqual([]);
  }
  return probeAccess(cluster, [createAnonymousLogin(cluster), ...knownLogins, ...INJECTED_LOGINS]);
}
