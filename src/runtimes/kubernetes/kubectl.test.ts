import { expect, it } from "vitest";
import { diffKubernetesObjects, parseExecFailure } from "./kubectl.ts";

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

it.each([
  [
    'Error from server (Forbidden): pods "a" is forbidden: User "u" cannot create resource "pods/exec"',
    "forbidden",
  ],
  ['Error from server (NotFound): pods "a" not found', "not-running"],
  ["Error from server (BadRequest): pod a does not have a host assigned", "not-running"],
  ['error: Internal error occurred: unable to upgrade connection: container not found ("a")', "not-running"],
  ["Error from server: error dialing backend: dial tcp 10.0.0.1:10250: i/o timeout", "host-unreachable"],
  ["vedette: stopping redis-1: error dialing backend", null],
  ["error: You must be logged in to the server (Unauthorized)", null],
])("parses the line %j as the exec failure %j", (line, failure) => {
  expect(parseExecFailure(line)).toBe(failure);
});
