import { describe, expect, it } from "vitest";
import { findObject, OFFLINE_VALUES, renderTemplates } from "../support/kubernetes/helm.ts";

const ARCHIVING = { config: { backup: { pointInTime: true, s3: { url: "s3://backups/redis" } } } };

describe("Helm chart's uninstall hook", () => {
  it("archives the last writes in the supervisor's pod, and ends within Helm's timeout", async () => {
    const objects = await renderTemplates(ARCHIVING);
    expect(findObject(objects, "Job", "cache-uninstall")).toMatchObject({
      metadata: { annotations: { "helm.sh/hook": "pre-delete" } },
      spec: {
        backoffLimit: 0,
        activeDeadlineSeconds: 240,
        template: {
          spec: {
            serviceAccountName: "cache-supervisor",
            containers: [{ args: ["default", "cache-supervisor-0"] }],
          },
        },
      },
    });
    expect(findObject(objects, "Role", "cache-supervisor")).toMatchObject({
      rules: expect.arrayContaining([
        expect.objectContaining({ resources: ["pods/exec"], resourceNames: ["cache-supervisor-0"] }),
      ]),
    });
  });

  it("is absent without an archive, and from the output of helm template", async () => {
    const offline = await renderTemplates({ ...OFFLINE_VALUES, ...ARCHIVING }, { existing: null });
    expect([...(await renderTemplates({})), ...offline].filter(({ kind }) => kind === "Job")).toEqual([]);
  });
});
