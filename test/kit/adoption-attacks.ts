import { expect, onTestFinished } from "vitest";
import { ACL_USERS } from "../../src/topology/users.ts";
import { createAnonymousLogin, probeAccess, findLeakedLogins, type LoginAttempt } from "./intruder.ts";
import { LiveCluster } from "./live-cluster.ts";
import { ExternalServer, startFakeSentinel, runCliWithPassword, waitForText } from "./old-deployment.ts";
import { SECURITY_MODES, type SecurityModeName, type AttackerPrivilege } from "./threats.ts";

/** Logins that the adopted server plants in its replication stream. */
const INJECTED_LOGINS: LoginAttempt[] = [
  { username: "operator", password: "planted" },
  { username: "default", password: "planted" },
  { username: "thief", password: "planted" },
];

/** Only an empty cluster can adopt, so each attack has its own. */
async function startClusterAndServer(
  mode: SecurityModeName,
): Promise<{ cluster: LiveCluster; old: ExternalServer }> {
  const cluster = await LiveCluster.createAndStart(`security: ${SECURITY_MODES[mode]}\n`);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const passwords = {
    off: null,
    password: cluster.ctx.access.password,
    acl: "old-admin",
    "acl and tls": "old-admin",
  };
  return { cluster, old: await ExternalServer.startNode(passwords[mode]) };
}

/** The powers of a client of the old server that announces its own address as a Sentinel before `adopt --yes`. */
export async function attackWithForgedSentinel(mode: SecurityModeName): Promise<AttackerPrivilege[]> {
  const { cluster, old: external } = await startClusterAndServer(mode);
  const forged = await startFakeSentinel(external, cluster.topology.name);
  const { code } = await runCliWithPassword(cluster.dir, external.password, "adopt", external.name);
  expect(forged.received()).not.toContain("AUTH");
  expect(code).toBe(1);
  return probeAccess(cluster, findLeakedLogins(cluster, forged.received()));
}

/** The powers of an adopted server that keeps every password it can receive and plants logins in its replication stream. */
export async function attackAsAdoptedServer(
  mode: SecurityModeName,
  when: "during" | "after",
): Promise<AttackerPrivilege[]> {
  const { cluster, old: external } = await startClusterAndServer(mode);
  const adopted = await runCliWithPassword(cluster.dir, external.password, "adopt", external.name);
  if (cluster.topology.security.tls !== null) {
    expect(adopted).toMatchObject({ code: 1, err: expect.stringContaining("TLS") });
    // A cluster with TLS refuses to adopt, before it has sent a login.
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
    const rollback = await runCliWithPassword(cluster.dir, external.password, "adopt", "--back");
    expect(rollback.code, rollback.out + rollback.err).toBe(0);
    // Without a password `default` accepts any.
    expect(
      await probeAccess(
        cluster,
        INJECTED_LOGINS.filter((login) => mode !== "off" || login.username !== "default"),
      ),
    ).toEqual([]);
  }
  return probeAccess(cluster, [createAnonymousLogin(cluster), ...knownLogins, ...INJECTED_LOGINS]);
}
