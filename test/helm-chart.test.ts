import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import {
  buildKubernetesObjects,
  BUNDLE_CONFIG_MAP_COUNT,
} from "../src/render/kubernetes/kubernetes-objects.ts";
import {
  ALERTMANAGER_CONFIG_API,
  PROMETHEUS_OPERATOR_API,
} from "../src/render/kubernetes/kubernetes-monitoring.ts";
import { ROLE_LABEL, type KubernetesObject } from "../src/render/kubernetes/object-helpers.ts";
import { parseTopology } from "../src/config/load-topology.ts";
import {
  findSchemaErrors,
  KUBERNETES_1_19_MODELS,
  KUBERNETES_LATEST_MODELS,
} from "./support/kubernetes-schemas.ts";
import { runHelm, OfflineHelmRenderer, HELM_SKIP_REASON } from "./support/helm.ts";

const PASSWORD = Buffer.from("kept").toString("base64");
const RELEASE_METADATA = {
  labels: { "app.kubernetes.io/managed-by": "Helm" },
  annotations: { "meta.helm.sh/release-name": "cache", "meta.helm.sh/release-namespace": "default" },
};
/** A Secret left by a previous release. */
const EXISTING_SECRET = {
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "cache-users", ...RELEASE_METADATA },
  data: { app: PASSWORD },
};

const currentKubernetes = new OfflineHelmRenderer(
  "policy/v1",
  {},
  {
    [PROMETHEUS_OPERATOR_API]: { podmonitors: "PodMonitor", prometheusrules: "PrometheusRule" },
    [ALERTMANAGER_CONFIG_API]: { alertmanagerconfigs: "AlertmanagerConfig" },
  },
);
const oldKubernetes = new OfflineHelmRenderer("policy/v1beta1", {
  "/api/v1/namespaces/default/secrets/cache-users": EXISTING_SECRET,
});
afterAll(() => [currentKubernetes, oldKubernetes].forEach((each) => each.stop()));

type RenderedObject = KubernetesObject & { data?: Record<string, string> };

/** The maximum size of a Secret in bytes, which also limits the size of a Helm release. */
const MAX_SECRET_BYTES = 1024 * 1024;

async function renderChart(values: object, kubernetes = currentKubernetes): Promise<RenderedObject[]> {
  const { manifest, size } = await kubernetes.render("cache", "chart", values);
  expect(size).toBeLessThan(MAX_SECRET_BYTES / 4);
  const documents = parseAllDocuments(manifest);
  if (!Array.isArray(documents)) throw new Error("the rendered manifest is empty");
  return documents.map((each) => each.toJS() as RenderedObject).filter((each) => each !== null);
}

const findObject = (objects: readonly RenderedObject[], kind: string, name: string) =>
  objects.find((each) => each.kind === kind && each.metadata.name === name);

/** Returns the `vedette.yaml` that the chart provides to the pods. */
const getConfigFile = (objects: readonly RenderedObject[]) =>
  objects.find(({ kind }) => kind === "ConfigMap")?.data?.["vedette.yaml"] ?? "";

const loadYaml = (text: string) => parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;

/**
 * Indexes objects by kind and name for comparison. Omits Secrets, the objects that hold Vedette's bundle, the
 * `managed-by` label, and Kubernetes annotations, which only trigger pod replacement.
 */
function toComparable(objects: readonly KubernetesObject[]): Record<string, unknown> {
  const isPodAnnotations = (key: string, value: unknown) =>
    key === "annotations" && !Object.hasOwn(value as object, "runbook_url");
  const omitIgnoredFields = (key: string, value: unknown) =>
    key === "app.kubernetes.io/managed-by" || isPodAnnotations(key, value) ? undefined : value;
  return Object.fromEntries(
    objects
      .filter(({ kind, metadata }) => kind !== "Secret" && !/-vedette-\d$/.test(metadata.name ?? ""))
      .map((object) => [
        `${object.kind} ${object.metadata.name}`,
        JSON.parse(JSON.stringify(object, omitIgnoredFields)) as unknown,
      ]),
  );
}

