import { isDeepStrictEqual } from "node:util";
import type { KubernetesObject } from "../../render/kubernetes/objects.ts";

/** As kubectl takes it: `service/cache-master`. */
export function nameOf({ kind, metadata }: KubernetesObject): string {
  return `${kind.toLowerCase()}/${metadata.name}`;
}

/**
 * A line for each object that is new or another one afterwards. An apply on the server's side says "applied" of all of them, and
 * `kubectl diff` needs a program that not every machine has.
 *
 * @param now what `kubectl get -o json` has said of the objects; `then` the same of a dry run of their apply
 */
export function changesBetween(now: string, then: string): string[] {
  const there = new Map(objectsIn(now).map((each) => [nameOf(each), wishOf(each)]));
  return objectsIn(then).flatMap((each) => {
    const before = there.get(nameOf(each));
    if (isDeepStrictEqual(before, wishOf(each))) return [];
    return [`${nameOf(each)} ${before === undefined ? "created" : "changed"}`];
  });
}

/** kubectl says nothing of none, and prints a single one without a list. */
function objectsIn(said: string): KubernetesObject[] {
  if (said.trim() === "") return [];
  const told = JSON.parse(said) as KubernetesObject & { items?: KubernetesObject[] };
  return told.items ?? [told];
}

/** Without what Kubernetes keeps of an object by itself. */
function wishOf(object: KubernetesObject): object {
  const { labels, annotations } = object.metadata;
  return { ...object, metadata: { labels, annotations }, status: null };
}
