import { describe, expect, it } from "vitest";
import { parseTopology } from "../../src/config/load-topology.ts";
import { findObject, renderTemplates } from "../support/kubernetes/helm.ts";

describe("auth.existingSecretKeys", () => {
  it("reaches the pods, the exporter and `helm test`", async () => {
    const auth = { existingSecret: "own", existingSecretKeys: { operator: "admin", exporter: "scrape" } };
    const objects = await renderTemplates({ auth, metrics: { enabled: true } });
    const config = findObject(objects, "ConfigMap", "cache-topology").data!["vedette.yaml"]!;
    expect(
      parseTopology(config, "/state/vedette.yaml", "vedette.yaml").topology.kubernetes.usersSecretKeys,
    ).toEqual(auth.existingSecretKeys);
    expect(JSON.stringify(findObject(objects, "StatefulSet", "cache-redis"))).toMatch(
      /"key":"scrape".*"key":"active-exporter"/,
    );
    expect(JSON.stringify(findObject(objects, "Pod", "cache-test"))).toContain('"key":"admin"');
  });

  it.each([
    ["", { app: "shop" }, "requires auth.existingSecret"],
    ["own", { app: "operator" }, "would share a password"],
    ["own", { password: "shop" }, "can be renamed are app, backup"],
    ["own", { app: "active-operator" }, "is reserved"],
  ])("is refused with the Secret %j and %j", async (existingSecret, existingSecretKeys, expected) => {
    await expect(renderTemplates({ auth: { existingSecret, existingSecretKeys } })).rejects.toThrow(expected);
  });
});
