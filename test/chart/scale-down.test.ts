import { describe, expect, it } from "vitest";
import { findObject, renderTemplates } from "../support/kubernetes/helm.ts";

describe("a scale-down", () => {
  it("keeps the permission to relabel the removed pods, and grants none for foreign pods", async () => {
    const objects = await renderTemplates({ replica: { replicas: 0 } });
    for (const role of ["cache-supervisor", "cache-role-labeler"]) {
      const pods = findObject(objects, "Role", role)
        .rules!.filter(({ resources, verbs }) => resources?.includes("pods") && verbs.includes("patch"))
        .flatMap(({ resourceNames }) => resourceNames ?? "*");
      expect(pods).toEqual(expect.arrayContaining(["cache-redis-1", "cache-redis-99"]));
      expect(pods.filter((name) => !/^cache-(?:redis|sentinel)-\d+$/.test(name))).toEqual([]);
    }
  });
});
