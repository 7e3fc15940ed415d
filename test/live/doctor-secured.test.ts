import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { restartNode } from "../../src/operations/one-node.ts";
import { vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { Patient } from "../kit/patient.ts";

let cluster: LiveCluster;
let patient: Patient;

beforeAll(async () => {
  cluster = await LiveCluster.started("security: { auth: acl, tls: on }\n");
  await cluster.settled();
  patient = await Patient.come(cluster, ["STEWARD_DOWN"]);
});
afterAll(() => cluster.destroy());

const set = (node: string, ...settings: string[]) => cluster.call(node, "CONFIG", "SET", ...settings);

describe("a cluster with users and TLS", () => {
  it("MASTER_LOGIN_WRONG before the link breaks, REPLICA_LINK_DOWN when it does", async () => {
    await set("redis-slave-1", "masterauth", "outdated");
    const early = await patient.shows("MASTER_LOGIN_WRONG redis-slave-1");
    expect(JSON.stringify(early)).not.toContain("outdated");
    await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
    const late = await patient.shows("REPLICA_LINK_DOWN redis-slave-1");
    expect(late.message).toContain("its login (masteruser, masterauth) is not the cluster's");
    await cluster.call("redis-master", "ACL", "LOG", "RESET");
    await patient.mend(late);
    await cluster.settled();
    await cluster.call("redis-master", "ACL", "LOG", "RESET"); // it may have tried once more in between
    await patient.isWell();
  });

  it("REPLICA_LINK_DOWN of a replica that speaks plain text", async () => {
    await set("redis-slave-2", "tls-replication", "no");
    await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
    await patient.mend(await patient.shows("REPLICA_LINK_DOWN redis-slave-2", /tls-replication/));
    await patient.isWell();
  });

  it("PLAIN_TEXT_OPEN", async () => {
    await set("redis-slave-1", "port", String(await freePorts(1)));
    await patient.mend(await patient.shows("PLAIN_TEXT_OPEN redis-slave-1"));
    await patient.isWell();
  });

  it("SENTINEL_AUTH and NODE_AUTH, where somebody has changed our password", async () => {
    const [sentinel, node] = ["redis-sentinel-2", "redis-slave-2"];
    for (const id of [sentinel, node])
      await cluster.call(id, "ACL", "SETUSER", "operator", "resetpass", ">another one");
    expect((await patient.finds(`SENTINEL_AUTH ${sentinel}`)).action).toContain(
      `vedette restart ${sentinel}`,
    );
    expect((await patient.finds(`NODE_AUTH ${node}`)).action).toContain(`vedette restart ${node}`);
    for (const id of [sentinel, node]) await restartNode(cluster.ctx, id);
    await cluster.settled();
    await patient.isWell();
  });

  it("USERS_DIFFER, which a client would meet after the next failover", async () => {
    await cluster.call("redis-slave-1", "ACL", "DELUSER", "app");
    await patient.mend(await patient.shows("USERS_DIFFER redis-slave-1", /does not know app/));
    await patient.isWell();
    await cluster.call("redis-slave-2", "ACL", "SETUSER", "app", "+flushall");
    await patient.mend(await patient.shows("USERS_DIFFER redis-slave-2", /other rules/));
    await patient.isWell();
    // The node that is right is outnumbered.
    for (const node of ["redis-master", "redis-slave-1"])
      await cluster.call(node, "ACL", "SETUSER", "app", "off");
    expect((await patient.finds("USERS_DIFFER redis-slave-1", /refuses app/)).severity).toBe("error");
    await patient.mend(await patient.finds("USERS_DIFFER redis-slave-1"));
    await patient.mend(await patient.finds("USERS_DIFFER redis-master"));
    await patient.isWell();
    await cluster.call("redis-slave-2", "ACL", "SETUSER", "guest", "on", "nopass", "+@all", "~*");
    const open = await patient.shows("USERS_DIFFER redis-slave-2", /guest in without a password/);
    expect(open).toMatchObject({ severity: "error", remedy: null });
    await cluster.call("redis-slave-2", "ACL", "DELUSER", "guest");
    await patient.isWell();
  });

  it("PASSWORD_NOT_IN_FORCE, after somebody wrote another one into its file", async () => {
    const file = join(cluster.topology.stateDir, "secrets/app");
    writeFileSync(file, "chosen-by-somebody\n");
    const later = patient.after(LiveCluster.open(cluster.dir));
    const found = await later.shows("PASSWORD_NOT_IN_FORCE", /do not let app in/);
    expect(found.message).toContain(file);
    expect(JSON.stringify(found)).not.toContain("chosen-by-somebody");
    expect(found.action).toMatch(/^vedette up,/);
    expect((await vedetteInline(cluster.dir, "up", "--no-steward")).code).toBe(0);
    await later.isWell();
  });

  it("tells none of it in secrets", async () => {
    const shown = await vedetteInline(cluster.dir, "doctor", "--json");
    const { passwords } = cluster.ctx.secrets;
    expect(Object.values(passwords ?? {}).length).toBeGreaterThan(0);
    for (const password of Object.values(passwords ?? {}))
      expect(shown.out + shown.err).not.toContain(password);
  });
});
