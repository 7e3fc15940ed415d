import { describe, expect, it } from "vitest";
import { findObject, renderTemplates } from "../support/helm.ts";
import { findSchemaErrors } from "../support/kubernetes-schemas.ts";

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

  it("is refused without metrics", async () => {
    await expect(renderTemplates({ metrics: { serviceMonitor } })).rejects.toThrow(
      "requires metrics.enabled",
    );
  });
});
