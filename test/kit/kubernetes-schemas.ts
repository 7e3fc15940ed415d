import { OPERATOR } from "../../src/render/kubernetes/monitoring.ts";

/**
 * The verdicts of Kubernetes versions on objects, by the schemas that they publish. The packages have one model of each kind, which checks what
 * is there; of fields that a version does not know it says nothing, as Kubernetes did before 1.25. So here it is seen what it looks at.
 */

/** The oldest that we run on takes whatever the one before it did. */
export const KUBERNETES_1_19 = "kubernetes-models-1.19";
/** 1.34 or later. */
export const KUBERNETES_TODAY = "kubernetes-models";

/** Those of Prometheus' operator are no part of any version. */
const OF_PROMETHEUS = "@kubernetes-models/prometheus-operator";

interface Model {
  /** @throws with the path of what is wrong */
  validate(): void;
}

interface Checked {
  apiVersion: string;
  kind: string;
  metadata: { name?: string };
}

/** A line for each fault, with the object and the field. */
export async function complaintsOf(version: string, object: Checked): Promise<string[]> {
  const { apiVersion, kind, metadata } = object;
  const which = `${kind} ${metadata.name}`;
  const path = apiVersion === OPERATOR ? `${OF_PROMETHEUS}/${apiVersion}` : `${version}/${apiVersion}`;
  const models = (await import(path).catch(() => ({}))) as Record<string, new (data: object) => Model>;
  const OfKind = models[kind];
  if (OfKind === undefined) return [`${which}: there is no ${kind} in ${apiVersion}`];
  const fields = new Map<string, boolean>();
  const watched = reading(new OfKind(object), "", fields);
  try {
    watched.validate();
  } catch (error) {
    return [`${which}: ${String(error)}`];
  }
  return [...fields].filter(([, isRead]) => !isRead).map(([field]) => `${which}: ${field} is not known`);
}

/** The same value, which notes of each field whether it is looked at. */
function reading<Value extends object>(value: Value, path: string, fields: Map<string, boolean>): Value {
  const at = (key: string) => (path === "" ? key : `${path}.${key}`);
  for (const key of Object.keys(value)) if (!fields.has(at(key))) fields.set(at(key), false);
  return new Proxy(value, {
    get(target, key, receiver) {
      const inside: unknown = Reflect.get(target, key, receiver);
      if (typeof key === "symbol" || !Object.hasOwn(target, key)) return inside;
      fields.set(at(key), true);
      return typeof inside === "object" && inside !== null ? reading(inside, at(key), fields) : inside;
    },
  });
}
