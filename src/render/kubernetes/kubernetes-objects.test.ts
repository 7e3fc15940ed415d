import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { parseTopology } from "../../config/load-topology.ts";
import { buildKubernetesObjects } from "./kubernetes-objects.ts";
import { formatManifest } from "./object-helpers.ts";

const BUNDLE = { parts: ["YQ==", "Yg=="], id: "abc", scripts: ["#!/bin/sh\n"] };

function buildObjects(text = "", bundle = BUNDLE) {
  const file = `name: cache\nruntime: kubernetes\n${text}`;
  const { topology } = parseTopology(file, "/srv/vedette.yaml", "vedette.yaml");
  return buildKubernetesObjects(topology, file, bundle, "policy/v1");
}

function getStatefulSet(objects: ReturnType<typeof buildObjects>, name: string): StatefulSet {
  const statefulSet = objects.find(({ kind, metadata }) => kind === "StatefulSet" && metadata.name === name);
  if (statefulSet === undefined) throw new Error(`no ${name}`);
  return statefulSet as StatefulSet;
}

const getConfigFingerprint = (text?: string, bundle?: typeof BUNDLE) =>
  getStatefulSet(buildObjects(text, bundle), "cache-redis").spec?.template.metadata?.annotations?.[
    "vedette.io/configuration"
  ];

test("creates each node's Service before the pods, which see only existing Services", () => {
  const objects = buildObjects("redis: { replicas: 2 }\n").map(
    ({ kind, metadata }) => `${kind} ${metadata.name}`,
  );
  const first = objects.findIndex((each) => each.startsWith("StatefulSet"));
  for (const node of ["redis-0", "redis-1", "redis-2", "sentinel-0", "sentinel-1", "sentinel-2"])
    expect(objects.slice(0, first)).toContain(`Service cache-${node}`);
  expect(getStatefulSet(buildObjects("redis: { replicas: 2 }\n"), "cache-redis").spec?.replicas).toBe(3);
});

test("changes the pod fingerprint only when the server configuration or start scripts change", () => {
  const before = getConfigFingerprint();
  expect(getConfigFingerprint("redis: { config: { maxmemory: 1gb } }\n")).not.toBe(before);
  expect(getConfigFingerprint("", { ...BUNDLE, scripts: ["#!/bin/sh\n# another\n"] })).not.toBe(before);
  expect(getConfigFingerprint("production: true\n")).toBe(before);
  expect(getConfigFingerprint("", { ...BUNDLE, parts: ["Yw=="], id: "def" })).toBe(before);
});

test.each([
  "backup: { schedule: '0 2 * * *' }",
  "logs: { keep: 1 }",
  "lostWrites: { maxSize: 1mb }",
  "slo: { writeGap: 1s }",
  "supervisor: { restarts: 1 }",
])("keeps the pod fingerprint when %s is set, which the Helm chart relies on", (text) => {
  expect(getConfigFingerprint(`${text}\n`)).toBe(getConfigFingerprint());
});

test("replaces the supervisor pod on every configuration change", () => {
  const getAnnotations = (text?: string) =>
    getStatefulSet(buildObjects(text), "cache-supervisor").spec?.template.metadata?.annotations;
  expect(getAnnotations("production: true\n")).not.toEqual(getAnnotations());
  expect(getAnnotations()).toEqual(getAnnotations());
});

test("gives the bucket credentials only to the supervisor and mounts the certificate in every container", () => {
  const objects = buildObjects("security: on\nkubernetes: { environmentSecret: bucket, tlsSecret: ours }\n");
  const pods = ["redis", "sentinel", "supervisor"].map(
    (name) => getStatefulSet(objects, `cache-${name}`).spec?.template.spec,
  );
  expect(pods.map((spec) => spec?.containers[0]?.envFrom)).toEqual([
    undefined,
    undefined,
    [{ secretRef: { name: "bucket" } }],
  ]);
  for (const spec of pods) {
    expect(spec?.volumes).toContainEqual({ name: "tls", secret: { secretName: "ours", defaultMode: 0o440 } });
    for (const { volumeMounts } of [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])])
      expect(volumeMounts).toContainEqual(expect.objectContaining({ name: "tls", readOnly: true }));
  }
});

test("renders no Secret, so the manifest can be stored in Git", () => {
  expect(buildObjects().filter(({ kind }) => kind === "Secret")).toEqual([]);
});

test("serializes each object as a separate YAML document", () => {
  const objects = buildObjects();
  const documents = parseAllDocuments(formatManifest(objects));
  if (!Array.isArray(documents)) throw new Error("the manifest is empty");
  expect(documents.map((each) => each.toJS() as unknown)).toEqual(JSON.parse(JSON.stringify(objects)));
});

test.each(["redis", "sentinel"])("sets anti-affinity for %s pods by host and by zone", (kind) => {
  const { template, selector } = getStatefulSet(buildObjects(), `cache-${kind}`).spec ?? {};
  const rules = template?.spec?.affinity?.podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution;
  expect(rules?.map(({ podAffinityTerm }) => podAffinityTerm)).toEqual([
    { topologyKey: "kubernetes.io/hostname", labelSelector: selector },
    { topologyKey: "topology.kubernetes.io/zone", labelSelector: selector },
  ]);
});

test("never kills a Redis pod for a slow start, and uses its own readiness check", () => {
  const [server] = getStatefulSet(buildObjects(), "cache-redis").spec?.template.spec?.containers ?? [];
  expect(server?.startupProbe?.failureThreshold).toBe(2 ** 31 - 1);
  expect(server?.readinessProbe?.exec?.command?.at(-1)).toMatch(/\/ready$/);
  expect(server?.livenessProbe?.exec?.command?.at(-1)).toBe("started");
});
