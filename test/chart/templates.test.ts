import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { PodSpec } from "kubernetes-types/core/v1.d.ts";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { parseTopology } from "../../src/config/load-topology.ts";
import { AUX_SERVICE_IMAGES, ENGINE_IMAGES } from "../../src/config/settings/default-images.ts";
import { NODE_SIZES } from "../../src/config/settings/tuning-profiles.ts";
import { buildChartValues } from "../../src/render/kubernetes/chart-values.ts";
import { listPasswordSecretKeys } from "../../src/render/kubernetes/object-helpers.ts";
import { renderPrometheusRules } from "../../src/render/monitoring/prometheus-config.ts";
import {
  findObject,
  IMAGE_VALUES,
  OFFLINE_VALUES,
  renderTemplates,
  runHelm,
  type RenderedObject,
} from "../support/kubernetes/helm.ts";
import { findSchemaErrors } from "../support/kubernetes/kubernetes-schemas.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const MONITORING_PEER = { namespaceSelector: { matchLabels: { team: "monitoring" } } };
const INGRESS_PEER = { namespaceSelector: { matchLabels: { team: "ingress" } } };
const SHOP_PEER = { namespaceSelector: { matchLabels: { team: "shop" } } };

/** Chart values that enable the optional fields and objects. */
const ALL_OPTIONAL_VALUES = {
  global: { imageRegistry: "mirror.example:5000", imagePullSecrets: ["global"], defaultStorageClass: "fast" },
  image: { digest: DIGEST, pullPolicy: "Always" },
  imagePullSecrets: [{ name: "own" }],
  tls: { existingSecret: "certificate" },
  replica: {
    podLabels: { tier: "data" },
    nodeSelector: { disk: "fast" },
    sidecars: [{ name: "agent", image: "agent:1" }],
    extraVolumes: [{ name: "modules", emptyDir: {} }],
    extraVolumeMounts: [{ name: "modules", mountPath: "/modules" }],
  },
  supervisor: { environmentSecret: "bucket" },
  service: {
    type: "LoadBalancer",
    annotations: { internal: "true" },
    loadBalancerSourceRanges: ["10.0.0.0/8"],
  },
  networkPolicy: {
    enabled: true,
    clients: [SHOP_PEER],
    metricsClients: [MONITORING_PEER],
    consoleClients: [INGRESS_PEER],
  },
  console: {
    enabled: true,
    service: { port: 8080, annotations: { internal: "true" } },
    ingress: { enabled: true, className: "nginx", host: "redis.example.com", tlsSecret: "site" },
  },
  metrics: { enabled: true },
  serviceAccount: { annotations: { role: "backups" } },
  commonLabels: { team: "shop" },
  commonAnnotations: { owner: "shop" },
  podLabels: { tier: "any" },
  podAnnotations: { "example.org/inject": "false" },
  podSecurityContext: { runAsUser: 1_000_650_000, runAsGroup: null },
  podAntiAffinity: "hard",
  nodeSelector: { pool: "shared" },
  tolerations: [{ key: "redis", operator: "Exists" }],
  topologySpreadConstraints: [{ maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "ScheduleAnyway" }],
  priorityClassName: "high",
};

const getTemplate = (objects: RenderedObject[], component: string) =>
  (findObject(objects, "StatefulSet", `cache-${component}`) as unknown as StatefulSet).spec!.template;

/** Returns the specs of all pods, including the one for `helm test`. */
const listPodSpecs = (objects: RenderedObject[]) =>
  objects.flatMap(({ kind, spec }) => (kind === "Pod" ? spec : spec?.["template"]?.spec) ?? []) as PodSpec[];

const listContainers = (objects: RenderedObject[]) =>
  listPodSpecs(objects).flatMap(({ initContainers = [], containers }) => [...initContainers, ...containers]);

const parseConfig = (text: string) => parseTopology(text, "/state/vedette.yaml", "vedette.yaml").topology;

const getConfigText = (objects: RenderedObject[]) =>
  objects.find(({ data }) => data?.["vedette.yaml"] !== undefined)!.data!["vedette.yaml"]!;

