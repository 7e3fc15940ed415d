import { expect, onTestFinished } from "vitest";
import { USERS } from "../../src/topology/users.ts";
import { emptyHanded, powersOf, waysFrom, type Way } from "./intruder.ts";
import { LiveCluster } from "./live-cluster.ts";
import { ExternalServer, forgeSentinel, runWithLogin, waitForText } from "./old-deployment.ts";
import { MODES, type Mode, type Power } from "./threats.ts";

/** Logins that the adopted server plants in its replication stream. */
const PLANTED: Way[] = [
  { username: "operator", password: "planted" },
  { username: "default", password: "planted" },
  { username: "thief", password: "planted" },
];

/** Only an empty cluster can adopt, so each attack has its own. */
async function startClusterAndServer(mode: Mode): Promise<{ cluster: LiveCluster; old: ExternalServer }> {
  const cluster = await LiveCluster.started(`security: ${MODES[mode]}\n`);
  onTestFinished(() => cluster.destroy());
  await cluster.settled();
  const passwords = {
    off: null,
    password: cluster.ctx.access.password,
    acl: "old-admin",
    "acl and tls": "old-admin",
  };
  return { cluster, old: await ExternalServer.startNode(passwords[mode]) };
}

/** The powers of a client of the old server that announces its own address as a Sentinel before `adopt --yes`. */
export async function attackWithForgedSentinel(mode: Mode): Promise<Power[]> {
  const { cluster, old } = await startClusterAndServer(mode);
  const forged = await forgeSentinel(old, cluster.topology.name);
  const { code } = await runWithLogin(cluster.dir, old.password, "adopt", old.name);
  expect(forged.received()).not.toContain("AUTH");
  expect(code).toBe(1);
  return powersOf(cluster, waysFrom(cluster, forged.received()));
}

/** The powers of an adopted server that keeps every password it can receive and plants logins in its replication stream. */
export async function attackAsAdoptedServer(mode: Mode, when: "during" | "after"): Promise<Power[]> {
  const { cluster, old } = await startClusterAndServer(mode);
  const adopted = await runWithLogin(cluster.dir, old.password, "adopt", old.name);
  if (cluster.topology.security.tls !== null) {
    expect(adopted).toMatchObject({ code: 1, err: expect.stringContaining("TLS") });
    // A cluster with TLS refuses to adopt, before it has sent a login.
    expect(await old.call("ACL", "USERS")).toEqual(["default"]);
    expect(await old.call("ACL", "LOG")).toEqual([]);
    return powersOf(cluster, [emptyHanded(cluster)]);
  }
  expect(adopted.code, adopted.err).toBe(0);
  const { passwords } = cluster.ctx.secrets;
  const known = waysFrom(cluster, USERS.map((user) => passwords?.[user]).join());
  for (const { username } of PLANTED.filter((each) => mode !== "off" || each.username !== "default"))
    await old.call("DEBUG", "REPLICATE", "ACL", "SETUSER", username ?? "", "on", ">planted", "~*", "+@all");
  await waitForText(() => powersOf(cluster, PLANTED.slice(-1)), "administer");
  if (when === "after") {
    const ended = await runWithLogin(cluster.dir, old.password, "adopt", "--back");
    expect(ended.code, ended.out + ended.err).toBe(0);
    // Without a password `default` accepts any.
    expect(
      await powersOf(
        cluster,
        PLANTED.filter((each) => mode !== "off" || each.username !== "default"),
      ),
    ).toEqual([]);
  }
  return powersOf(cluster, [emptyHanded(cluster), ...known, ...PLANTED]);
}
