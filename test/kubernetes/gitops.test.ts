import { randomBytes } from "node:crypto";
import { afterAll, beforeAll, expect, it } from "vitest";
import { listPasswordSecretKeys } from "../../src/render/kubernetes/object-helpers.ts";
import { KubernetesCluster, execForOutput } from "../support/kubernetes-cluster.ts";

/**
 * Tests a GitOps deployment (Argo CD, Flux): only the GitOps tool changes the objects, and the Secrets
 * already exist. Uses Valkey for additional coverage.
 */

const cluster = new KubernetesCluster();

/**
 * The URL (`https://HOST/BUCKET`) of an S3 bucket that pods can reach and tests may write to. Requires
 * `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
 */
const BUCKET = URL.parse(process.env["TEST_KUBERNETES_BUCKET"] ?? "");

const APP_PASSWORD = randomBytes(16).toString("hex");
let manifest = "";

function applySecret(name: string, stringData: Record<string, string | undefined>): Promise<void> {
  return cluster.apply(JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name }, stringData }));
}

beforeAll(async () => {
  const s3 = `{ url: "s3:/${BUCKET?.pathname}/${cluster.namespace}", endpoint: "${BUCKET?.origin}" }`;
  await cluster.create();
  cluster.configure(
    `docker: { engine: valkey }\nredis: { replicas: 2 }\n${BUCKET === null ? "" : `backup: { s3: ${s3} }\n`}`,
    ", usersSecret: my-users, environmentSecret: bucket",
  );
  const passwords = listPasswordSecretKeys(cluster.topology).map((key) => [
    key,
    randomBytes(16).toString("hex"),
  ]);
  await applySecret("my-users", { ...Object.fromEntries(passwords), app: APP_PASSWORD });
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = BUCKET === null ? {} : process.env;
  await applySecret("bucket", { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY });
  manifest = await cluster.vedette("render");
  await cluster.apply(manifest);
  await cluster.waitUntilHealthy();
});
afterAll(() => cluster.destroy());

it("runs the output of `render` with the existing passwords, and does not drift from it after a failover", async () => {
  const appCliArgs = [
    "valkey-cli",
    "--no-auth-warning",
    "--user",
    "app",
    "--pass",
    APP_PASSWORD,
    "-h",
    "cache-master",
  ];
  const writeToMaster = () =>
    cluster.kubectl("exec", "cache-redis-1", "--", ...appCliArgs, "SET", "from", "git");
  await expect.poll(() => writeToMaster().catch(String), { timeout: 30_000 }).toBe("OK");
  expect(await cluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
  await cluster.waitUntilHealthy();
  const diff = ["--namespace", cluster.namespace, "diff", "--server-side", "-f", "-"];
  expect(await execForOutput("kubectl", diff, manifest)).toBe("");
  expect(await cluster.kubectl("get", "secrets", "-o", "name")).not.toContain("cache-users");
});

it.runIf(BUCKET !== null)("restores a backup from S3 after the supervisor's volume is lost", async () => {
  await cluster.vedette("connect-master", "--", "SET", "kept", "before");
  expect(await cluster.vedette("backup")).toContain("s3://");
  await cluster.vedette("connect-master", "--", "SET", "kept", "after");
  await cluster.loseDisk("state", "supervisor-0");
  await cluster.waitUntilHealthy();
  await cluster.vedette("restore", "latest", "--yes");
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("before");
});
