import type { NetworkPolicySpec } from "kubernetes-types/networking/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import type { PodSpec } from "kubernetes-types/core/v1.d.ts";
import { describe, expect, it } from "vitest";
import {
  findObject,
  OFFLINE_VALUES,
  renderTemplates,
  type RenderedObject,
} from "../support/kubernetes/helm.ts";
import { findSchemaErrors } from "../support/kubernetes/kubernetes-schemas.ts";

const BUCKET_RULE = { to: [{ ipBlock: { cidr: "10.0.5.0/24" } }], ports: [{ port: 9000 }] };
const RESTRICTED = { enabled: true, allowExternalEgress: false };

const render = (networkPolicy: object) =>
  renderTemplates({ ...OFFLINE_VALUES, networkPolicy }, { existing: null });

const listPolicies = (objects: RenderedObject[]) => objects.filter(({ kind }) => kind === "NetworkPolicy");

const getPolicy = (objects: RenderedObject[], suffix: string) =>
  findObject(objects, "NetworkPolicy", `cache-${suffix}`).spec as unknown as NetworkPolicySpec;

function isSelected({ podSelector }: NetworkPolicySpec, labels: Record<string, string> = {}): boolean {
  const { matchLabels = {}, matchExpressions = [] } = podSelector;
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values }) => operator === "In" && values!.includes(labels[key]!))
  );
}

describe("the egress rules", () => {
  it("are absent by default, and change no other object", async () => {
    const [open, restricted] = await Promise.all([render({ enabled: true }), render(RESTRICTED)]);
    expect(listPolicies(open)).toMatchObject([{ spec: { policyTypes: ["Ingress"] } }]);
    expect(restricted.filter(({ metadata }) => !metadata.name!.endsWith("-egress"))).toEqual(open);
  });

  it("allow only the other pods, DNS, the Kubernetes API and the additional rules", async () => {
    const objects = await render({ ...RESTRICTED, extraEgress: [BUCKET_RULE] });
    expect((await Promise.all(listPolicies(objects).map(findSchemaErrors))).flat()).toEqual([]);
    const { podSelector, egress } = getPolicy(objects, "egress");
    const listDnsPorts = (port: number) => ["UDP", "TCP"].map((protocol) => ({ port, protocol }));
    const openShift = { matchLabels: { "kubernetes.io/metadata.name": "openshift-dns" } };
    expect(egress).toEqual([
      { to: [{ podSelector }] },
      { ports: listDnsPorts(53) },
      { to: [{ namespaceSelector: openShift }], ports: listDnsPorts(5353) },
      BUCKET_RULE,
    ]);
    expect(getPolicy(objects, "api-egress").egress).toEqual([
      { ports: [443, 6443, 8443].map((port) => ({ port, protocol: "TCP" })) },
    ]);
  });

  it("select every pod, and open the Kubernetes API only for the pods with a token", async () => {
    const objects = await render(RESTRICTED);
    const pods = objects.flatMap((each) => (each.kind === "Pod" ? each : (each.spec?.["template"] ?? [])));
    expect(pods).toHaveLength(5);
    for (const { metadata, spec } of pods as { metadata: ObjectMeta; spec: PodSpec }[]) {
      expect(isSelected(getPolicy(objects, "egress"), metadata.labels)).toBe(true);
      expect(isSelected(getPolicy(objects, "api-egress"), metadata.labels)).toBe(
        spec.automountServiceAccountToken,
      );
    }
  });

  // Amazon's policy controller allows a ClusterIP only if the policy matches the Service's own selector
  // (getMatchingServiceClusterIPs in aws/amazon-network-policy-controller-k8s).
  it("match the selector of every Service", async () => {
    const objects = await render(RESTRICTED);
    const peer = getPolicy(objects, "egress").egress![0]!.to![0] as NetworkPolicySpec;
    const services = objects.filter(({ kind }) => kind === "Service");
    expect(services).toHaveLength(10);
    for (const { metadata, spec } of services)
      expect(isSelected(peer, spec!["selector"] as Record<string, string>), metadata.name).toBe(true);
  });

  it("open no port for the Kubernetes API if the list is empty", async () => {
    const policies = listPolicies(await render({ ...RESTRICTED, kubeAPIServerPorts: [] }));
    expect(policies.map(({ metadata }) => metadata.name!).toSorted()).toEqual([
      "cache-egress",
      "cache-ingress",
    ]);
  });

  it("are the same under the Valkey chart's name", async () => {
    expect(await render({ enabled: true, egress: [BUCKET_RULE] })).toEqual(
      await render({ ...RESTRICTED, extraEgress: [BUCKET_RULE] }),
    );
  });

  it.each([
    [{ allowExternalEgress: false }, "networkPolicy.enabled: "],
    [{ egress: [BUCKET_RULE] }, "networkPolicy.enabled: "],
    [{ enabled: true, extraEgress: [BUCKET_RULE] }, "networkPolicy.extraEgress: "],
  ])("are refused if they would restrict nothing: %j", async (values, message) => {
    await expect(render(values)).rejects.toThrow(message);
  });
});
