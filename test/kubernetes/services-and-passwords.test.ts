import { expect, it } from "vitest";
import { retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import { createClientPods, PodWriter } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** Tests the master Service, and changes to the password Secret by other tools. */

const cluster = useKubernetesCluster(async (each) => {
  await each.deployChart("install");
  await createClientPods(each);
});

const getStatus = () => cluster.vedetteInPod("status").catch(String);

const getApplicationPassword = async () =>
  atob(await cluster.getField("secret/cache-app-credentials", ".data.password"));

function patchSecret(name: string, stringData: Record<string, string>): Promise<string> {
  return cluster.kubectl("patch", "secret", name, "--patch", JSON.stringify({ stringData }));
}

/** Authenticates to a data node as the application, and returns the reply. */
function authenticate(node: string, password: string): Promise<string> {
  return cluster.kubectl("exec", `cache-${node}`, "-c", "redis", "--", "redis-cli", "AUTH", "app", password);
}

it("moves a client of the master Service to the new master, although it stays connected after READONLY", async () => {
  const writer = await PodWriter.start(cluster, "!=", "master Service");
  await retryUntilResolved(() => cluster.vedetteInPod("switchover", "--yes"), 60_000);
  await writer.waitForWrites();
  expect(await cluster.getMasterEndpoint()).toBe(await cluster.getPodIp(await cluster.getMaster()));
  expect(await writer.stopAndVerify()).toMatchObject({ lost: 0 });
});

it("warns that a backup is only on the supervisor's volume, and names the chart value", async () => {
  expect(
    await cluster.kubectl("exec", "cache-supervisor-0", "--", "sh", "-c", "vedette backup 2>&1"),
  ).toMatch(/only on the supervisor's volume.*config\.backup\.s3/);
});

it("reports a master Service that selects no pod, or a replica", async () => {
  const selectRole = (role: string) =>
    cluster.kubectl(
      "patch",
      "service/cache-master",
      "--patch",
      JSON.stringify({ spec: { selector: { "vedette.io/role": role } } }),
    );
  const poll = { timeout: 60_000, interval: 1_000 };
  for (const role of ["none", "replica"]) {
    await selectRole(role);
    await expect.poll(getStatus, poll).toContain("NO WRITES through the master Service");
    await selectRole("master");
    await expect.poll(getStatus, poll).toContain("writes OK");
  }
});

it("keeps working with restarted pods after the Secret has changed, and rotates to it without downtime", async () => {
  const oldPassword = atob(await cluster.getField("secret/cache-users", ".data.app"));
  const master = await cluster.getMaster();
  const replica = master === "redis-1" ? "redis-2" : "redis-1";
  await patchSecret("cache-users", {
    app: "new-app",
    operator: "new-operator",
    replication: "new-replication",
  });
  await cluster.kubectl("delete", "pod", `cache-${replica}`, "cache-sentinel-0", "cache-supervisor-0");
  await retryUntilResolved(() => cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all"));
  await expect
    .poll(getStatus, { timeout: 60_000, interval: 2_000 })
    .toMatch(/the Secret cache-users has new passwords[^]*--from-secret/);
  expect(await cluster.getMasterEndpoint()).toBe(await cluster.getPodIp(master));
  expect(await authenticate(replica, oldPassword)).toBe("OK");
  await expect(cluster.vedetteInPod("rotate", "password", "--yes")).rejects.toThrow("--from-secret");
  expect(await getApplicationPassword()).toBe(oldPassword);

  await cluster.vedetteInPod("rotate", "password", "--from-secret", "--yes");
  expect(await getApplicationPassword()).toBe("new-app");
  await cluster.kubectl("delete", "pod", `cache-${replica}`);
  await cluster.waitUntilHealthy();
  for (const node of [master, replica])
    for (const password of [oldPassword, "new-app"]) expect(await authenticate(node, password)).toBe("OK");

  await cluster.vedetteInPod("rotate", "--commit", "--yes");
  expect(await authenticate(replica, oldPassword)).toContain("WRONGPASS");
  expect(await getStatus()).not.toContain("PASSWORD_SECRET_CHANGED");
  expect(await cluster.getMaster()).toBe(master);
});

it("keeps rotated passwords in all Secrets during helm upgrade and helm rollback", async () => {
  const readSecrets = () =>
    Promise.all(
      ["users", "active-passwords", "app-credentials"].map((name) =>
        cluster.getField(`secret/cache-${name}`, ".data"),
      ),
    );
  const [original] = await readSecrets();
  await cluster.vedetteInPod("rotate", "password", "--yes");
  const rotated = await readSecrets();
  expect(rotated[0]).not.toBe(original);
  await cluster.deployChart("upgrade", { commonAnnotations: { revision: "2" } });
  expect(await readSecrets()).toEqual(rotated);
  await cluster.helm("rollback", "cache", "1");
  expect(await readSecrets()).toEqual(rotated);
});
