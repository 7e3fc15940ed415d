import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { Container } from "kubernetes-types/core/v1.d.ts";
import { expect, test } from "vitest";
import { findSchemaErrors, KUBERNETES_LATEST_MODELS } from "../../../test/support/kubernetes-schemas.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { buildKubernetesObjects } from "./kubernetes-objects.ts";

function buildObjects(text: string) {
  const file = `name: cache\nruntime: kubernetes\n${text}`;
  const { topology } = parseTopology(file, "/srv/vedette.yaml", "vedette.yaml");
  return buildKubernetesObjects(topology, file, { parts: [], id: "abc", scripts: [] }, "policy/v1");
}

function getSidecars(objects: ReturnType<typeof buildObjects>, component: string): Container[] {
  const statefulSet = objects.find(
    ({ kind, metadata }) => kind === "StatefulSet" && metadata.name === `cache-${component}`,
  );
  return (statefulSet as StatefulSet).spec?.template.spec?.containers.slice(1) ?? [];
}

test("creates no monitoring objects or sidecars by default", () => {
  const objects = buildObjects("");
  expect(objects.filter(({ kind }) => ["PodMonitor", "PrometheusRule"].includes(kind))).toEqual([]);
  expect(getSidecars(objects, "redis")).toEqual([]);
});

test("adds an exporter sidecar to each node, Prometheus Operator objects and Grafana dashboards", async () => {
  const objects = buildObjects("monitoring: on\nkubernetes: { networkPolicy: on }\n");
  for (const component of ["redis", "sentinel"]) {
    const [exporter] = getSidecars(objects, component);
    const port = component === "redis" ? 6379 : 26379;
    expect(exporter).toMatchObject({ name: "exporter", ports: [{ containerPort: 9121 }] });
    // The password is read inside the container and appears in no object.
    expect(exporter?.command?.join(" ")).toMatch(
      new RegExp(`/run/secrets/exporter_password[^]*127\\.0\\.0\\.1:${port}"`),
    );
  }
  const kinds = objects.map(({ kind }) => kind);
  expect(kinds).toEqual(expect.arrayContaining(["PodMonitor", "PrometheusRule", "AlertmanagerConfig"]));
  expect(
    objects.filter(({ metadata }) => metadata.labels?.["grafana_dashboard"] === "1").length,
  ).toBeGreaterThan(2);
  const schemaErrors = await Promise.all(
    objects.map((each) => findSchemaErrors(KUBERNETES_LATEST_MODELS, each)),
  );
  expect(schemaErrors.flat()).toEqual([]);
});

test.each([
  ["without a password", "security: off", {}, "redis://127.0.0.1:6379"],
  [
    "as its ACL user",
    "security: { auth: acl }",
    { password: "a b" },
    "redis://exporter:%61%20%62@127.0.0.1:6379",
  ],
  [
    "with the shared password",
    "security: { auth: password }",
    { password: "x" },
    "redis://:%78@127.0.0.1:6379",
  ],
  ["over TLS", "security: on", { password: "x", ca: "" }, "rediss://exporter:%78@127.0.0.1:6379"],
])("connects the exporter to its node %s", (_, text, files, address) => {
  const [exporter] = getSidecars(buildObjects(`monitoring: on\n${text}\n`), "redis");
  const dir = mkdtempSync(join(tmpdir(), "vedette-exporter-"));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);
  const script = exporter?.command?.[2]
    ?.replaceAll("/tmp/", `${dir}/`)
    .replaceAll("/run/secrets/exporter_password", join(dir, "password"))
    .replaceAll("/run/vedette-tls/ca.crt", join(dir, "ca"))
    .replace("/redis_exporter", "printenv REDIS_ADDR");
  expect(spawnSync("sh", ["-c", script ?? ""], { encoding: "utf8" }).stdout).toBe(`${address}\n`);
  rmSync(dir, { recursive: true });
});
