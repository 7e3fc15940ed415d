import { describe, expect, it } from "vitest";
import { findObject, renderTemplates } from "../support/kubernetes/helm.ts";
import { findSchemaErrors } from "../support/kubernetes/kubernetes-schemas.ts";

describe("the ServiceMonitor", () => {
  const serviceMonitor = { enabled: true };

  it("replaces the PodMonitor, with the same ports and labels", async () => {
    const before = await renderTemplates({ metrics: { enabled: true } });
    const objects = await renderTemplates({ metrics: { enabled: true, serviceMonitor } });
    const monitor = findObject(objects, "ServiceMonitor", "cache-pods");
    const service = findObject(objects, "Service", "cache-metrics");
    expect((await Promise.all([monitor, service].map(findSchemaErrors))).flat()).toEqual([]);
    expect(objects.map(({ kind }) => kind)).not.toContain("PodMonitor");
    expect(monitor.spec?.["endpoints"]).toEqual(
      findObject(before, "PodMonitor", "cache-pods").spec?.["podMetricsEndpoints"],
    );
    expect({ matchLabels: service.metadata.labels }).toMatchObject(monitor.spec!["selector"]!);
    expect(service.spec?.["ports"]).toMatchObject(
      ["exporter", "metrics"].map((name) => ({ name, targetPort: name })),
    );
  });

  it.each([
    ["ServiceMonitor", "endpoints"],
    ["PodMonitor", "podMetricsEndpoints"],
  ])("applies the interval and the labels to the %s, and appends the relabelings", async (kind, field) => {
    const render = (values: object) =>
      renderTemplates({
        commonLabels: { team: "shop" },
        metrics: { enabled: true, serviceMonitor: { enabled: kind === "ServiceMonitor", ...values } },
      });
    const relabelings = [{ targetLabel: "environment", replacement: "production" }];
    const metricRelabelings = [{ action: "drop", sourceLabels: ["__name__"], regex: "go_.*" }];
    const additionalLabels = { release: "prometheus" };
    const extraLabels = { release: "other", tier: "cache" };
    const before = findObject(await render({}), kind, "cache-pods");
    const objects = await render({
      interval: "2m",
      additionalLabels,
      extraLabels,
      relabelings,
      metricRelabelings,
    });
    const monitor = findObject(objects, kind, "cache-pods");
    const defaults = before.spec![field] as { relabelings: object[]; metricRelabelings: object[] }[];
    expect(defaults).toMatchObject([{ interval: "5s" }, { interval: "5s" }]);
    expect(monitor.spec![field]).toEqual(
      defaults.map((endpoint) => ({
        ...endpoint,
        interval: "2m",
        relabelings: [...endpoint.relabelings, ...relabelings],
        metricRelabelings: [...endpoint.metricRelabelings, ...metricRelabelings],
      })),
    );
    expect(monitor.metadata.labels).toEqual({
      ...before.metadata.labels,
      ...extraLabels,
      ...additionalLabels,
    });
    expect(objects.filter(({ metadata }) => metadata.labels?.["release"])).toEqual([monitor]);
    expect(await findSchemaErrors(monitor)).toEqual([]);
  });

  it.each([
    [{ interval: "4s" }, "from 5s to 2m"],
    [{ interval: "121s" }, "from 5s to 2m"],
    [{ interval: "5m" }, "from 5s to 2m"],
    [{ interval: "500ms" }, /interval.*pattern/],
    [{ relabelings: [{ targetLabel: "job", replacement: "cache" }] }, /\.relabelings: .*label job/],
    [{ metricRelabelings: [{ targetLabel: "instance" }] }, /\.metricRelabelings: .*label instance/],
    [{ relabelings: [{ targetLabel: "cluster", replacement: "eu-1" }] }, /\.relabelings: .*label cluster/],
    [{ metricRelabelings: [{ targetLabel: "namespace" }] }, /\.metricRelabelings: .*label namespace/],
  ])("refuses a value that would break the alerts: %j", async (values, message) => {
    await expect(renderTemplates({ metrics: { enabled: true, serviceMonitor: values } })).rejects.toThrow(
      message,
    );
  });

  it("is refused without metrics", async () => {
    await expect(renderTemplates({ metrics: { serviceMonitor } })).rejects.toThrow(
      "requires metrics.enabled",
    );
  });
});
