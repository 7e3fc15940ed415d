import { describe, expect, it } from "vitest";
import { NODE_CONTROL_COMMAND, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import {
  createClientPods,
  measureWritesDuring,
  measureWritesInNodeOutage,
} from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** With this rewrite size, the writer makes each node rewrite its AOF several times between two archive runs. */
const VALUES = {
  config: { backup: { pointInTime: true }, redis: { config: { "auto-aof-rewrite-min-size": "16kb" } } },
};
/** Replaces every pod. */
const UPGRADED = { ...VALUES, podAnnotations: { revision: "2" } };

describe("planned work", () => {
  const cluster = useKubernetesCluster(async (each) => {
    await each.deployChart("install", VALUES);
    await createClientPods(each);
  });

  async function expectNothingLeft(): Promise<void> {
    const now = Date.now();
    const readJson = async <T>(...args: string[]) =>
      JSON.parse(await cluster.vedetteInPod(...args, "--json")) as T;
    let spans: unknown[] = [];
    await retryUntilResolved(async () => {
      expect(await cluster.vedetteInPod("lost-writes")).not.toContain("not been checked");
      await cluster.vedetteInPod("backup", "archive");
      const { archive } = await readJson<{ archive: { spans: { until: string }[] } }>("backup", "list");
      expect(Date.parse(archive.spans.at(-1)?.until ?? "")).toBeGreaterThan(now);
      spans = archive.spans;
    });
    expect(await readJson("status")).toMatchObject({ incidents: [] });
    expect(spans, JSON.stringify(spans)).toHaveLength(1);
    await cluster.vedetteInPod("health", "--may-stop", await cluster.getMaster(), "--wait", "1m");
    const labelers = "--selector=app.kubernetes.io/component=role-labeler";
    const nodes = await cluster.kubectl(
      "get",
      "pods",
      labelers,
      "--output=jsonpath={.items[*].spec.nodeName}",
    );
    expect(new Set(nodes.split(" ")).size, "the role labelers share no Kubernetes node").toBeGreaterThan(1);
  }

  it.runIf(NODE_CONTROL_COMMAND !== undefined)(
    "leaves nothing after a drain of the master and the supervisor",
    async () => {
      const { kubernetesNode } = await cluster.placeMaster("with the supervisor");
      expect((await measureWritesInNodeOutage(cluster, kubernetesNode, "drain")).lost).toBe(0);
      await expectNothingLeft();
    },
  );

  it("leaves nothing after an upgrade of the release", async () => {
    const upgrade = () => cluster.deployChart("upgrade", UPGRADED).then(() => cluster.waitForRollout());
    expect((await measureWritesDuring(cluster, upgrade)).lost).toBe(0);
    await expectNothingLeft();
  });

  it("leaves nothing after a scale-down that removes the master", async () => {
    await cluster.ensureMaster("redis-2");
    await cluster.kubectl("annotate", "configmap", "cache-topology", "vedette.io/durability-");
    await cluster.deployChart("upgrade", { ...UPGRADED, replica: { replicas: 1 } });
    await cluster.kubectl("wait", "--for=delete", "pod/cache-redis-2", "--timeout=3m");
    await cluster.waitForRollout();
    await expectNothingLeft();
  });
});
