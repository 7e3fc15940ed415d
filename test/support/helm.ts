import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { HELM_BINARY, execForOutput } from "./kubernetes-cluster.ts";

/** The fields of a Helm release record that the tests read. */
export interface HelmRelease {
  manifest: string;
  info: { notes: string };
  /** The size of the release in its Secret, in bytes. A Secret holds at most 1 MiB. */
  size: number;
}

/** The Kubernetes resources that the chart creates: group and version → resource → kind. */
const RESOURCES: Record<string, Record<string, string>> = {
  v1: {
    configmaps: "ConfigMap",
    persistentvolumeclaims: "PersistentVolumeClaim",
    pods: "Pod",
    secrets: "Secret",
    services: "Service",
    serviceaccounts: "ServiceAccount",
  },
  "apps/v1": { statefulsets: "StatefulSet", deployments: "Deployment" },
  "networking.k8s.io/v1": { networkpolicies: "NetworkPolicy" },
  "rbac.authorization.k8s.io/v1": { roles: "Role", rolebindings: "RoleBinding" },
};

/** The reason to skip the Helm chart tests, or null if Helm is available. */
export const HELM_SKIP_REASON =
  HELM_BINARY === undefined ? "helm is not installed, and micromamba is not available to install it" : null;

/**
 * Runs Helm and returns its stdout.
 * @throws with Helm's output if it fails
 */
export function runHelm(args: readonly string[], input = ""): Promise<string> {
  return execForOutput(HELM_BINARY ?? "helm", args, input);
}

/**
 * Renders charts with `helm install` against a fake Kubernetes API. The fake API serves discovery requests,
 * accepts the release Secret, and rejects everything that Helm creates afterward.
 */
export class OfflineHelmRenderer {
  private readonly dir = mkdtempSync(join(tmpdir(), "vedette-helm-"));
  private readonly server = createServer((request, response) => void this.handleRequest(request, response));
  private kubeconfig: string | null = null;
  private capturedRelease: HelmRelease | null = null;

  private readonly resources;

  /**
   * @param pdbVersion the PodDisruptionBudget API version that the fake API serves
   * @param existingObjects existing objects that templates can look up, by API path
   * @param extraResources optional resources that not every Kubernetes cluster has
   */
  constructor(
    pdbVersion: "policy/v1" | "policy/v1beta1",
    private readonly existingObjects: Record<string, object> = {},
    extraResources: typeof RESOURCES = {},
  ) {
    this.resources = {
      ...RESOURCES,
      ...extraResources,
      [pdbVersion]: { poddisruptionbudgets: "PodDisruptionBudget" },
    };
  }

  async render(name: string, chart: string, values: object): Promise<HelmRelease> {
    this.kubeconfig ??= await this.listen();
    this.capturedRelease = null;
    const helmOutput = await runHelm(
      [
        "install",
        name,
        chart,
        "--kubeconfig",
        this.kubeconfig,
        "--namespace=default",
        "--values=-",
        "--disable-openapi-validation",
      ],
      JSON.stringify(values),
    ).catch(String);
    if (this.capturedRelease === null) throw new Error(helmOutput);
    return this.capturedRelease;
  }

  stop(): void {
    this.server.close();
    this.server.closeAllConnections();
    rmSync(this.dir, { recursive: true });
  }

  private async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    const { port } = this.server.address() as AddressInfo;
    const file = join(this.dir, "kubeconfig");
    const config = {
      clusters: [{ name: "x", cluster: { server: `http://127.0.0.1:${port}` } }],
      contexts: [{ name: "x", context: { cluster: "x", user: "x" } }],
      users: [{ name: "x", user: {} }],
      "current-context": "x",
    };
    writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
    return file;
  }

  private async handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request);
    const path = request.url?.split("?")[0] ?? "";
    if (request.method === "POST" && path.endsWith("/secrets"))
      this.capturedRelease ??= parseReleaseSecret(body);
    if (path === "/openapi/v2") return void response.end(); // an empty OpenAPI document
    const found =
      request.method === "GET" ? (this.getDiscoveryResponse(path) ?? this.existingObjects[path]) : undefined;
    const notFound = { kind: "Status", apiVersion: "v1", status: "Failure", reason: "NotFound", code: 404 };
    const isSecretCreation = request.method === "POST" && path.endsWith("/secrets");
    response.writeHead(found !== undefined || isSecretCreation ? 200 : 404, {
      "content-type": "application/json",
    });
    response.end(
      JSON.stringify(found ?? (isSecretCreation ? { kind: "Secret", apiVersion: "v1" } : notFound)),
    );
  }

  private getDiscoveryResponse(path: string): object | undefined {
    const versions = Object.keys(this.resources);
    if (path === "/version") return { major: "1", minor: "20", gitVersion: "v1.20.2" };
    if (path === "/api") return { kind: "APIVersions", versions: ["v1"] };
    if (path === "/apis") {
      const groups = versions.flatMap((groupVersion) => {
        const [name, version] = groupVersion.split("/");
        const entry = { groupVersion, version };
        return version === undefined ? [] : [{ name, versions: [entry], preferredVersion: entry }];
      });
      return { kind: "APIGroupList", apiVersion: "v1", groups };
    }
    const groupVersion = versions.find(
      (version) => path === `/api/${version}` || path === `/apis/${version}`,
    );
    if (groupVersion === undefined) return undefined;
    const resources = Object.entries(this.resources[groupVersion] ?? {}).map(([name, kind]) => ({
      name,
      kind,
      namespaced: true,
      verbs: ["get", "list", "create"],
    }));
    return { kind: "APIResourceList", apiVersion: "v1", groupVersion, resources };
  }
}

/**
 * Extracts the Helm release (gzipped and base64-encoded) from the request body of a Secret, which is JSON or
 * Protocol Buffers. Returns null if the body contains none.
 */
function parseReleaseSecret(secret: Buffer): HelmRelease | null {
  const data = secret[0] === "{".charCodeAt(0) ? (JSON.parse(secret.toString()) as Secret).data : undefined;
  const payload = data === undefined ? secret : Buffer.from(data.release ?? "", "base64");
  const text = /H4sI[\w+/]+=*/.exec(payload.toString("latin1"))?.[0];
  if (text === undefined) return null;
  const release = JSON.parse(gunzipSync(Buffer.from(text, "base64")).toString()) as Omit<HelmRelease, "size">;
  return { ...release, size: text.length };
}

interface Secret {
  data?: { release?: string };
}
