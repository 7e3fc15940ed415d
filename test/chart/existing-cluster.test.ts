import { beforeAll, describe, expect, it } from "vitest";
import { ROLE_LABEL } from "../../src/render/kubernetes/object-helpers.ts";
import { STATE_FORMAT_VERSION } from "../../src/state/state-format.ts";
import { findObject, renderNotes, renderTemplates, type RenderedObject } from "../support/kubernetes/helm.ts";
import { toPlainObject } from "../../src/base/file-reads.ts";

/** Tests the templates that look up existing objects. */

const createObject = (kind: string, name: string, labels = {}): RenderedObject => ({
  apiVersion: "v1",
  kind,
  metadata: { name, labels },
});

describe("Helm chart with an existing cluster", () => {
  let deployed: RenderedObject[];
  beforeAll(async () => {
    deployed = await renderTemplates({});
  });

  it("applies each role's StorageClass and volume annotations, and refuses to change them", async () => {
    const annotations = { backup: "daily" };
    const values = {
      global: { storageClass: "shared", defaultStorageClass: "unused" },
      replica: { persistence: { storageClass: "fast" } },
      supervisor: { persistence: { annotations } },
    };
    const objects = await renderTemplates(values);
    const existing = ["redis", "sentinel", "supervisor"].map((name) =>
      findObject(objects, "StatefulSet", `cache-${name}`),
    );
    expect(existing.flatMap(({ spec }) => spec?.["volumeClaimTemplates"])).toMatchObject([
      { spec: { storageClassName: "fast" } },
      { spec: { storageClassName: "shared" } },
      { metadata: { annotations } },
    ]);
    expect(await renderTemplates(values, { existing })).toEqual(expect.arrayContaining(existing));
    await expect(renderTemplates({ global: values.global }, { existing })).rejects.toThrow(
      /replica.persistence.storageClass[^]*supervisor.persistence.annotations/,
    );
  });

  it("keeps existing passwords and generates missing ones", async () => {
    const app = Buffer.from("kept").toString("base64");
    const existing = [{ ...createObject("Secret", "cache-users"), data: { app } }];
    const { data } = findObject(await renderTemplates({}, { existing }), "Secret", "cache-users");
    expect(data?.["app"]).toBe(app);
    expect(Buffer.from(data?.["operator"] ?? "", "base64").toString()).toMatch(/^\w{32}$/);
  });

  it("refuses to generate passwords if it cannot look up the existing ones", async () => {
    await expect(renderTemplates({ console: { enabled: true } }, { existing: null })).rejects.toThrow(
      /auth\.existingSecret: .*new passwords[^]*console\.existingSecret: /,
    );
  });

  it("does not recreate a password Secret that has all keys", async () => {
    const existing = [findObject(deployed, "Secret", "cache-users")];
    const secrets = (await renderTemplates({}, { existing })).filter(({ kind }) => kind === "Secret");
    expect(secrets.map(({ metadata }) => metadata.name)).toEqual([
      "cache-active-passwords",
      "cache-app-credentials",
    ]);
  });

  it("leaves the content of the applications' Secret to the supervisor", async () => {
    const name = "cache-app-credentials";
    expect(findObject(deployed, "Secret", name).data).toBeUndefined();
    expect(findObject(deployed, "Role", "cache-supervisor").rules).toContainEqual(
      expect.objectContaining({ resourceNames: expect.arrayContaining([name]), verbs: ["get", "patch"] }),
    );
    await expect(renderTemplates({ auth: { existingSecret: name } })).rejects.toThrow("is reserved");
  });

  it.each([
    ["data-other-redis-0", true],
    ["data-cache-redis-2", false],
  ])("with the volume %s, treats the cluster as new: %s", async (volume, isNew) => {
    const existing = [
      createObject("ServiceAccount", "default"),
      createObject("PersistentVolumeClaim", volume),
    ];
    const { data } = findObject(await renderTemplates({}, { existing }), "ConfigMap", "cache-topology");
    expect(Number(data?.["bootstrap"] ?? 0) > Date.now() / 1000).toBe(isNew);
  });

  it.each([
    ["redis-1", { replica: { replicas: 0 } }, /redis-1 is the master.*switchover --to redis-0/],
    ["redis-0", { replica: { replicas: 0 } }, /^(?![^]*is the master)[^]*fenced to async/],
    ["redis-2", { replica: { replicas: 1 } }, /fenced to async.*replica.replicas/],
    ["redis-2", { replica: { replicas: 1 }, config: { durability: "fenced" } }, /^accepted$/],
    ["redis-2", { replica: { replicas: 3, persistence: { size: "2048Mi" } } }, /^accepted$/],
    ["redis-0", { tls: { existingSecret: "custom-tls" } }, /tls.existingSecret: .*helm uninstall/],
    ["redis-0", { engine: "valkey" }, /engine: .*Set this value to redis/],
    [null, { engine: "valkey" }, /engine: .*Set this value to redis/],
    ["redis-0", { auth: { enabled: false } }, /auth: .*helm uninstall/],
    ["redis-0", { config: { sentinel: { port: 27_000 } } }, /config.sentinel.port: .* port 26379/],
    ["redis-0", { replica: { persistence: { size: "20Gi" } } }, /replica.persistence.size: .*edit pvc/],
    ["redis-0", { persistence: { enabled: false } }, /persistence.enabled: /],
    [
      null,
      { replica: { replicas: 1 } },
      /replica.replicas: .*with 2 replicas first.*delete pvc.*instance=cache/,
    ],
    [null, { auth: { enabled: false }, replica: { persistence: { size: "20Gi" } } }, /^accepted$/],
  ])("refuses only unsafe changes with %s as master: %j", async (master, values, expected) => {
    // Without a master, the release was uninstalled.
    const kinds = master === null ? ["ConfigMap"] : ["ConfigMap", "StatefulSet"];
    const existing = [
      ...deployed.filter(({ kind }) => kinds.includes(kind)),
      createObject("Pod", `cache-${master}`, { [ROLE_LABEL]: "master" }),
    ];
    expect(await renderTemplates(values, { existing }).then(() => "accepted", String)).toMatch(expected);
  });

  it.each([
    [{ fullnameOverride: "store" }, {}, /fullnameOverride: .*from cache to store/],
    [{ nameOverride: "store" }, {}, /fullnameOverride: .*from cache to cache-store/],
    [{ fullnameOverride: "cache" }, {}, /^accepted$/],
    [{ fullnameOverride: "store" }, { "meta.helm.sh/release-name": "other" }, /^accepted$/],
    [{ fullnameOverride: "store" }, { "vedette.io/chart-path": "shop/charts/queue" }, /^accepted$/],
  ])("refuses only to rename its own cluster: %j, annotations %j", async (values, overrides, expected) => {
    const { metadata, ...statefulSet } = findObject(deployed, "StatefulSet", "cache-redis");
    const annotations = { ...metadata.annotations, "meta.helm.sh/release-name": "cache", ...overrides };
    const existing = [{ ...statefulSet, metadata: { ...metadata, annotations } }];
    expect(await renderTemplates(values, { existing }).then(() => "accepted", String)).toMatch(expected);
  });

  it.each([
    [{}, "True", /podSecurityContext.runAsUser: user 999 .* to 1000680000/],
    [{ containerSecurityContext: { runAsUser: 1001 } }, "True", /containerSecurityContext.runAsUser: /],
    [{ containerSecurityContext: { runAsUser: 1_000_680_000 } }, "True", /^accepted$/],
    [{}, "False", /^accepted$/],
    [{ podSecurityContext: { runAsUser: 1_000_680_000 } }, "True", /^accepted$/],
    [{ podSecurityContext: { runAsUser: null } }, "True", /^accepted$/],
    [{ persistence: { enabled: false } }, "True", /^accepted$/],
  ])("refuses only a user that cannot read the volumes: %j, Ready=%s", async (values, status, expected) => {
    const existing = [
      {
        ...createObject("Pod", "cache-redis-0"),
        spec: { securityContext: { runAsUser: 1_000_680_000 } },
        status: { conditions: [{ type: "Ready", status }] },
      },
    ];
    expect(await renderTemplates(values, { existing }).then(() => "accepted", String)).toMatch(expected);
  });

  it.each([
    ["mirror.example:5000/redis:8.8.2-alpine", "7.4.12", "True", /image.tag: redis:7.4.12 cannot load/],
    ["redis:8.10.2", "8.8", "True", /RDB version 15/],
    ["redis:8.8.2", "7.4.12", "False", /^accepted$/],
    ["redis:8.2.1", "7.4.12", "True", /^accepted$/],
    ["redis:7.4.12", "8.8.2", "True", /^accepted$/],
    ["redis:8.8.2", "99.0.0", "True", /^accepted$/],
    ["redis:99.2.0", "8.8.2", "True", /may be unable to load .*RDB version unknown/],
    ["redis:99.2.0", "99.0.0", "True", /may be unable to load/],
    ["redis:99.2.1", "99.2.0", "True", /^accepted$/],
    ["valkey/valkey:9.1.5", "99.0.0", "True", /cannot load/],
    ["valkey/valkey:8.0.14", "8.8.2", "True", /^accepted$/],
    ["example/server:1", "8.8.2", "True", /^accepted$/],
    ["redis:7.4.12", "", "True", /runs redis:7.4.12, but this chart's default is/],
    ["redis:7.4.12", "", "False", /runs redis:7.4.12, but this chart's default is/],
    ["redis:8.8.4", "", "True", /runs redis:8.8.4, but this chart's default is/],
    ["redis:8.12.0", "", "True", /^accepted$/],
  ])(
    "refuses an image that may not load the data, and an upgrade by a new default: %s to %s, Ready=%s",
    async (image, tag, status, expected) => {
      const pod = {
        ...createObject("Pod", "cache-redis-0"),
        spec: { containers: [{ name: "redis", image }] },
        status: { conditions: [{ type: "Ready", status }] },
      };
      const rendering = renderTemplates({ image: { tag } }, { existing: [pod] });
      expect(await rendering.then(() => "accepted", String)).toMatch(expected);
    },
  );

  it.each([
    [{ durability: "confirmed" }, { durability: "async" }, "confirmed to async"],
    [{}, { profile: "cache" }, "fenced to async"],
    [{ durability: "confirmed" }, { durability: "fenced" }, "confirmed to fenced"],
    [
      { profile: ["store"] },
      { profile: "store", redis: { config: { "min-replicas-to-write": 0 } } },
      "fenced to async",
    ],
  ])("refuses to change %j to %j until the annotation is removed", async (from, config, expected) => {
    const existing = [findObject(await renderTemplates({ config: from }), "ConfigMap", "cache-topology")];
    await expect(renderTemplates({ config }, { existing })).rejects.toThrow(expected);
    await expect(renderTemplates({ config: { durability: "confirmed" } }, { existing })).resolves.not.toEqual(
      [],
    );
    delete existing[0]!.metadata.annotations?.["vedette.io/durability"];
    await expect(renderTemplates({ config }, { existing })).resolves.not.toEqual([]);
  });

  it("refuses to remove a module until the annotation is removed", async () => {
    const withModules = (...modules: string[]) => ({ config: { redis: { modules } } });
    const objects = await renderTemplates(withModules("json", "search"));
    const existing = [findObject(objects, "ConfigMap", "cache-topology")];
    await expect(renderTemplates(withModules("search"), { existing })).rejects.toThrow(
      /no longer load json, .*annotate configmap cache-topology vedette.io\/modules-/,
    );
    await expect(renderTemplates(withModules("search", "bloom", "json"), { existing })).resolves.not.toEqual(
      [],
    );
    delete existing[0]!.metadata.annotations?.["vedette.io/modules"];
    await expect(renderTemplates({}, { existing })).resolves.not.toEqual([]);
  });

  it("names the consent to eviction when it refuses to turn a store into a cache", async () => {
    const objects = await renderTemplates({});
    const cache = { config: { profile: "cache" } };
    const configMap = findObject(objects, "ConfigMap", "cache-topology");
    const existing = [configMap, findObject(objects, "StatefulSet", "cache-redis")];
    const refusal = await renderTemplates(cache, { existing }).then(() => "accepted", String);
    expect(refusal).toContain("annotate configmap cache-topology vedette.io/durability-");
    expect(refusal.match(/kubectl vedette .*/g)).toEqual(
      [0, 1, 2].map(
        (index) =>
          `kubectl vedette -n default --cluster cache connect redis-${index} -- CONFIG SET maxmemory 268435456 maxmemory-policy allkeys-lru`,
      ),
    );
    // A starting pod checks nothing if no master is running.
    await expect(renderTemplates(cache, { existing: [configMap] })).rejects.not.toThrow("CONFIG SET");
    // Helm cannot see whether the nodes have the settings, so they alone cause no refusal.
    delete configMap.metadata.annotations?.["vedette.io/durability"];
    await expect(renderTemplates(cache, { existing })).resolves.not.toEqual([]);
  });

  const withDirectives = (config: object) => ({ config: { redis: { config } } });
  const NO_EVICTION = { "maxmemory-policy": "noeviction" };
  it.each([
    [{ size: "small" }, {}, 3],
    [{ size: "small" }, { replica: { replicas: 4 } }, 3],
    [withDirectives({ maxmemory: 0 }), {}, 3],
    [withDirectives({ "maxmemory-policy": "volatile-lru" }), {}, 3],
    [withDirectives(NO_EVICTION), { size: "large" }, 3],
    [{ config: { redis: { nodes: { "redis-1": { config: NO_EVICTION } } } } }, {}, 1],
    [{}, {}, 0],
    [{}, { size: "small" }, 0],
    [{}, withDirectives({ maxmemory: 0 }), 0],
    [{}, withDirectives({ "maxmemory-policy": "allkeys-lfu" }), 0],
    [{ size: "small" }, withDirectives(NO_EVICTION), 0],
    [{ size: "small" }, { persistence: { enabled: false } }, 0],
  ])("in a refusal of %j to %j, names the consent to eviction for %d nodes", async (from, to, count) => {
    const asCache = (values: Record<string, unknown>) => ({
      ...values,
      config: { ...toPlainObject(values["config"]), profile: "cache" },
    });
    const existing = (await renderTemplates(asCache(from))).filter(({ kind }) =>
      /ConfigMap|StatefulSet/.test(kind),
    );
    const refusal = await renderTemplates({ ...asCache(to), engine: "valkey" }, { existing }).then(
      () => "accepted",
      String,
    );
    expect(refusal).toContain("nothing was changed");
    expect(refusal.match(/CONFIG SET/g) ?? []).toHaveLength(count);
  });

  it("names the changed defaults of a release from before them, until the values choose", async () => {
    const configMap = structuredClone(findObject(deployed, "ConfigMap", "cache-topology"));
    configMap.metadata.annotations = { "vedette.io/durability": "async" };
    const render = (values: object, hosts: string[]) => {
      const pods = hosts.map((nodeName, index) => ({
        ...createObject("Pod", `cache-redis-${index}`),
        spec: { nodeName },
      }));
      const existing = [configMap, findObject(deployed, "StatefulSet", "cache-redis"), ...pods];
      return renderTemplates({ ...values }, { existing }).then(() => "accepted", String);
    };
    const [apart, shared] = [
      ["a", "b", "c"],
      ["a", "b", "a"],
    ];
    expect(await render({}, apart)).toMatch(/config.profile=cache[^]*config.durability=async/);
    expect(await render({ config: { profile: "cache" } }, apart)).toBe("accepted");
    expect(await render({ config: { profile: "store", durability: "fenced" } }, apart)).toBe("accepted");
    expect(await render({ config: { profile: "cache" } }, shared)).toContain("podAntiAffinity=soft");
    expect(await render({ config: { profile: "cache" }, podAntiAffinity: "soft" }, shared)).toBe("accepted");
  });

  it.each([
    [{}, 1],
    [{ podAntiAffinity: "soft" }, 0],
    [
      {
        topologySpreadConstraints: [
          { maxSkew: 2, topologyKey: "kubernetes.io/hostname", whenUnsatisfiable: "ScheduleAnyway" },
        ],
      },
      0,
    ],
  ])(
    "with %j, gives data nodes and Sentinels %d required rule to spread over the usable nodes",
    async (values, count) => {
      const objects = await renderTemplates(values);
      for (const name of ["cache-redis", "cache-sentinel"]) {
        const text = JSON.stringify(findObject(objects, "StatefulSet", name));
        expect(
          text.match(
            /"maxSkew":1,"nodeTaintsPolicy":"Honor","topologyKey":"kubernetes.io\/hostname","whenUnsatisfiable":"DoNotSchedule"/g,
          ) ?? [],
        ).toHaveLength(count);
      }
    },
  );

  /** Returns the deployed ConfigMap with another value for one of its annotations. */
  const withAnnotation = (name: string, value: string) => {
    const configMap = structuredClone(findObject(deployed, "ConfigMap", "cache-topology"));
    expect(configMap.metadata.annotations).toHaveProperty([name]);
    configMap.metadata.annotations![name] = value;
    return [configMap];
  };

  it("records the state format, and refuses only a later one", async () => {
    const name = "vedette.io/state-format";
    const { annotations } = findObject(deployed, "ConfigMap", "cache-topology").metadata;
    expect(annotations?.[name]).toBe(String(STATE_FORMAT_VERSION));
    const render = (format: number) =>
      renderTemplates({}, { existing: withAnnotation(name, String(format)) });
    await expect(render(STATE_FORMAT_VERSION - 1)).resolves.not.toEqual([]);
    await expect(render(STATE_FORMAT_VERSION)).resolves.not.toEqual([]);
    await expect(render(STATE_FORMAT_VERSION + 1)).rejects.toThrow(
      `this is a downgrade: the cluster has state format ${STATE_FORMAT_VERSION + 1}`,
    );
  });

  it.each([
    ["99.0.0", true],
    ["99.0.0-rc.1", true],
    ["0.0.1", false],
  ])("after the chart %s, warns of a downgrade: %s", async (version, isDowngrade) => {
    const notes = await renderNotes({}, withAnnotation("vedette.io/chart-version", version));
    expect(notes.includes(`Warning: this downgrades the chart from ${version} to `)).toBe(isDowngrade);
  });

  it("names every changed setting of a volume in one refusal", async () => {
    const existing = [findObject(deployed, "StatefulSet", "cache-redis")];
    const persistence = { storageClass: "fast", annotations: { backup: "daily" }, size: "20Gi" };
    await expect(renderTemplates({ replica: { persistence } }, { existing })).rejects.toThrow(
      /persistence.storageClass[^]*persistence.annotations[^]*persistence.size/,
    );
  });

  it("refuses a new default image or an older server for the volumes of an uninstalled release", async () => {
    const values = { image: { tag: "7.4.12" } };
    const existing = [findObject(await renderTemplates(values), "ConfigMap", "cache-topology")];
    await expect(renderTemplates({}, { existing })).rejects.toThrow("7.4.12, but this chart's default is");
    await expect(renderTemplates(values, { existing })).resolves.not.toEqual([]);
    const renderOlder = () => renderTemplates({ image: { tag: "7.0.15" } }, { existing });
    await expect(renderOlder()).rejects.toThrow(/cannot load.*vedette.io\/server-image-/);
    delete existing[0]!.metadata.annotations?.["vedette.io/server-image"];
    await expect(renderOlder()).resolves.not.toEqual([]);
  });

  it.each([
    ["the deployed user ID", 999, /^accepted$/],
    ["the container's user ID", 1001, /^accepted$/],
    ["another user ID", 1002, /user 1002 .* to 1001/],
    ["the user ID of an injected sidecar", 2102, /user 2102 .* to 1001/],
  ])("checks %s against a pod that a webhook has changed", async (_, runAsUser, expected) => {
    const containers = [
      { name: "linkerd-proxy", securityContext: { runAsUser: 2102 } },
      { name: "redis", securityContext: { runAsUser: 1001 } },
    ];
    const pod = {
      ...createObject("Pod", "cache-redis-0"),
      spec: { securityContext: { runAsUser: 999 }, containers },
      status: { conditions: [{ type: "Ready", status: "True" }] },
    };
    const existing = [findObject(deployed, "StatefulSet", "cache-redis"), pod];
    const rendering = renderTemplates({ podSecurityContext: { runAsUser } }, { existing });
    expect(await rendering.then(() => "accepted", String)).toMatch(expected);
  });
});
