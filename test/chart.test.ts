import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { kubernetesObjects, PROGRAM_PARTS } from "../src/render/kubernetes/manifest.ts";
import { OPERATOR } from "../src/render/kubernetes/monitoring.ts";
import { ROLE, type KubernetesObject } from "../src/render/kubernetes/objects.ts";
import { parseTopology } from "../src/topology/load.ts";
import { complaintsOf, KUBERNETES_1_19, KUBERNETES_TODAY } from "./kit/kubernetes-schemas.ts";
import { helm, HelmAlone, NO_HELM } from "./kit/helm.ts";

const PASSWORD = Buffer.from("kept").toString("base64");
const OF_RELEASE = {
  labels: { "app.kubernetes.io/managed-by": "Helm" },
  annotations: { "meta.helm.sh/release-name": "cache", "meta.helm.sh/release-namespace": "default" },
};
/** Of a release before this one. */
const SECRET = {
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "cache-users", ...OF_RELEASE },
  data: { app: PASSWORD },
};

const today = new HelmAlone(
  "policy/v1",
  {},
  { [OPERATOR]: { podmonitors: "PodMonitor", prometheusrules: "PrometheusRule" } },
);
const old = new HelmAlone("policy/v1beta1", { "/api/v1/namespaces/default/secrets/cache-users": SECRET });
afterAll(() => [today, old].forEach((each) => each.stop()));

type Found = KubernetesObject & { data?: Record<string, string> };

/** The size limit of a Secret, and with it of a release: bytes. */
const MOST = 1024 * 1024;

async function install(values: object, on = today): Promise<Found[]> {
  const { manifest, size } = await on.render("cache", "chart", values);
  expect(size).toBeLessThan(MOST / 4);
  const documents = parseAllDocuments(manifest);
  if (!Array.isArray(documents)) throw new Error("it is empty");
  return documents.map((each) => each.toJS() as Found).filter((each) => each !== null);
}

const named = (objects: readonly Found[], kind: string, name: string) =>
  objects.find((each) => each.kind === kind && each.metadata.name === name);

/** The topology file that the pods get. */
const fileOf = (objects: readonly Found[]) =>
  objects.find(({ kind }) => kind === "ConfigMap")?.data?.["vedette.yaml"] ?? "";

const topologyOf = (text: string) => parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;

/** By kind and name, without who made them, and without the marks that only have pods replaced. */
function comparable(objects: readonly KubernetesObject[]): Record<string, unknown> {
  const without = (key: string, value: unknown) =>
    key === "app.kubernetes.io/managed-by" || key === "annotations" ? undefined : value;
  return Object.fromEntries(
    objects
      .filter(({ kind, metadata }) => kind !== "Secret" && !/-vedette-\d$/.test(metadata.name ?? ""))
      .map((each) => [
        `${each.kind} ${each.metadata.name}`,
        JSON.parse(JSON.stringify(each, without)) as unknown,
      ]),
  );
}

async function faults(version: string, objects: readonly Found[]): Promise<string[]> {
  return (await Promise.all(objects.map((each) => complaintsOf(version, each)))).flat();
}

