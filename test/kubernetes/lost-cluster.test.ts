import { it, onTestFinished } from "vitest";
import { KubernetesCluster } from "../support/kubernetes/kubernetes-cluster.ts";
import { ARCHIVE_SETTINGS, prepareLostCluster, recoverAfterStart } from "../support/recovery/lost-cluster.ts";

/** See gitops.test.ts. */
const BUCKET = URL.parse(process.env["TEST_KUBERNETES_BUCKET"] ?? "");

it.runIf(BUCKET !== null)("restores a lost release's archive from S3 into a new namespace", async () => {
  const cluster = new KubernetesCluster();
  onTestFinished(() => cluster.destroy());
  const run = (...args: string[]) => cluster.vedetteInPod(...args);
  const s3 = { url: `s3:/${BUCKET?.pathname}/${cluster.namespace}`, endpoint: BUCKET?.origin };
  const install = async () => {
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = process.env;
    const stringData = { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
    const metadata = { name: "backup-credentials" };
    await cluster.create();
    await cluster.apply(JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata, stringData }));
    const values = {
      config: { backup: { ...ARCHIVE_SETTINGS, s3 } },
      supervisor: { environmentSecret: metadata.name },
    };
    await cluster.deployChart("install", values, "--wait");
  };
  await install();
  await prepareLostCluster(run);
  await cluster.kubectl("delete", "namespace", cluster.namespace);
  await cluster.reset();
  await install();
  await recoverAfterStart(run);
});
