import { describe, expect, it } from "vitest";
import { findObject, renderTemplates } from "../support/kubernetes/helm.ts";
import { findSchemaErrors } from "../support/kubernetes/kubernetes-schemas.ts";

describe("additions to the chart's pods and objects", () => {
  it.each([
    ["replica", "redis", 5],
    ["sentinel", "sentinel", 5],
    ["supervisor", "supervisor", 4],
  ])(
    "applies the variables, init containers and probe timing of %s",
    async (section, component, failureThreshold) => {
      const variable = { name: "TZ", value: "UTC" };
      const readiness = section === "supervisor" ? {} : { readinessProbe: { timeoutSeconds: 9 } };
      const values = {
        extraEnv: [variable],
        extraInitContainers: [{ name: "fetch", image: "fetch:1" }],
        livenessProbe: { periodSeconds: 90 },
        ...readiness,
      };
      const set = findObject(
        await renderTemplates({ [section]: values }),
        "StatefulSet",
        `cache-${component}`,
      );
      expect(await findSchemaErrors(set)).toEqual([]);
      expect(set.spec?.["template"]?.spec).toMatchObject({
        initContainers: { 0: { name: "fetch" }, 1: { name: "prepare" } },
        containers: [
          {
            env: expect.arrayContaining([variable]),
            livenessProbe: { exec: {}, periodSeconds: 90, failureThreshold },
            ...readiness,
          },
        ],
      });
    },
  );

  it.each([
    ["redis", ":18EB "],
    ["sentinel", ":670B "],
  ])("probes the TLS port of %s without connecting to it", async (component, hexPort) => {
    const objects = await renderTemplates({ tls: { existingSecret: "my-tls" } });
    const set = JSON.stringify(findObject(objects, "StatefulSet", `cache-${component}`));
    expect(set).not.toContain("tcpSocket");
    expect(set).toContain(hexPort);
  });

  it("creates extra objects without evaluating their templates", async () => {
    const extraObjects = ["a", "b"].map((name) => ({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name },
      data: { text: "{{ .password }}" },
    }));
    expect(await renderTemplates({ extraObjects })).toEqual(expect.arrayContaining(extraObjects));
  });

  it.each([
    [{ replica: { readinessProbe: { exec: {} } } }, /readinessProbe.*exec/],
    [{ supervisor: { livenessProbe: { periodSeconds: 1 } } }, /livenessProbe.periodSeconds/],
    [{ supervisor: { extraEnv: [{ name: "PATH" }] } }, /sets the variable PATH/],
    [{ sentinel: { extraInitContainers: [{ name: "prepare" }] } }, /uses the name prepare/],
    [{ configFile: "name: cache", extraObjects: [{}] }, /extraObjects: .*kubectl apply/],
  ])("refuses %j", async (values, expected) => {
    await expect(renderTemplates(values)).rejects.toThrow(expected);
  });
});
