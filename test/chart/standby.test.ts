import { describe, expect, it } from "vitest";
import { findObject, renderTemplates, type RenderedObject } from "../support/kubernetes/helm.ts";

const createValues = (of: string) => ({
  config: { standby: { of }, backup: { pointInTime: true, s3: { url: "s3://backups/redis" } } },
});

const createState = (phase: string): RenderedObject => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: "cache-state" },
  data: { "standby.json": JSON.stringify({ of: "shop", source: "shop-1a2b3c4d", phase }) },
});

describe("Helm chart for a standby", () => {
  it("gives only a standby's nodes the record of its promotion", async () => {
    const [ordinary, standby] = await Promise.all([
      renderTemplates({}),
      renderTemplates(createValues("shop")),
    ]);
    for (const name of ["cache-redis", "cache-sentinel"]) {
      expect(JSON.stringify(findObject(standby, "StatefulSet", name))).toContain("standby.json");
      expect(JSON.stringify(findObject(ordinary, "StatefulSet", name))).not.toContain("records");
    }
  });

  it("gives the age identity only to the supervisor", async () => {
    const objects = await renderTemplates({ supervisor: { identitySecret: "backup-key" } });
    const users = objects.filter(({ spec }) => JSON.stringify(spec ?? {}).includes("backup-key"));
    expect(users.map(({ metadata }) => metadata.name)).toEqual(["cache-supervisor"]);
  });

  it("refuses to make a running cluster a standby, or to change its source", async () => {
    for (const deployed of [{}, createValues("old")]) {
      const existing = await renderTemplates(deployed);
      await expect(renderTemplates(createValues("shop"), { existing })).rejects.toThrow(
        "cannot become a standby",
      );
    }
  });

  it("allows removing the setting only after a promotion", async () => {
    const deployed = await renderTemplates(createValues("shop"));
    const render = (phase: string) => renderTemplates({}, { existing: [...deployed, createState(phase)] });
    await expect(render("following")).rejects.toThrow("Set this value to shop");
    await expect(render("promoted")).resolves.not.toEqual([]);
  });
});