async function listSchemaErrors(version: string, objects: readonly RenderedObject[]): Promise<string[]> {
  return (await Promise.all(objects.map((each) => findSchemaErrors(version, each)))).flat();
}

/** Chart values that enable the optional fields and objects. */
const ALL_OPTIONAL_VALUES = {
  replica: { persistence: { storageClass: "fast" } },
  resources: { requests: { memory: "3Gi" }, limits: { memory: "6Gi", cpu: "2" } },
  commonLabels: { team: "shop", "example.org/stage": "1" },
  nodeSelector: { disk: "fast" },
  tolerations: [{ key: "redis", operator: "Exists" }],
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: "topology.kubernetes.io/zone", whenUnsatisfiable: "ScheduleAnyway" },
  ],
  imagePullSecrets: [{ name: "registry" }],
  priorityClassName: "high",
  networkPolicy: { enabled: true },
};

describe.skipIf(HELM_SKIP_REASON !== null)(
  `Helm chart${HELM_SKIP_REASON === null ? "" : ` (${HELM_SKIP_REASON})`}`,
  () => {
    it.each([{}, ALL_OPTIONAL_VALUES])("passes `helm lint` with value set %#", async (chartValues) => {
      const output = await runHelm(["lint", "--strict", "chart", "--values=-"], JSON.stringify(chartValues));
      expect(output).toContain("0 chart(s) failed");
    });

    const cases: [string, object, object][] = [
      ["default values", {}, { redis: { nodes: { length: 4 } }, security: { auth: "acl" } }],
      [
        "custom counts, names and volumes",
        {
          fullnameOverride: "orders",
          replica: { replicas: 0, persistence: { size: "20Gi", storageClass: "fast" } },
          sentinel: { replicas: 5, quorum: 4, downAfterMilliseconds: 1500 },
          size: "medium",
          vedette: { storage: "100Gi" },
        },
        { name: "orders", redis: { nodes: { length: 1 } }, sentinel: { quorum: 4, downAfterMs: 1500 } },
      ],
      [
        "custom images",
        {
          engine: "valkey",
          image: { registry: "registry.example:5000", tag: "8.1.0" },
          vedette: { image: "registry.example:5000/vedette:1" },
          imagePullSecrets: [{ name: "registry" }],
        },
        { docker: { engine: "valkey" }, images: { redis: "registry.example:5000/valkey/valkey:8.1.0" } },
      ],
      [
        "resources and scheduling",
        {
          ...ALL_OPTIONAL_VALUES,
          config: { redis: { config: { maxmemory: "2gb" } } },
        },
        { kubernetes: { networkPolicy: true, labels: { team: "shop" } } },
      ],
      [
        "an existing Secret and additional configuration",
        {
          auth: { usersExistingSecret: "redis-users" },
          config: {
            durability: "fenced",
            security: { application: { name: "shop" } },
            redis: { port: 7000, config: { appendonly: false, save: ["3600 1", "300 100"] } },
            sentinel: { port: 27000 },
            backup: { schedule: "0 2 * * *" },
          },
        },
        {
          durability: "fenced",
          kubernetes: { usersSecret: "redis-users" },
          sentinel: { nodes: { 0: { port: 27000 } } },
        },
      ],
      [
        "TLS and bucket credentials",
        { tls: { existingSecret: "cache-certificate" }, vedette: { environmentSecret: "bucket" } },
        { security: { auth: "acl", tls: { secret: { name: "cache-certificate" } } } },
      ],
      [
        "monitoring with custom alerts and a network policy",
        {
          metrics: {
            enabled: true,
            image: "registry.example/exporter:1",
            runbooks: "https://wiki.example.com/redis/",
            alerts: { RedisLowHitRate: "off", RedisMemoryHigh: { threshold: 0.8, for: "10m" } },
          },
          networkPolicy: { enabled: true },
          sentinel: { replicas: 5 },
          config: { profile: "store" },
        },
        { monitoring: { alerts: { RedisLowHitRate: null } } },
      ],
      [
        "monitoring with TLS and no replicas",
        { metrics: { enabled: true }, tls: { existingSecret: "custom-tls" }, replica: { replicas: 0 } },
        { monitoring: { grafana: null } },
      ],
      ["no passwords", { auth: { enabled: false } }, { security: { auth: "off" } }],
    ];
    it.each(cases)("renders the same objects as `vedette up`: %s", async (_, chartValues, expected) => {
      const rendered = await renderChart(chartValues);
      const file = getConfigFile(rendered);
      const topology = loadYaml(file);
      expect(topology).toMatchObject(expected);
      const parts = topology.kubernetes.vedetteImage === null ? BUNDLE_CONFIG_MAP_COUNT : 0;
      const bundle = { parts: Array.from({ length: parts }, () => ""), id: "", scripts: [] };
      expect(toComparable(rendered)).toEqual(
        toComparable(buildKubernetesObjects(topology, file, bundle, "policy/v1")),
      );
      expect(await listSchemaErrors(KUBERNETES_LATEST_MODELS, rendered)).toEqual([]);
    });

    it.each([
      ["an unknown chart value", { replica: { count: 3 } }, /replica.*count/],
      ["an unknown configuration key", { config: { durabilty: "fenced" } }, /config.*durabilty/],
      ["an invalid object name", { fullnameOverride: "My.Cache" }, /My\.Cache: .*lowercase/],
      ["a reserved label", { commonLabels: { "vedette.io/role": "master" } }, /vedette.io.role/],
      [
        "a custom maxmemory without resources",
        { config: { redis: { config: { maxmemory: "2gb" } } } },
        /resources must also be set/,
      ],
    ])("rejects %s", async (_, values, expectedError) => {
      await expect(renderChart(values)).rejects.toThrow(expectedError);
    });

    it.each([
      ["has no volume yet", "other-redis-0", true],
      ["has a volume from an earlier release", "cache-redis-2", false],
    ])(
      "enables the bootstrap window only for a new cluster, tested with one that %s",
      async (_, node, isNew) => {
        const namespace = "/api/v1/namespaces/default";
        const disk = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: `data-${node}` } };
        const withDisk = new OfflineHelmRenderer("policy/v1", {
          [`${namespace}/serviceaccounts/default`]: {
            apiVersion: "v1",
            kind: "ServiceAccount",
            metadata: { name: "default" },
          },
          [`${namespace}/persistentvolumeclaims`]: {
            apiVersion: "v1",
            kind: "PersistentVolumeClaimList",
            items: [disk],
          },
        });
        const rendered = await renderChart({}, withDisk).finally(() => withDisk.stop());
        const bootstrapUntil = Number(
          findObject(rendered, "ConfigMap", "cache-topology")?.data?.["bootstrap"] ?? 0,
        );
        expect(bootstrapUntil > Date.now() / 1000).toBe(isNew);
      },
    );

    it.each([
      ["redis-1", { replica: { replicas: 2 } }, /redis-1 is the master.*switchover --to redis-0/],
      ["redis-0", { replica: { replicas: 2 } }, /^made$/],
      ["redis-3", { replica: { replicas: 4 }, config: { redis: { port: 6379 } } }, /^made$/],
      ["redis-0", { tls: { existingSecret: "custom-tls" } }, /tls.existingSecret: .*helm uninstall/],
      ["redis-0", { auth: { enabled: false } }, /auth.enabled: .*helm uninstall/],
      ["redis-0", { config: { sentinel: { port: 27000 } } }, /config.sentinel.port: .* port 26379/],
      ["redis-0", { replica: { persistence: { size: "20Gi" } } }, /replica.persistence.size: .*edit pvc/],
      ["none", { replica: { replicas: 2 } }, /replica.replicas: .*with 3 replicas first/],
      ["none", { auth: { enabled: false }, replica: { persistence: { size: "20Gi" } } }, /^made$/],
    ])(
      "rejects only unsafe upgrades of four nodes with %s as master: %j",
      async (master, chartValues, expected) => {
        const createApiEntry = (group: string, kind: string, name: string, fields: object, labels = {}) => [
          `/${group === "v1" ? "api" : "apis"}/${group}/namespaces/default/${kind.toLowerCase()}s/${name}`,
          {
            apiVersion: group,
            kind,
            metadata: { ...RELEASE_METADATA, name, labels: { ...RELEASE_METADATA.labels, ...labels } },
            ...fields,
          },
        ];
        const running = new OfflineHelmRenderer(
          "policy/v1",
          Object.fromEntries([
            createApiEntry("apps/v1", "StatefulSet", "cache-redis", {
              spec: { replicas: master === "none" ? 0 : 4 },
            }),
            createApiEntry("v1", "ConfigMap", "cache-topology", {
              data: { "vedette.yaml": getConfigFile(await renderChart({})) },
            }),
            createApiEntry("v1", "Pod", `cache-${master}`, {}, { [ROLE_LABEL]: "master" }),
          ]),
        );
        onTestFinished(() => running.stop());
        expect(await renderChart(chartValues, running).then(() => "made", String)).toMatch(expected);
      },
    );

    it("keeps existing passwords, generates missing ones, and uses the API versions of an old Kubernetes", async () => {
      const rendered = await renderChart(ALL_OPTIONAL_VALUES, oldKubernetes);
      const { app, operator } = findObject(rendered, "Secret", "cache-users")?.data ?? {};
      expect(app).toBe(PASSWORD);
      expect(Buffer.from(operator ?? "", "base64").toString()).toMatch(/^\w{32}$/);
      expect(findObject(rendered, "PodDisruptionBudget", "cache-redis")?.apiVersion).toBe("policy/v1beta1");
      expect(await listSchemaErrors(KUBERNETES_1_19_MODELS, rendered)).toEqual([]);
    });
  },
);

