import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { parseAllDocuments } from "yaml";
import { getErrorCode, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, shell } from "../../base/remedy.ts";
import { VERSION } from "../../base/version.ts";
import { readUserText } from "../../base/user-files.ts";
import type { Topology } from "../../config/topology.ts";
import { buildChartValues } from "../../render/kubernetes/chart-values.ts";
import type { KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";

/**
 * Renders the Helm chart for a topology with `helm template`. The result has no passwords and no namespace, and
 * is in creation order. It does not become a Helm release (docs/decisions/one-helm-chart.md).
 *
 * @param apiVersions the API versions that the Kubernetes cluster serves, which select the optional objects
 * @throws {UsageError} if no Vedette image is configured, or the chart refuses the values
 * @throws {VedetteError} if Helm is not installed
 */
export async function renderChart(
  topology: Topology,
  apiVersions: readonly string[],
): Promise<KubernetesObject[]> {
  const action = `rendering the Kubernetes objects of ${topology.name}`;
  if (topology.kubernetes.vedetteImage === null)
    throw new UsageError(`${action}: kubernetes.vedetteImage is not set, and no image is published yet`, {
      next: advise`in a clone of Vedette, run ${shell`docker build -t REGISTRY/vedette:${VERSION} .`} and ${shell`docker push REGISTRY/vedette:${VERSION}`}, then set ${setting("kubernetes.vedetteImage")} to that name`,
    });
  const values = mergeValues(
    topology.kubernetes.values,
    buildChartValues(topology, readConfigText(topology)),
  );
  const args = [
    "template",
    topology.name,
    resolvePackageFile("chart"),
    "--values=-",
    "--no-hooks",
    // Without this flag, Helm checks the chart's `kubeVersion` against the version that Helm was built for.
    "--kube-version=1.29.0",
    ...apiVersions.map((version) => `--api-versions=${version}`),
  ];
  return parseAllDocuments(await runHelm(action, args, JSON.stringify(values))).flatMap((document) => {
    const object = document.toJS() as KubernetesObject | null;
    delete object?.metadata.namespace;
    return object ?? [];
  });
}

/** Merges two sets of chart values recursively. `overrides` takes precedence. */
function mergeValues(base: Record<string, unknown>, overrides: Record<string, unknown>): object {
  const isMapping = (value: unknown): value is Record<string, unknown> =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  const merged = Object.entries(overrides).map(([key, value]) => {
    const other = base[key];
    return [key, isMapping(other) && isMapping(value) ? mergeValues(other, value) : value];
  });
  return { ...base, ...(Object.fromEntries(merged) as object) };
}

async function runHelm(action: string, args: readonly string[], input: string): Promise<string> {
  const running = promisify(execFile)("helm", args, { maxBuffer: 2 ** 26 });
  running.child.stdin?.on("error", () => {}).end(input); // Helm may exit without reading its input
  try {
    return (await running).stdout;
  } catch (cause) {
    if (getErrorCode(cause) === "ENOENT")
      throw new VedetteError(`${action}: helm was not found on PATH`, {
        next: "install Helm 3.14 or later (helm.sh/docs/intro/install)",
      });
    const { stderr = "" } = cause as { stderr?: string };
    const reason = stderr.replace(/^Error: (?:execution error at .*\s+)?|\s+Use --debug.*/g, "").trim();
    throw new UsageError(`${action}: ${reason || String(cause)}`, {
      next: advise`correct the \`kubernetes\` section of ${CONFIG_FILE}; chart/README.md lists the values for ${setting("kubernetes.values")}`,
    });
  }
}

function readConfigText({ file, name }: Topology): string {
  if (file === null) return `name: ${name}\nruntime: kubernetes\n`;
  const text = readUserText(file);
  if (/^\s*include:/m.test(text))
    throw new VedetteError(
      `sending ${file} to Kubernetes: it uses \`include\`, but the included files are not available in pods`,
      { next: "copy the directives from the included files into this file" },
    );
  return text;
}
