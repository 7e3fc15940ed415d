import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { parseTopology } from "../../topology/load.ts";
import { kubernetesObjects } from "./manifest.ts";
import { manifest } from "./objects.ts";

const PROGRAM = { parts: ["YQ==", "Yg=="], id: "abc", scripts: ["#!/bin/sh\n"] };

function objects(text = "", program = PROGRAM) {
  const file = `name: cache\nruntime: kubernetes\n${text}`;
  const { topology } = parseTopology(file, "/srv/vedette.yaml", "vedette.yaml");
  return kubernetesObjects(topology, file, program, "policy/v1");
}

function set(all: ReturnType<typeof objects>, name: string): StatefulSet {
  const found = all.find(({ kind, metadata }) => kind === "StatefulSet" && metadata.name === name);
  if (found === undefined) throw new Error(`no ${name}`);
  return found as StatefulSet;
}

const fingerprint = (text?: string, program?: typeof PROGRAM) =>
  set(objects(text, program), "cache-redis").spec?.template.metadata?.annotations?.[
    "vedette.io/configuration"
  ];

test("makes an address for each node before the pods, which are told of those that are there", () => {
  const all = objects("redis: { replicas: 2 }\n").map(({ kind, metadata }) => `${kind} ${metadata.name}`);
  const first = all.findIndex((each) => each.startsWith("StatefulSet"));
  for (const node of ["redis-0", "redis-1", "redis-2", "sentinel-0", "sentinel-1", "sentinel-2"])
    expect(all.slice(0, first)).toContain(`Service cache-${node}`);
  expect(set(objects("redis: { replicas: 2 }\n"), "cache-redis").spec?.replicas).toBe(3);
});

test("replaces pods for what their servers start with, and for nothing else", () => {
  const before = fingerprint();
  expect(fingerprint("redis: { config: { maxmemory: 1gb } }\n")).not.toBe(before);
  expect(fingerprint("", { ...PROGRAM, scripts: ["#!/bin/sh\n# another\n"] })).not.toBe(before);
  expect(fingerprint("production: true\n")).toBe(before);
  expect(fingerprint("", { ...PROGRAM, parts: ["Yw=="], id: "def" })).toBe(before);
});

test.each([
  "backup: { schedule: '0 2 * * *' }",
  "logs: { keep: 1 }",
  "lostWrites: { maxSize: 1mb }",
  "slo: { writeGap: 1s }",
  "supervise: { restarts: 1 }",
])("has servers start the same with another %s, on which the Helm chart relies", (text) => {
  expect(fingerprint(`${text}\n`)).toBe(fingerprint());
});

test("replaces the steward, which reads the topology when it begins, for every change of it", () => {
  const of = (text?: string) => set(objects(text), "cache-steward").spec?.template.metadata?.annotations;
  expect(of("production: true\n")).not.toEqual(of());
  expect(of()).toEqual(of());
});

test("has the steward alone get what leads to a bucket, and everybody the certificate", () => {
  const all = objects("security: on\nkubernetes: { environmentSecret: bucket, tlsSecret: ours }\n");
  const pods = ["redis", "sentinel", "steward"].map((name) => set(all, `cache-${name}`).spec?.template.spec);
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

test("has no password in what may be kept in Git", () => {
  expect(objects().filter(({ kind }) => kind === "Secret")).toEqual([]);
});

test("is YAML with one object a document", () => {
  const all = objects();
  const read = parseAllDocuments(manifest(all));
  if (!Array.isArray(read)) throw new Error("it is empty");
  expect(read.map((each) => each.toJS() as unknown)).toEqual(JSON.parse(JSON.stringify(all)));
});

test.each(["redis", "sentinel"])("keeps %s pods apart from one another, by machine and by zone", (kind) => {
  const { template, selector } = set(objects(), `cache-${kind}`).spec ?? {};
  const rules = template?.spec?.affinity?.podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution;
  expect(rules?.map(({ podAffinityTerm }) => podAffinityTerm)).toEqual([
    { topologyKey: "kubernetes.io/hostname", labelSelector: selector },
    { topologyKey: "topology.kubernetes.io/zone", labelSelector: selector },
  ]);
});

test("never ends a data node for starting late, and has it ready only by its own word", () => {
  const [server] = set(objects(), "cache-redis").spec?.template.spec?.containers ?? [];
  expect(server?.startupProbe?.failureThreshold).toBe(2 ** 31 - 1);
  expect(server?.readinessProbe?.exec?.command?.at(-1)).toMatch(/\/ready$/);
  expect(server?.livenessProbe?.exec?.command?.at(-1)).toBe("started");
});
