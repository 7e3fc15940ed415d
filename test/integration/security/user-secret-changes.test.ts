import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { listAllNodes, type Topology } from "../../../src/config/topology.ts";
import { createUserSecretTask } from "../../../src/features/kubernetes/user-secret-task.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

// The Kubernetes task runs against local servers, with a directory in place of the mounted Secret.

it("reports a changed Secret until every node and Sentinel accepts its password", async () => {
  const yaml = `${ONE_SENTINEL_YAML}security: { auth: acl, users: { mail: { rules: +get, passwordFile: mail } } }\n`;
  const cluster = await LiveCluster.create(yaml, 10, "local", (dir) =>
    writeFileSync(join(dir, "mail"), "first-password", { mode: 0o600 }),
  );
  onTestFinished(() => cluster.destroy());
  await cluster.up();
  const { security, stateDir } = cluster.topology;
  const users = security.users.map((user) => ({ ...user, secret: "mail-redis" }));
  const topology: Topology = { ...cluster.topology, security: { ...security, users } };
  const mountDir = join(cluster.dir, "mounted");
  mkdirSync(join(mountDir, "additional-users"), { recursive: true });
  const check = async (password: string): Promise<string[]> => {
    writeFileSync(join(mountDir, "additional-users", "mail"), `${password}\n`);
    const snapshot = await cluster.observe();
    await createUserSecretTask({ ...cluster.ctx, topology }, mountDir).run(
      snapshot,
      new AbortController().signal,
    );
    const findings = evaluateFindings(topology, await cluster.observe());
    return findings.filter(({ code }) => code === "PASSWORD_SECRET_CHANGED").map(({ message }) => message);
  };
  const [last = "", ...others] = listAllNodes(topology)
    .map(({ id }) => id)
    .toReversed();
  const apply = (id: string): Promise<unknown> =>
    cluster.call(id, "ACL", "SETUSER", "mail", "resetpass", ">second-password");

  expect(await check("first-password")).toEqual([]);
  expect(await check("has spaces")).toEqual([expect.stringContaining("no usable password")]);
  expect(await check("second-password")).toEqual([expect.stringContaining("redis-master")]);
  // A later command in the supervisor's pod must not give a node the old password again.
  expect(readFileSync(join(stateDir, "secrets/additional-users/mail"), "utf8")).toBe("second-password");
  for (const id of others) await apply(id);
  expect(await check("second-password")).toEqual([expect.stringMatching(`password on ${last}$`)]);
  await apply(last);
  expect(await check("second-password")).toEqual([]);
});
