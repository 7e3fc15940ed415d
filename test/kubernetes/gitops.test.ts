import { randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { CONTAINER_TLS_FILES } from "../../src/config/container-view.ts";
import { listPasswordSecretKeys } from "../../src/render/kubernetes/object-helpers.ts";
import { CERT_MANAGER_DEFAULTS, issueCertificateChain } from "../support/tls/certificate-chain.ts";
import { execForOutput, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/**
 * Tests a GitOps deployment (Argo CD, Flux): only the GitOps tool changes the objects, and other tools,
 * such as cert-manager, provide the Secrets. Uses Valkey for additional coverage.
 */

/**
 * The URL (`https://HOST/BUCKET`) of an S3 bucket that pods can reach and tests may write to. Requires
 * `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
 */
const BUCKET = URL.parse(process.env["TEST_KUBERNETES_BUCKET"] ?? "");

const APP_PASSWORD = randomBytes(16).toString("hex");
let manifest = "";

const STARTED_AT = Math.floor(Date.now() / 1000) * 1000;
const getValidityPeriod = (days: number) => ({
  notBefore: STARTED_AT - 60_000,
  notAfter: STARTED_AT + days * 86_400_000,
});
const issuer = await issueCertificateChain();

function applySecret(name: string, stringData: Record<string, string | undefined>): Promise<void> {
  return cluster.apply(JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name }, stringData }));
}

/** Fills the TLS Secret as cert-manager does for the guide's Certificate, with a lifetime of `days` days. */
async function createTestCertificate(days: number, ...extraHosts: string[]): Promise<void> {
  const hosts = ["localhost", "cache-master", "cache-replicas", "cache-sentinel", ...extraHosts, "127.0.0.1"];
  const { root, intermediate, leaf } = await issuer.renew({
    ...CERT_MANAGER_DEFAULTS,
    hosts,
    ...getValidityPeriod(days),
  });
  await applySecret("my-tls", { "ca.crt": root, "tls.crt": leaf.cert + intermediate, "tls.key": leaf.key });
}

/** Returns the distinct expiry times (ms since the epoch) of the certificates that the nodes present. */
async function listServedExpiries(): Promise<number[]> {
  const output = await cluster.vedette("certs", "show", "--json");
  const { certificates } = JSON.parse(output) as { certificates: { servedUntil: string | null }[] };
  return [...new Set(certificates.flatMap(({ servedUntil }) => servedUntil ?? []).map(Date.parse))];
}

const cluster = useKubernetesCluster(async () => {
  const s3 = `{ url: "s3:/${BUCKET?.pathname}/${cluster.namespace}", endpoint: "${BUCKET?.origin}" }`;
  cluster.configure(
    `engine: valkey\nsecurity: on\n${BUCKET === null ? "" : `backup: { s3: ${s3} }\n`}`,
    ", usersSecret: my-users, usersSecretKeys: { app: shop }, tlsSecret: my-tls, environmentSecret: bucket",
  );
  const passwords = listPasswordSecretKeys(cluster.topology).map((key) => [
    key,
    randomBytes(16).toString("hex"),
  ]);
  await applySecret("my-users", { ...Object.fromEntries(passwords), shop: APP_PASSWORD });
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = BUCKET === null ? {} : process.env;
  await applySecret("bucket", { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY });
  await createTestCertificate(90);
  manifest = await cluster.vedette("render");
  await cluster.apply(manifest);
});

it("runs the output of `render` with the existing passwords, and does not drift from it after a failover", async () => {
  const appCliArgs = [
    "valkey-cli",
    "--no-auth-warning",
    "--tls",
    "--cacert",
    CONTAINER_TLS_FILES.ca,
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

it("reloads a renewed certificate with another name and a shorter lifetime without changing the master", async () => {
  expect(await listServedExpiries()).toEqual([getValidityPeriod(90).notAfter]);
  const master = await cluster.getMaster();
  expect(await cluster.vedette("connect-info", "--client", "ioredis")).toContain(
    'servername: "cache-master"',
  );
  await createTestCertificate(1, `cache-master.${cluster.namespace}`);
  // The supervisor sees the renewal first, and must wait for the other pods.
  await cluster.kubectl("annotate", "pod", "cache-supervisor-0", "refreshed=yes");
  await retryUntilResolved(async () => {
    expect(await listServedExpiries()).toEqual([getValidityPeriod(1).notAfter]);
  }, 360_000);
  await cluster.waitUntilHealthy();
  expect(await cluster.getMaster()).toBe(master);
  expect(await cluster.kubectl("logs", "cache-supervisor-0")).not.toContain("certificate-renewal failed");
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
