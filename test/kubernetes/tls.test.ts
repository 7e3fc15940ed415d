import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import type { Finding } from "../../src/cluster/finding.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import {
  CERT_MANAGER_DEFAULTS,
  issueCertificateChain,
  type CertificateChain,
} from "../support/tls/certificate-chain.ts";
import { runVedetteAsync } from "../support/cli.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** Tests a cluster whose TLS Secret another tool provides. Its servers verify the certificates of their clients. */

const POLL = { timeout: 180_000, interval: 2_000 };
/** Longer than a pod needs to fail its readiness probe three times. */
const OBSERVATION_MS = 30_000;
const CERTIFICATE = {
  ...CERT_MANAGER_DEFAULTS,
  hosts: ["localhost", "cache-master", "cache-replicas", "cache-sentinel", "127.0.0.1"],
};

/** Fills the Secret with a certificate from a root with the same name as before, and a new key. */
async function replaceRoot(): Promise<CertificateChain> {
  const chain = await issueCertificateChain(CERTIFICATE);
  const { root, intermediate, leaf } = chain;
  const stringData = { "ca.crt": root, "tls.crt": leaf.cert + intermediate, "tls.key": leaf.key };
  await cluster.apply(
    JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name: "my-tls" }, stringData }),
  );
  return chain;
}

const cluster = useKubernetesCluster(async () => {
  cluster.configure(
    "redis: { replicas: 1 }\nsecurity: { auth: acl, tls: on, clientCertificates: optional }\n",
    ", tlsSecret: my-tls",
  );
  await replaceRoot();
  await cluster.vedette("up", "--yes");
});

const listPods = () => listAllNodes(cluster.topology).map(({ id }) => `cache-${id}`);

async function listProblems(): Promise<Finding[]> {
  const { out } = await runVedetteAsync(cluster.dir, "status", "--json");
  const { findings = [] } = JSON.parse(out) as { findings?: Finding[] };
  return findings.filter(({ severity }) => severity !== "info");
}

it("logs no errors on an idle cluster", async () => {
  await sleep(OBSERVATION_MS); // allow-sleep: nothing may happen during this time
  await cluster.vedette("status");
  const logs = listPods().map((pod) => cluster.kubectl("logs", pod, `--since=${OBSERVATION_MS}ms`));
  const lines = (await Promise.all(logs)).flatMap((log) => log.split("\n"));
  expect(lines.filter((line) => /error/i.test(line))).toEqual([]);
});

it("keeps serving after the root CA has changed, and reports one finding whose advice works", async () => {
  await cluster.vedette("connect-master", "--", "SET", "kept", "yes");
  const masterEndpoint = await cluster.getMasterEndpoint();
  const { root } = await replaceRoot();
  await cluster.refreshMountedSecrets();
  for (const pod of [...listPods(), "cache-supervisor-0"])
    await expect
      .poll(() => cluster.kubectl("exec", pod, "--", "cat", "/run/vedette-tls/ca.crt"), POLL)
      .toBe(root.trim());

  await sleep(OBSERVATION_MS); // allow-sleep: no pod may become unready during this time
  expect(await cluster.getMasterEndpoint()).toBe(masterEndpoint);
  await cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=0");
  const liveness = ["sh", "/vedette/assets/node-runner.sh", "/data/vedette", "started"];
  for (const pod of listPods()) await cluster.kubectl("exec", pod, "--", ...liveness);
  const finding = {
    code: "ROOT_CA_CHANGED",
    message: expect.stringContaining("ca.crt in the Secret my-tls"),
    action: expect.stringContaining("delete pods -l"),
  };
  expect(await listProblems()).toMatchObject([finding]);

  await cluster.kubectl("delete", "pod", "cache-sentinel-2");
  await expect
    .poll(() => cluster.getField("pod/cache-sentinel-2", ".status.containerStatuses[0].ready"), POLL)
    .toBe("true");
  const problems = await listProblems();
  expect(problems).toMatchObject([finding]);

  await cluster.kubectl("delete", "pods", "-l", /delete pods -l ([^\s`]+)/.exec(problems[0]!.action)![1]!);
  await cluster.waitUntilHealthy();
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("yes");
});
