import { describe, expect, it } from "vitest";
import { parseTopology } from "../../src/config/load-topology.ts";
import { buildChartValues } from "../../src/render/kubernetes/chart-values.ts";
import {
  findObject,
  OFFLINE_VALUES,
  renderTemplates,
  type RenderedObject,
} from "../support/kubernetes/helm.ts";
import { parseTestTopology } from "../support/fixtures/topology-text.ts";

const BILLING = { rules: "~billing:* +@default", passwordSecret: "billing-redis" };

const createSecret = (name: string, data: Record<string, string>): RenderedObject => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name },
  data,
});
const existing = [createSecret("billing-redis", { password: btoa("hunter2\n") })];

function expectMountedInAllPods(objects: readonly RenderedObject[]): void {
  const workloads = objects.filter(({ kind }) => kind === "StatefulSet" || kind === "Deployment");
  expect(workloads).toHaveLength(4);
  for (const workload of workloads)
    expect(JSON.stringify(workload)).toContain(
      '{"secret":{"name":"billing-redis","items":[{"key":"password","path":"additional-users/billing"}]}}',
    );
  // The supervisor's container needs the mount too, to detect a Secret that was changed in place.
  const supervisor = JSON.stringify(findObject(objects, "StatefulSet", "cache-supervisor"));
  expect(supervisor.slice(supervisor.indexOf('"containers"'))).toContain('"mountPath":"/secrets"');
}

describe("config.security.users", () => {
  const config = { security: { users: { billing: BILLING } } };

  it("mounts the Secret in all pods, and copies its password into no object", async () => {
    const objects = await renderTemplates({ config }, { existing });
    expectMountedInAllPods(objects);
    const text = findObject(objects, "ConfigMap", "cache-topology").data!["vedette.yaml"]!;
    expect(parseTopology(text, "/state/vedette.yaml", "vedette.yaml").topology.security.users).toMatchObject([
      { name: "billing", secret: "billing-redis" },
    ]);
    expect(JSON.stringify(objects)).not.toMatch(new RegExp(`hunter2|${btoa("hunter")}`));
  });

  it("mounts the Secret without access to Kubernetes, also for `vedette up`", async () => {
    expectMountedInAllPods(await renderTemplates({ ...OFFLINE_VALUES, config }, { existing: null }));
    const text = JSON.stringify({
      name: "cache",
      runtime: "kubernetes",
      security: { ...config.security, auth: "acl" },
    });
    const values = buildChartValues(parseTestTopology(text).topology, text);
    expectMountedInAllPods(await renderTemplates(values, { existing: null }));
  });

  it("refuses all missing and unusable Secrets at once", async () => {
    const users = Object.fromEntries(
      ["a", "b", "c"].map((name) => [name, { ...BILLING, passwordSecret: name }]),
    );
    const secrets = [createSecret("b", { other: btoa("x") }), createSecret("c", { password: btoa("x y") })];
    await expect(renderTemplates({ config: { security: { users } } }, { existing: secrets })).rejects.toThrow(
      /Secret a or its key[^]*-n default create secret generic a [^]*Secret b or its key[^]*Secret c must be one line/,
    );
  });

  it.each([
    [{ billing: { rules: "+get" } }, {}, "passwordSecret"],
    [{ billing: { ...BILLING, password: "x" } }, {}, "password"],
    [{ billing: { ...BILLING, rules: "+get >x" } }, {}, "only permissions"],
    [{ billing: { ...BILLING, rules: "NOPASS +get" } }, {}, "only permissions"],
    [{ operator: BILLING }, {}, "operator"],
    [{ app: BILLING }, {}, "already has this name"],
    [{ billing: BILLING }, { mode: "password" }, "requires auth.enabled and auth.mode acl"],
  ])("refuses %j with auth %j", async (users, auth, expected) => {
    await expect(renderTemplates({ auth, config: { security: { users } } }, { existing })).rejects.toThrow(
      expected,
    );
  });

  it("refuses a name that config.redis.config.user also defines", async () => {
    const redis = { config: { user: ["mail off", "billing off"] } };
    await expect(renderTemplates({ config: { ...config, redis } }, { existing })).rejects.toThrow(
      "already has this name",
    );
  });
});
