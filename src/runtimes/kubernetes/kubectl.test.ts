import { expect, it } from "vitest";
import { diffKubernetesObjects } from "./kubectl.ts";

const createStatefulSet = (name: string, replicas: number, generation = 1) => ({
  kind: "StatefulSet",
  metadata: { name, generation },
  spec: { replicas },
  status: { observedGeneration: generation },
});
const toListJson = (...items: object[]) => JSON.stringify({ kind: "List", items });

it("lists created and changed objects and ignores fields that Kubernetes maintains", () => {
  const planned = toListJson(
    createStatefulSet("a", 1, 2),
    createStatefulSet("b", 2, 2),
    createStatefulSet("c", 1),
  );
  expect(
    diffKubernetesObjects(toListJson(createStatefulSet("a", 1), createStatefulSet("b", 1)), planned),
  ).toEqual(["statefulset/b changed", "statefulset/c created"]);
  expect(diffKubernetesObjects(JSON.stringify(createStatefulSet("a", 1)), planned)).toHaveLength(2);
  expect(diffKubernetesObjects("", planned)).toHaveLength(3);
});

it("ignores the bootstrap deadline of the first deployment, but no other change to the ConfigMap", () => {
  const toJson = (data: object) => JSON.stringify({ kind: "ConfigMap", metadata: { name: "a" }, data });
  const current = toJson({ "vedette.yaml": "old", bootstrap: "1" });
  expect(diffKubernetesObjects(current, toJson({ "vedette.yaml": "old" }))).toEqual([]);
  expect(diffKubernetesObjects(current, toJson({ "vedette.yaml": "new" }))).toEqual(["configmap/a changed"]);
});
