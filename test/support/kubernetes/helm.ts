import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PolicyRule } from "kubernetes-types/rbac/v1.d.ts";
import { parseAllDocuments } from "yaml";
import {
  PROMETHEUS_OPERATOR_RESOURCES,
  type KubernetesObject,
} from "../../../src/render/kubernetes/object-helpers.ts";
import { HELM_BINARY, execForOutput } from "./kubernetes-cluster.ts";

/** A Kubernetes object, with the fields that tests read. */
export interface RenderedObject extends KubernetesObject {
  data?: Record<string, string>;
  spec?: Record<string, { spec?: unknown } | undefined>;
  rules?: PolicyRule[];
}

/** The only value that the chart requires. */
export const IMAGE_VALUES = { vedette: { image: { repository: "vedette" } } };

/** The values that the chart requires without access to Kubernetes. */
export const OFFLINE_VALUES = {
  ...IMAGE_VALUES,
  auth: { existingSecret: "passwords" },
  replica: { persistence: { size: "2Gi" } },
  supervisor: { persistence: { size: "4Gi" } },
};

/**
 * Runs Helm and returns its stdout.
 * @throws with Helm's output if it fails
 */
export function runHelm(args: readonly string[], input = ""): Promise<string> {
  return execForOutput(HELM_BINARY ?? "helm", args, input);
}

interface RenderOptions {
  chart?: string;
  /** Additional arguments for `helm template`. */
  args?: string[];
  /** The objects that the templates can look up. With null, Helm has no access to Kubernetes. */
  existing?: readonly KubernetesObject[] | null;
}

/**
 * Renders the release `cache` for a Kubernetes cluster with the Prometheus Operator.
 * @throws with Helm's output if the chart refuses the values
 */
export async function renderTemplates(values: object, options?: RenderOptions): Promise<RenderedObject[]> {
  const documents = parseAllDocuments(await renderManifest(values, options));
  return documents.flatMap((each) => (each.toJS() as RenderedObject | null) ?? []);
}

/** Like `renderTemplates`, but returns the YAML text. */
export function renderManifest(
  values: object,
  { chart = "chart", args = [], existing = [] }: RenderOptions = {},
): Promise<string> {
  const apiVersions = Object.keys(PROMETHEUS_OPERATOR_RESOURCES).map((each) => `--api-versions=${each}`);
  const render = (...extraArgs: string[]) =>
    runHelm(
      [
        "template",
        "cache",
        chart,
        "--namespace=default",
        "--values=-",
        ...apiVersions,
        ...args,
        ...extraArgs,
      ],
      JSON.stringify({ ...IMAGE_VALUES, ...values }),
    );
  return existing === null
    ? render()
    : withFakeApi(existing.map(addReleaseMetadata), (file) =>
        render("--dry-run=server", "--disable-openapi-validation", `--kubeconfig=${file}`),
      );
}

/** Returns the notes that Helm prints for the release `cache`, given the existing objects. */
export async function renderNotes(values: object, existing: readonly KubernetesObject[]): Promise<string> {
  const args = [
    "install",
    "cache",
    "chart",
    "--values=-",
    "--dry-run=server",
    "--disable-openapi-validation",
  ];
  const output = await withFakeApi(existing.map(addReleaseMetadata), (file) =>
    runHelm([...args, `--kubeconfig=${file}`], JSON.stringify({ ...IMAGE_VALUES, ...values })),
  );
  return output.slice(output.indexOf("NOTES:"));
}

/** Marks an object as part of the release, as Helm does. The alternative, `--take-ownership`, is missing in Helm 3.14. */
function addReleaseMetadata(object: KubernetesObject): KubernetesObject {
  const labels = { "app.kubernetes.io/managed-by": "Helm", ...object.metadata.labels };
  const annotations = {
    "meta.helm.sh/release-name": "cache",
    "meta.helm.sh/release-namespace": "default",
    ...object.metadata.annotations,
  };
  return { ...object, metadata: { ...object.metadata, labels, annotations } };
}

/** @throws if there is no such object */
export function findObject(objects: readonly RenderedObject[], kind: string, name: string): RenderedObject {
  const found = objects.find((each) => each.kind === kind && each.metadata.name === name);
  if (found === undefined) throw new Error(`the chart rendered no ${kind} ${name}`);
  return found;
}

/** The kinds that the chart creates or looks up, by API version. */
const KINDS: Record<string, string[]> = {
  v1: ["ConfigMap", "PersistentVolumeClaim", "Pod", "Secret", "Service", "ServiceAccount"],
  "apps/v1": ["StatefulSet", "Deployment"],
  "batch/v1": ["Job"],
  "monitoring.coreos.com/v1": ["PodMonitor", "ServiceMonitor", "PrometheusRule"],
  "monitoring.coreos.com/v1alpha1": ["AlertmanagerConfig"],
  "networking.k8s.io/v1": ["Ingress", "NetworkPolicy"],
  "policy/v1": ["PodDisruptionBudget"],
  "rbac.authorization.k8s.io/v1": ["Role", "RoleBinding"],
};

/** Runs `work` with the kubeconfig file of a read-only Kubernetes API that serves the objects. */
async function withFakeApi<T>(
  objects: readonly KubernetesObject[],
  work: (kubeconfig: string) => Promise<T>,
): Promise<T> {
  const responses = buildApiResponses(objects);
  const server = createServer((request, response) => {
    const found = responses.get(request.url?.split("?")[0] ?? "");
    const notFound = { kind: "Status", apiVersion: "v1", status: "Failure", reason: "NotFound", code: 404 };
    response.writeHead(found === undefined ? 404 : 200, { "content-type": "application/json" });
    response.end(JSON.stringify(found ?? notFound));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const dir = mkdtempSync(join(tmpdir(), "vedette-helm-"));
  const config = {
    clusters: [
      { name: "fake", cluster: { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}` } },
    ],
    contexts: [{ name: "fake", context: { cluster: "fake" } }],
    "current-context": "fake",
  };
  try {
    writeFileSync(join(dir, "kubeconfig"), JSON.stringify(config), { mode: 0o600 });
    return await work(join(dir, "kubeconfig"));
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
}

/** Returns the responses to discovery, list and get requests, by path. */
function buildApiResponses(objects: readonly KubernetesObject[]): Map<string, object> {
  const groups = Object.keys(KINDS).flatMap((groupVersion) => {
    const [name, version] = groupVersion.split("/");
    const entry = { groupVersion, version };
    return version === undefined ? [] : [{ name, versions: [entry], preferredVersion: entry }];
  });
  const responses = new Map<string, object>([
    ["/version", { major: "1", minor: "29", gitVersion: "v1.29.0" }],
    ["/api", { kind: "APIVersions", versions: ["v1"] }],
    ["/apis", { kind: "APIGroupList", apiVersion: "v1", groups }],
  ]);
  for (const [groupVersion, kinds] of Object.entries(KINDS)) {
    const root = groupVersion === "v1" ? "/api/v1" : `/apis/${groupVersion}`;
    const resources = kinds.map((kind) => ({
      name: `${kind.toLowerCase()}s`,
      kind,
      namespaced: true,
      verbs: [],
    }));
    responses.set(root, { kind: "APIResourceList", apiVersion: "v1", groupVersion, resources });
    for (const { name, kind } of resources) {
      const [path, items] = [
        `${root}/namespaces/default/${name}`,
        objects.filter((each) => each.kind === kind),
      ];
      responses.set(path, { apiVersion: groupVersion, kind: `${kind}List`, items });
      for (const item of items) responses.set(`${path}/${item.metadata.name}`, item);
    }
  }
  return responses;
}
