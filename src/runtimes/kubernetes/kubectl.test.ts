import { expect, it } from "vitest";
import { changesBetween } from "./kubectl.ts";

const set = (name: string, replicas: number, generation = 1) => ({
  kind: "StatefulSet",
  metadata: { name, generation },
  spec: { replicas },
  status: { observedGeneration: generation },
});
const list = (...items: object[]) => JSON.stringify({ kind: "List", items });

it("names what is new and what would be another, and nothing for what Kubernetes counts by itself", () => {
  const then = list(set("a", 1, 2), set("b", 2, 2), set("c", 1));
  expect(changesBetween(list(set("a", 1), set("b", 1)), then)).toEqual([
    "statefulset/b changed",
    "statefulset/c created",
  ]);
  expect(changesBetween(JSON.stringify(set("a", 1)), then)).toHaveLength(2);
  expect(changesBetween("", then)).toHaveLength(3);
});
