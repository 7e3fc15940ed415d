import { expect, it } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import {
  describeHostPlan,
  hashText,
  listUnitNames,
  planHostDeployment,
  renderHostFiles,
  type Deployment,
} from "./plan-deployment.ts";
import { listHostDirectories } from "../../render/systemd/host-layout.ts";

const deployment = createTestDeployment("security: { passwordFile: secret }");

/** Returns the facts of host a after the deployment was applied with the build `v1`. */
function createProvisionedFacts(applied: Deployment) {
  const { files, id } = renderHostFiles(applied, "a", "v1");
  return createHostFacts(
    ...files.map(({ path, content, mode, owner }) => `file ${hashText(content)} ${mode} ${owner} ${path}`),
    ...listUnitNames(files.map(({ path }) => path)).map((unit) => `active ${unit}`),
    ...listHostDirectories(applied.topology, "a").map(
      ({ owner, path }) => `directory ${owner} used 1 ${path}`,
    ),
    "package redis-server",
    "package libatomic1",
    "package prometheus-redis-exporter",
    "build v1",
    "enabled",
    `deployment ${id}`,
  );
}

const facts = createProvisionedFacts(deployment);

it("plans nothing for a provisioned host", () => {
  expect(describeHostPlan(planHostDeployment(deployment, "a", "v1", facts))).toEqual([]);
});

it("masks the units of the packages that it installs", () => {
  expect(planHostDeployment(deployment, "a", "v1", createHostFacts()).maskedUnits).toEqual([
    "redis-server.service",
    "prometheus-redis-exporter.service",
  ]);
});

it.each([
  [{ port: 6379, isUsed: false }, ["redis-server.service"]],
  [{ port: 6379, isUsed: true }, []],
  [{ port: 6390, isUsed: false }, []],
])("masks an installed Redis only if it is unused and in the way: %j", (server, expected) => {
  const distributionServers = [{ ...server, unit: "redis-server.service" }];
  expect(planHostDeployment(deployment, "a", "v1", { ...facts, distributionServers }).maskedUnits).toEqual(
    expected,
  );
});

it("installs Valkey and masks its unit for engine: valkey, even if the host has Redis", () => {
  expect(planHostDeployment(createTestDeployment("engine: valkey"), "a", "v1", facts)).toMatchObject({
    packages: [{ name: "valkey-server" }],
    maskedUnits: ["valkey-server.service"],
  });
});

it("masks the units whose packages would take one of its ports, unless they are installed", () => {
  const absentUnits = ["redis-sentinel.service", "valkey-server.service", "grafana-server.service"];
  const listMasked = (target: Deployment) =>
    planHostDeployment(target, "a", "v1", { ...facts, absentUnits }).maskedUnits;
  expect(listMasked(deployment)).toEqual(["redis-sentinel.service", "valkey-server.service"]);
  expect(listMasked(createTestDeployment("sentinel: { port: 27000 }"))).toEqual(["valkey-server.service"]);
});

it("restarts only the agent if a deployment was interrupted after the files were written", () => {
  const plan = planHostDeployment(deployment, "a", "v1", { ...facts, deployment: "previous" });
  expect(describeHostPlan(plan)).toEqual(["restart the agent"]);
});

it("restarts the agent and starts no unit for a new build", () => {
  expect(planHostDeployment(deployment, "a", "v2", facts)).toMatchObject({
    needsBuild: true,
    needsAgentRestart: true,
    startedUnits: [],
  });
});

it("rewrites a file whose mode was changed", () => {
  const files = facts.files.map((file) =>
    file.path.endsWith("agent.key") ? { ...file, mode: "644" } : file,
  );
  expect(describeHostPlan(planHostDeployment(deployment, "a", "v1", { ...facts, files }))).toEqual([
    "write /etc/vedette/shop/agent.key",
  ]);
});

it("removes the units and copied files that the configuration no longer has", () => {
  expect(planHostDeployment(createTestDeployment("monitoring: off"), "a", "v1", facts)).toMatchObject({
    obsoleteUnits: ["vedette-redis-exporter@shop.service", "vedette-sentinel-exporter@shop.service"],
    deletedFiles: ["/etc/vedette/shop/files/security.passwordFile"],
  });
});

it("writes secrets only to files that other users cannot read", () => {
  const { files } = renderHostFiles({ ...deployment, environment: 'AWS_KEY="top-secret"\n' }, "a", "v1");
  const withSecrets = files.filter(({ content }) => /top-secret|7{64}/.test(content));
  expect(withSecrets.map(({ mode }) => mode)).toEqual(["640", "640", "600"]);
});