/** Values that add to the objects. */
const EVERYTHING = {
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

describe.skipIf(NO_HELM !== null)(`the Helm chart${NO_HELM === null ? "" : ` (${NO_HELM})`}`, () => {
  it.each([{}, EVERYTHING])("is without a fault for `helm lint`: %#", async (given) => {
    const said = await helm(["lint", "--strict", "chart", "--values=-"], JSON.stringify(given));
    expect(said).toContain("0 chart(s) failed");
  });

  const values: [string, object, object][] = [
    ["nothing", {}, { redis: { nodes: { length: 4 } }, security: { auth: "acl" } }],
    [
      "other numbers, names and disks",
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
      "images of one's own",
      {
        engine: "valkey",
        image: { registry: "registry.example:5000", tag: "8.1.0" },
        vedette: { image: "registry.example:5000/vedette:1" },
        imagePullSecrets: [{ name: "registry" }],
      },
      { docker: { engine: "valkey", images: { redis: "registry.example:5000/valkey/valkey:8.1.0" } } },
    ],
    [
      "what pods may use, and where",
      {
        ...EVERYTHING,
        config: { redis: { config: { maxmemory: "2gb" } } },
      },
      { kubernetes: { networkPolicy: true, labels: { team: "shop" } } },
    ],
    [
      "a Secret of one's own, and whatever else a topology has",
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
      "TLS, and a way to a bucket",
      { tls: { existingSecret: "cache-certificate" }, vedette: { environmentSecret: "bucket" } },
      { security: { auth: "acl", tls: { secret: { name: "cache-certificate" } } } },
    ],
    [
      "monitoring, with alerts of one's own, behind a network policy",
      {
        metrics: {
          enabled: true,
          image: "registry.example/exporter:1",
          alerts: { RedisLowHitRate: "off", RedisMemoryHigh: { threshold: 0.8, for: "10m" } },
        },
        networkPolicy: { enabled: true },
        sentinel: { replicas: 5 },
        config: { profile: "store" },
      },
      { monitoring: { alerts: { RedisLowHitRate: null } } },
    ],
    [
      "monitoring with TLS, of a cache that is alone",
      { metrics: { enabled: true }, tls: { existingSecret: "ours" }, replica: { replicas: 0 } },
      { monitoring: { grafana: null } },
    ],
    ["no passwords", { auth: { enabled: false } }, { security: { auth: "off" } }],
  ];
  it.each(values)("makes the same as `vedette up`: %s", async (_, given, expected) => {
    const made = await install(given);
    const file = fileOf(made);
    const topology = topologyOf(file);
    expect(topology).toMatchObject(expected);
    const parts = topology.kubernetes.vedetteImage === null ? PROGRAM_PARTS : 0;
    const program = { parts: Array.from({ length: parts }, () => ""), id: "", scripts: [] };
    expect(comparable(made)).toEqual(comparable(kubernetesObjects(topology, file, program, "policy/v1")));
    expect(await faults(KUBERNETES_TODAY, made)).toEqual([]);
  });

  it.each([
    ["a value that it does not know", { replica: { count: 3 } }, /replica.*count/],
    ["a key that no topology has", { config: { durabilty: "fenced" } }, /config.*durabilty/],
    ["a name that no object can have", { fullnameOverride: "My.Cache" }, /My\.Cache: .*lower-case/],
    ["a label that it sets itself", { commonLabels: { "vedette.io/role": "master" } }, /vedette.io.role/],
    ["memory without a limit", { config: { redis: { config: { maxmemory: "2gb" } } } }, /set resources/],
  ])("refuses %s", async (_, values, complaint) => {
    await expect(install(values)).rejects.toThrow(complaint);
  });

  it.each([
    ["has no disk yet", "other-redis-0", true],
    ["has one from an earlier release", "cache-redis-2", false],
  ])("has its first master wait for no one only where the cluster %s", async (_, node, isNew) => {
    const namespace = "/api/v1/namespaces/default";
    const disk = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: `data-${node}` } };
    const withDisk = new HelmAlone("policy/v1", {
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
    const made = await install({}, withDisk).finally(() => withDisk.stop());
    const until = Number(named(made, "ConfigMap", "cache-topology")?.data?.["newborn"] ?? 0);
    expect(until > Date.now() / 1000).toBe(isNew);
  });

  it.each([
    ["redis-1", { replica: { replicas: 2 } }, /redis-1 is master.*switchover --to redis-0/],
    ["redis-0", { replica: { replicas: 2 } }, /^made$/],
    ["redis-3", { replica: { replicas: 4 }, config: { redis: { port: 6379 } } }, /^made$/],
    ["redis-0", { tls: { existingSecret: "ours" } }, /tls.existingSecret: .*helm uninstall/],
    ["redis-0", { auth: { enabled: false } }, /auth.enabled: .*helm uninstall/],
    ["redis-0", { config: { sentinel: { port: 27000 } } }, /config.sentinel.port: .* port 26379/],
    ["redis-0", { replica: { persistence: { size: "20Gi" } } }, /replica.persistence.size: .*edit pvc/],
    ["nobody", { replica: { replicas: 2 } }, /replica.replicas: .*with 3 first/],
    ["nobody", { auth: { enabled: false }, replica: { persistence: { size: "20Gi" } } }, /^made$/],
  ])(
    "beside four nodes with %s as master, refuses what pods cannot take: %j",
    async (master, given, said) => {
      const at = (group: string, kind: string, name: string, more: object, labels = {}) => [
        `/${group === "v1" ? "api" : "apis"}/${group}/namespaces/default/${kind.toLowerCase()}s/${name}`,
        {
          apiVersion: group,
          kind,
          metadata: { ...OF_RELEASE, name, labels: { ...OF_RELEASE.labels, ...labels } },
          ...more,
        },
      ];
      const running = new HelmAlone(
        "policy/v1",
        Object.fromEntries([
          at("apps/v1", "StatefulSet", "cache-redis", { spec: { replicas: master === "nobody" ? 0 : 4 } }),
          at("v1", "ConfigMap", "cache-topology", { data: { "vedette.yaml": fileOf(await install({})) } }),
          at("v1", "Pod", `cache-${master}`, {}, { [ROLE]: "master" }),
        ]),
      );
      onTestFinished(() => running.stop());
      expect(await install(given, running).then(() => "made", String)).toMatch(said);
    },
  );

  it("keeps the passwords that are there, makes those that are not, and uses what an old Kubernetes has", async () => {
    const made = await install(EVERYTHING, old);
    const { app, operator } = named(made, "Secret", "cache-users")?.data ?? {};
    expect(app).toBe(PASSWORD);
    expect(Buffer.from(operator ?? "", "base64").toString()).toMatch(/^\w{32}$/);
    expect(named(made, "PodDisruptionBudget", "cache-redis")?.apiVersion).toBe("policy/v1beta1");
    expect(await faults(KUBERNETES_1_19, made)).toEqual([]);
  });
});

describe("the schemas of Kubernetes", () => {
  it.each([
    [KUBERNETES_1_19, "policy/v1beta1"],
    [KUBERNETES_TODAY, "policy/v1"],
  ])("%s take all that `vedette up` makes", async (version, budgets) => {
    const file =
      "name: cache\nruntime: kubernetes\nsecurity: on\nmonitoring: on\nkubernetes: { networkPolicy: on }\n";
    const program = { parts: [""], id: "", scripts: [] };
    expect(await faults(version, kubernetesObjects(topologyOf(file), file, program, budgets))).toEqual([]);
  });

  const set = (spec: object) => ({
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "cache" },
    spec,
  });
  const template = { spec: { containers: [{ name: "redis", image: 7 }] } };

  it.each([
    [
      "a value",
      KUBERNETES_TODAY,
      { selector: {}, template },
      /StatefulSet cache: .*containers\/0\/image must be string/,
    ],
    [
      "a field",
      KUBERNETES_TODAY,
      { selector: {}, template: {}, replicaz: 3 },
      /cache: spec\.replicaz is not known/,
    ],
    [
      "one of later",
      KUBERNETES_1_19,
      { selector: {}, template: {}, minReadySeconds: 3 },
      /minReadySeconds is not/,
    ],
  ])("name what is wrong: %s", async (_, version, spec, complaint) => {
    expect((await complaintsOf(version, set({ serviceName: "cache", ...spec }))).join()).toMatch(complaint);
  });
});