/** Renders the chart with the values that `vedette up` passes for a configuration. */
function renderForConfig(yaml: string): Promise<RenderedObject[]> {
  const text = `name: cache\nruntime: kubernetes\n${yaml}\n`;
  return renderTemplates(buildChartValues(parseConfig(text), text), { existing: null });
}

function createTempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-chart-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

describe("Helm chart", () => {
  let defaults: RenderedObject[];
  let customized: RenderedObject[];
  beforeAll(async () => {
    [defaults, customized] = await Promise.all([renderTemplates({}), renderTemplates(ALL_OPTIONAL_VALUES)]);
  });

  it("passes `helm lint`", async () => {
    const values = JSON.stringify({ ...IMAGE_VALUES, ...ALL_OPTIONAL_VALUES });
    expect(await runHelm(["lint", "--strict", "chart", "--values=-"], values)).toContain("0 chart(s) failed");
  });

  it("renders only objects that match the Kubernetes schemas", async () => {
    expect((await Promise.all([...defaults, ...customized].map(findSchemaErrors))).flat()).toEqual([]);
    expect(customized.map(({ kind }) => kind)).toEqual(
      expect.arrayContaining(["PodMonitor", "PrometheusRule", "AlertmanagerConfig", "NetworkPolicy"]),
    );
  });

  it("has the same defaults as `vedette up`", async () => {
    const describeCluster = (objects: RenderedObject[]) =>
      objects
        .filter(({ kind }) => kind !== "Secret")
        .map(({ kind, metadata, spec }) => [
          kind,
          metadata.name,
          JSON.stringify(spec)?.replace(/\w{64}/, ""),
        ]);
    expect(describeCluster(await renderForConfig(""))).toEqual(describeCluster(defaults));
    expect(parseConfig(getConfigText(defaults))).toMatchObject({
      redis: { nodes: { length: 3 } },
      images: { redis: ENGINE_IMAGES.redis },
      security: { auth: "acl" },
    });
    expect(listContainers(customized).find(({ name }) => name === "exporter")?.image).toBe(
      `mirror.example:5000/${AUX_SERVICE_IMAGES.exporter}`,
    );
  });

  it.each(NODE_SIZES)("derives the same resources from size %s as from its maxmemory", async (size) => {
    const rendered = await Promise.all([renderTemplates({ size }), renderForConfig(`size: ${size}`)]);
    const [fromSize, fromMaxmemory] = rendered.map((each) => listContainers(each).map((c) => c.resources));
    expect(fromSize).toEqual(fromMaxmemory);
  });

  it.each([
    ["2gb", "4224Mi", "4224Mi"],
    [100_000_000, "320Mi", "640Mi"],
    [0, undefined, undefined],
  ])("limits memory for maxmemory %s", async (maxmemory, nodeLimit, supervisorLimit) => {
    const objects = await renderTemplates({ config: { redis: { config: { maxmemory } } } });
    const getLimit = (name: string) => getTemplate(objects, name).spec?.containers[0]?.resources?.limits;
    expect([getLimit("redis")?.["memory"], getLimit("supervisor")?.["memory"]]).toEqual([
      nodeLimit,
      supervisorLimit,
    ]);
  });

  it("reserves the memory in which the supervisor loads a backup, also if the nodes have a tight limit", async () => {
    const replica = { resources: { limits: { memory: "4200Mi" } } };
    const objects = await renderTemplates({ size: "medium", replica });
    expect(getTemplate(objects, "supervisor").spec?.containers[0]?.resources).toMatchObject({
      requests: { memory: "4224Mi" },
      limits: { memory: "4857Mi" },
    });
  });

  it("sets CPU and memory requests and limits on every container, as a ResourceQuota requires", () => {
    const amounts = { cpu: expect.any(String), memory: expect.any(String) };
    for (const { name, resources } of listContainers(customized).filter(({ name }) => name !== "agent"))
      expect(resources, name).toEqual({ requests: amounts, limits: amounts });
  });

  it.each([
    [
      {
        fullnameOverride: "orders",
        engine: "valkey",
        replica: { replicas: 0 },
        sentinel: { replicas: 5, quorum: 4, downAfterMilliseconds: 1500 },
        persistence: { enabled: false },
      },
      {
        name: "orders",
        images: { redis: ENGINE_IMAGES.valkey },
        redis: { nodes: { length: 1 } },
        sentinel: { quorum: 4, downAfterMs: 1500 },
        kubernetes: { persistence: false },
      },
    ],
    [
      { nameOverride: "redis", config: { durability: "fenced", sentinel: { port: 27_000 } } },
      { name: "cache-redis", durability: "fenced", sentinel: { nodes: { 0: { port: 27_000 } } } },
    ],
    [ALL_OPTIONAL_VALUES, { security: { tls: { secret: { name: "certificate" } } }, monitoring: {} }],
    [{ auth: { enabled: false } }, { security: { auth: "off" } }],
  ])("passes value set %# to the pods as a valid vedette.yaml", async (values, expected) => {
    expect(parseConfig(getConfigText(await renderTemplates(values)))).toMatchObject(expected);
  });

  it("accepts `on` and `off` without quotes, which Helm reads as booleans", async () => {
    const render = (on: unknown, off: unknown) =>
      renderTemplates({
        auth: { existingSecret: "passwords" },
        config: { failover: { onCrash: off }, backup: { schedule: off } },
        metrics: { enabled: true, alerts: { RedisLowHitRate: off, RedisMemoryHigh: on } },
      });
    const [unquoted, quoted] = await Promise.all([render(true, false), render("on", "off")]);
    expect(unquoted).toEqual(quoted);
  });

  it.each([
    {},
    { auth: { mode: "password" } },
    { auth: { enabled: false } },
    { config: { security: { application: { name: "shop" } } } },
  ])("generates the passwords that Vedette reads with %j", async (values) => {
    const objects = await renderTemplates(values);
    expect(Object.keys(findObject(objects, "Secret", "cache-users").data ?? {})).toEqual(
      listPasswordSecretKeys(parseConfig(getConfigText(objects))).toSorted(),
    );
  });

  it("applies the pod values, and prefers a component's values to the top-level ones", () => {
    expect(getTemplate(customized, "redis")).toMatchObject({
      metadata: { labels: { team: "shop", tier: "data" }, annotations: { "example.org/inject": "false" } },
      spec: {
        nodeSelector: { disk: "fast" },
        imagePullSecrets: [{ name: "global" }, { name: "own" }],
        securityContext: { runAsUser: 1_000_650_000 },
        affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{}] } },
        topologySpreadConstraints: [
          { labelSelector: { matchLabels: { "app.kubernetes.io/component": "redis" } } },
        ],
        containers: [
          {
            image: `mirror.example:5000/${ENGINE_IMAGES.redis}@${DIGEST}`,
            imagePullPolicy: "Always",
            volumeMounts: expect.arrayContaining([{ name: "modules", mountPath: "/modules" }]),
          },
          { name: "exporter" },
          { name: "agent" },
        ],
      },
    });
    expect(getTemplate(customized, "redis").spec?.securityContext).not.toHaveProperty("runAsGroup");
    expect(getTemplate(customized, "sentinel")).toMatchObject({
      metadata: { labels: { tier: "any" } },
      spec: { nodeSelector: { pool: "shared" } },
    });
  });

  it("lets commonLabels replace the version label without a duplicate key", async () => {
    const values = { ...OFFLINE_VALUES, commonLabels: { "app.kubernetes.io/version": "7" } };
    const args = [
      "template",
      "chart",
      "--values=-",
      "--kube-version=1.29.0",
      "--show-only=templates/configmap.yaml",
    ];
    expect(parse(await runHelm(args, JSON.stringify(values)))).toMatchObject({
      metadata: { labels: values.commonLabels },
    });
  });

  it("refuses sidecars and extra volumes with any name that the chart uses", async () => {
    const listNames = (items: { name: string }[]) => [...new Set(items.map(({ name }) => name))];
    const pods = ["redis", "sentinel", "supervisor"].map((name) => getTemplate(customized, name).spec!);
    const containers = pods.flatMap((pod) => [...pod.initContainers!, ...pod.containers]);
    const sidecars = listNames(containers).filter((name) => name !== "agent");
    const volumes = listNames(containers.flatMap((each) => each.volumeMounts ?? [])).filter(
      (name) => name !== "modules",
    );
    const replica = {
      sidecars: sidecars.map((name) => ({ name })),
      extraVolumes: volumes.map((name) => ({ name })),
    };
    const message = await renderTemplates({ replica }).then(() => "", String);
    expect([...message.matchAll(/uses the name (\S+)/g)].map(([, name]) => name)).toEqual([
      ...volumes,
      ...sidecars,
    ]);
  });

  it("leaves the user ID to OpenShift", async () => {
    const objects = await renderTemplates(OFFLINE_VALUES, {
      existing: null,
      args: ["--api-versions=security.openshift.io/v1"],
    });
    for (const { securityContext } of listPodSpecs(objects))
      expect(Object.keys(securityContext ?? {})).toEqual([
        "fsGroupChangePolicy",
        "runAsNonRoot",
        "seccompProfile",
      ]);
  });

  it("claims no volumes without persistence", async () => {
    const objects = await renderTemplates({ persistence: { enabled: false } });
    expect(JSON.stringify(objects)).not.toContain("volumeClaimTemplates");
    for (const { volumes = [], initContainers = [] } of listPodSpecs(objects))
      for (const { name } of initContainers.flatMap(({ volumeMounts = [] }) => volumeMounts))
        expect(volumes.map((volume) => volume.name)).toContain(name);
  });

  it("gives the exporter only its own password and the CA certificate", () => {
    const { containers, volumes = [], shareProcessNamespace } = getTemplate(customized, "redis").spec!;
    const mounted = containers[1]?.volumeMounts?.map(({ name }) =>
      volumes.find((each) => each.name === name),
    );
    expect(shareProcessNamespace).toBeUndefined();
    expect(mounted).toMatchObject([
      { name: "exporter-tmp", emptyDir: {} },
      {
        projected: {
          sources: [
            { secret: { items: [{ key: "exporter" }] } },
            { secret: { items: [{ key: "active-exporter" }] } },
            { secret: { items: [{ key: "ca.crt" }] } },
          ],
        },
      },
    ]);
  });

  it.each([
    [{ auth: { enabled: false } }, "redis://127.0.0.1:6379"],
    [{}, "redis://exporter:%61%20%62@127.0.0.1:6379"],
    [{ auth: { mode: "password" }, tls: { existingSecret: "own" } }, "rediss://:%61%20%62@127.0.0.1:6379"],
  ])("connects the exporter to its node with %j", async (values, address) => {
    const objects = await renderTemplates({ ...values, metrics: { enabled: true } });
    const dir = createTempDir();
    writeFileSync(join(dir, "password"), "a b\n");
    const script = getTemplate(objects, "redis")
      .spec!.containers[1]!.command![2]!.replaceAll(/\/tmp\/|\/run\/exporter\//g, `${dir}/`)
      .replace("/redis_exporter", "printenv REDIS_ADDR");
    expect(spawnSync("sh", ["-c", script], { encoding: "utf8" }).stdout).toBe(`${address}\n`);
  });

  it("restarts the exporter within its container when the active password changes", async () => {
    const objects = await renderTemplates({ metrics: { enabled: true } });
    const dir = createTempDir();
    writeFileSync(join(dir, "password"), "a");
    // The first exporter rotates the password and keeps running. The second one fails.
    writeFileSync(
      join(dir, "exporter"),
      `echo "$REDIS_ADDR"; cd ${dir}; [ ! -e active-password ] || exit 3; echo b >active-password; exec sleep 60`,
    );
    const script = getTemplate(objects, "redis")
      .spec!.containers[1]!.command![2]!.replaceAll("/run/exporter/", `${dir}/`)
      .replace("/redis_exporter", `sh ${dir}/exporter`)
      .replace("sleep 15", "sleep 0.1");
    expect(spawnSync("sh", ["-c", script], { encoding: "utf8", timeout: 30_000 })).toMatchObject({
      status: 3,
      stdout: "redis://exporter:%61@127.0.0.1:6379\nredis://exporter:%62@127.0.0.1:6379\n",
    });
  });

  it("restricts pod logs to the cluster's own pods, and every port to named peers", () => {
    const logRules = customized
      .flatMap(({ rules = [] }) => rules)
      .filter(({ resources }) => resources?.includes("pods/log"));
    expect(logRules.map(({ resourceNames }) => resourceNames?.length)).toEqual([6, 6]);
    expect(findObject(customized, "NetworkPolicy", "cache-ingress").spec?.["ingress"]).toMatchObject([
      { from: [{ podSelector: {} }] },
      { from: [{ podSelector: {} }, SHOP_PEER], ports: [{ port: 6379 }, { port: 26_379 }] },
      { from: [MONITORING_PEER], ports: [{ port: 9121 }, { port: 9120 }] },
      { from: [INGRESS_PEER], ports: [{ port: 6480 }] },
    ]);
  });

  it("grants the viewer role only reads and a port forward to the supervisor", () => {
    const { rules = [] } = findObject(defaults, "Role", "cache-viewer");
    expect(rules.filter(({ verbs }) => verbs.some((verb) => !["get", "list"].includes(verb)))).toMatchObject([
      { resources: ["pods/portforward"], resourceNames: ["cache-supervisor-0"] },
    ]);
    expect(rules.flatMap(({ resources }) => resources).join()).not.toMatch(/secrets|exec|log|\*/);
  });

  it("keeps the console's password, and leaves it to `vedette up` if that renders the chart", async () => {
    const secret = findObject(customized, "Secret", "cache-console");
    const text = "name: cache\nruntime: kubernetes\nkubernetes: { values: { console: { enabled: true } } }\n";
    const valuesFromUp = buildChartValues(parseConfig(text), text);
    const [upgraded, fromUp] = await Promise.all([
      renderTemplates({ console: { enabled: true } }, { existing: [secret] }),
      renderTemplates(valuesFromUp, { args: ["--set=console.enabled=true"] }),
    ]);
    expect(secret.data?.["password"]).toHaveLength(44);
    expect(findObject(upgraded, "Secret", "cache-console").data).toEqual(secret.data);
    expect(fromUp.filter(({ kind, data }) => kind === "Secret" && data !== undefined)).toEqual([]);
    expect(JSON.stringify(getTemplate(fromUp, "supervisor"))).toContain('"secretName":"cache-console"');
  });

  it("replaces the data pods only for settings that the servers read", async () => {
    const getChecksums = async (yaml: string) => {
      const objects = await renderForConfig(yaml);
      return ["redis", "supervisor"].map((name) => getTemplate(objects, name).metadata?.annotations);
    };
    const [before, supervisorOnly, servers] = await Promise.all([
      getChecksums(""),
      getChecksums("backup: { schedule: '0 2 * * *' }\nslo: { writeGap: 1s }"),
      getChecksums("redis: { config: { timeout: 60 } }"),
    ]);
    expect(supervisorOnly[0]).toEqual(before[0]);
    expect(supervisorOnly[1]).not.toEqual(before[1]);
    expect(servers[0]).not.toEqual(before[0]);
  });

  it.each([
    { replica: { replicas: 0 } },
    {
      metrics: {
        runbooks: "https://wiki.example.com/redis/",
        alerts: { RedisLowHitRate: "off", RedisMemoryHigh: { threshold: 0.8, for: "10m" } },
      },
      sentinel: { replicas: 5 },
      config: { profile: "store" },
    },
    { config: { profile: "cache" } },
    { config: { redis: { config: { "maxmemory-policy": "allkeys-lfu" } } } },
  ])("renders the same alerts as the other runtimes with value set %#", async (values) => {
    const objects = await renderTemplates({ ...values, metrics: { ...values.metrics, enabled: true } });
    const text = getConfigText(objects);
    const topology = parseConfig(text);
    const expected = parse(renderPrometheusRules(topology, topology.monitoring!)) as unknown;
    // The chart spells out two durations that Prometheus treats as equal, and also selects its namespace.
    const normalize = (spec: unknown) =>
      JSON.parse(
        JSON.stringify(spec)
          .replaceAll('"for":"0ms",', "")
          .replaceAll("604800s", "7d")
          .replaceAll(String.raw`, namespace=\"default\"`, ""),
      ) as unknown;
    for (const rendered of [objects, await renderTemplates(buildChartValues(topology, text))])
      expect(normalize(findObject(rendered, "PrometheusRule", "cache-rules").spec)).toEqual(expected);
  });

  it("works as a subchart with an alias, a condition and global values", async () => {
    const dir = createTempDir();
    const dependency = { name: "vedette", version: "*", alias: "redis", condition: "redis.enabled" };
    const parent = { apiVersion: "v2", name: "shop", version: "1.0.0", dependencies: [dependency] };
    mkdirSync(join(dir, "charts"));
    cpSync("chart", join(dir, "charts/vedette"), { recursive: true });
    writeFileSync(join(dir, "Chart.yaml"), JSON.stringify(parent));
    const global = { imageRegistry: "mirror.example", unrelated: true };
    const render = (enabled: boolean) =>
      renderTemplates({ global, redis: { ...IMAGE_VALUES, enabled } }, { chart: dir });
    const objects = await render(true);
    expect(parseConfig(getConfigText(objects)).name).toBe("cache-redis");
    for (const { image } of listContainers(objects)) expect(image).toMatch(/^mirror\.example\//);
    expect(await render(false)).toEqual([]);
  });

  it("accepts an ACL user with a password hash", async () => {
    const user = `reports on #${"a".repeat(64)} ~reports:* +@read`;
    const objects = await renderTemplates({ config: { redis: { config: { user } } } });
    expect(getConfigText(objects)).toContain("reports on #");
  });

  it.each([
    { sentinel: { downAfterMilliseconds: 1000 }, config: { failover: null, sentinel: { periods: null } } },
    { image: { tag: "latest", digest: DIGEST } },
    { config: { failover: { detection: "fast" } } },
    { sentinel: { resources: { requests: { cpu: 0.5, memory: "1Gi" }, limits: { memory: "1024Mi" } } } },
    { sentinel: { resources: { requests: { cpu: 2 }, limits: null } } },
    { podSecurityContext: { runAsUser: 0 }, containerSecurityContext: { runAsNonRoot: false } },
  ])("accepts %j, and so do the pods", async (values) => {
    expect(parseConfig(getConfigText(await renderTemplates(values))).name).toBe("cache");
  });

  it.each([
    [{ vedette: {} }, /vedette\.image\.repository: .*docker build.*docker push/],
    [{ image: { tag: "latest" } }, /image\.tag: latest names no version/],
    [{ image: { tag: "alpine" } }, /image\.tag: alpine names no version/],
    [{ enableServiceLinks: false }, /enableServiceLinks/],
    [{ replica: { count: 3 } }, /replica.*count/],
    [{ persistence: { enabled: false }, config: { profile: ["store"] } }, /persistence\.enabled: /],
    [{ persistence: { enabled: false }, config: { durability: "fenced" } }, /persistence\.enabled: /],
    [{ config: { durabilty: "fenced" } }, /config.*durabilty/],
    [{ config: { redis: { config: { primaryauth: "x" } } } }, /directive primaryauth would store/],
    [
      {
        config: {
          redis: { config: { requirepass: "x", "tls-alt-key-file-pass": "x" } },
          sentinel: { config: { "auth-pass": "x" } },
        },
      },
      /directive requirepass would store[^]*tls-alt-key-file-pass would store[^]*directive auth-pass would store/,
    ],
    [
      { config: { redis: { config: { user: ["a on nopass", "b on ~b:* >x"] } } } },
      /directive user would store/,
    ],
    [{ vedette: { image: { repository: "vedette:1" } } }, /vedette.image.repository/],
    [{ fullnameOverride: "a".repeat(42) }, /fullnameOverride: .*at most 41/],
    [{ fullnameOverride: "1cache" }, /fullnameOverride: .*start with a letter/],
    [{ podLabels: { "vedette.io/role": "master" } }, /vedette.io.role/],
    [
      { size: "small", replica: { resources: { limits: { memory: "1Gi" } } } },
      /limits\.memory: 1Gi is not above/,
    ],
    [{ networkPolicy: { enabled: true }, metrics: { enabled: true } }, /networkPolicy\.metricsClients: /],
    [{ networkPolicy: { enabled: true }, console: { enabled: true } }, /networkPolicy\.consoleClients: /],
    [{ console: { ingress: { enabled: true } } }, /requires console\.enabled[^]*console\.ingress\.host: /],
    [
      {
        console: { enabled: true, existingSecret: "cache-users" },
        metrics: { enabled: true, supervisorPort: 6490 },
      },
      /console\.existingSecret: [^]*metrics\.supervisorPort: /,
    ],
    [{ service: { type: "NodePort" }, auth: { enabled: false } }, /service\.type: .*without authentication/],
    [
      { sentinel: { quorum: 4 }, serviceAccount: { create: false } },
      /sentinel\.quorum: [^]*serviceAccount\.name: /,
    ],
    [{ replica: { replicas: "two" } }, /replica.*replicas/],
    [{ podAnnotations: { "checksum/config": "fixed" } }, /checksum.config/],
    [{ config: { backup: { dir: "/backups" } } }, /config.backup.*dir/],
    [
      {
        config: {
          redis: { config: { dir: "/data" }, nodes: { "redis-1": { config: { maxmemory: "8gb" } } } },
        },
      },
      /config\.redis\.config\.dir: [^]*config\.redis\.nodes: /,
    ],
    [{ config: { redis: { modules: ["graph"] } } }, /config.redis.modules/],
    [
      { config: { redis: { modules: ["json"] } }, image: { tag: "7.4.2" } },
      /modules: .*redis:7\.4\.2 does not/,
    ],
    [{ config: { redis: { modules: ["json"] } }, engine: "valkey" }, /modules: .*valkey.* does not/],
    [{ config: { redis: { config: { "preload-file": "rdb:/old.rdb" } } } }, /preload-file: .*Remove/],
    [{ config: { redis: { config: { "bitmap-default-roaring": true } } } }, /roaring must be no/],
    [{ config: { redis: { config: { rdbcompression: "lz4" } } } }, /rdbcompression must be yes or no/],
    [
      { config: { redis: { nodes: { "redis-1": { config: { "forkless-policy": ["prefer-forkless"] } } } } } },
      /forkless-policy must be require-fork/,
    ],
    [{ config: { redis: { config: { maxmemory: "2 apples" } } } }, /config.redis.config.maxmemory/],
    [{ config: { redis: { nodes: { "redis-1": { port: 7000 } } } } }, /redis-1.*port/],
    [{ config: { security: { application: { name: "operator" } } } }, /application.name/],
    [{ replica: { resources: { limits: { memory: "900m" } } } }, /limits.memory/],
    [{ sentinel: { downAfterMilliseconds: 5 } }, /sentinel.downAfterMilliseconds/],
    [
      { sentinel: { downAfterMilliseconds: 999 }, config: { failover: { detection: "fast" } } },
      /sentinel.downAfterMilliseconds.*1,?000/,
    ],
    [
      { sentinel: { resources: { requests: { cpu: 0.6, memory: "256Mi" } } } },
      /requests\.cpu: 0\.6 is above the limit of 500m[^]*Raise sentinel\.resources\.limits\.memory/,
    ],
    [{ podSecurityContext: { runAsUser: 0 } }, /podSecurityContext\.runAsUser: .*runAsNonRoot/],
    [{ containerSecurityContext: { runAsUser: 0 } }, /containerSecurityContext\.runAsUser: .*runAsNonRoot/],
    [{ metrics: { enabled: true, alerts: { RedisNoMaster: { for: "1.5m" } } } }, /RedisNoMaster\.for: /],
    [
      {
        auth: { mode: "password" },
        config: { profile: ["cache", "store"], security: { application: { name: "shop" } } },
        image: { tag: "6.2.14" },
        metrics: { enabled: true, exporterPort: 9120 },
        podSecurityContext: { enabled: true },
        replica: { replicas: 0 },
      },
      /supervisorPort: [^]*config\.profile: [^]*replica\.replicas: [^]*application: [^]*Context\.enabled: [^]*image\.tag: /,
    ],
  ])("refuses %j", async (values, expectedError) => {
    await expect(renderTemplates(values)).rejects.toThrow(expectedError);
  });
});