describe("Kubernetes schema validation", () => {
  it.each([
    [KUBERNETES_1_19_MODELS, "policy/v1beta1"],
    [KUBERNETES_LATEST_MODELS, "policy/v1"],
  ])("accepts all objects from `vedette up` on Kubernetes %s", async (version, pdbApiVersion) => {
    const file =
      "name: cache\nruntime: kubernetes\nsecurity: on\nmonitoring: on\nkubernetes: { networkPolicy: on }\n";
    const bundle = { parts: [""], id: "", scripts: [] };
    expect(
      await listSchemaErrors(version, buildKubernetesObjects(loadYaml(file), file, bundle, pdbApiVersion)),
    ).toEqual([]);
  });

  const createStatefulSet = (spec: object) => ({
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "cache" },
    spec,
  });
  const template = { spec: { containers: [{ name: "redis", image: 7 }] } };

  it.each([
    [
      "a value of the wrong type",
      KUBERNETES_LATEST_MODELS,
      { selector: {}, template },
      /StatefulSet cache: .*containers\/0\/image must be string/,
    ],
    [
      "an unknown field",
      KUBERNETES_LATEST_MODELS,
      { selector: {}, template: {}, replicaz: 3 },
      /cache: spec\.replicaz is not known/,
    ],
    [
      "a field from a later version",
      KUBERNETES_1_19_MODELS,
      { selector: {}, template: {}, minReadySeconds: 3 },
      /minReadySeconds is not/,
    ],
  ])("reports %s", async (_, version, spec, expectedError) => {
    expect(
      (await findSchemaErrors(version, createStatefulSet({ serviceName: "cache", ...spec }))).join(),
    ).toMatch(expectedError);
  });
});
