import { PROMETHEUS_OPERATOR_API } from "../../src/render/kubernetes/monitoring.ts";

/**
 * The verdicts of Kubernetes versions on objects, by the schemas that they publish. The packages have one model of each kind, which checks what
 * is there; of fields that a version does not know it says nothing, as Kubernetes did before 1.25. So here it is seen what it looks at.
 */

/** The oldest that we run on takes whatever the one before it did. */
export const KUBERNETES_1_19_MODELS = "kubernetes-models-1.19";
/** 1.34 or later. */
export const KUBERNETES_LATEST_MODELS = "kubernetes-models";

/** Those of Prometheus' operator are no part of any version. */
const PROMETHEUS_OPERATOR_MODELS = "@kubernetes-models/prometheus-operator";

interface Model {
  /** @throws with the path of what is wrong */
  validate(): void;
}

interface ObjectToValidate {
  apiVersion: string;
  kind: string;
  metadata: { name?: string };
}

/** A line for each fault, with the object and the field. */
export async function findSchemaErrors(modelsPackage: string, object: ObjectToValidate): Promise<string[]> {
  const { apiVersion, kind, metadata } = object;
  const label = `${kind} ${metadata.name}`;
  const path =
    apiVersion === PROMETHEUS_OPERATOR_API
      ? `${PROMETHEUS_OPERATOR_MODELS}/${apiVersion}`
      : `${modelsPackage}/${apiVersion}`;
  const models = (await import(path).catch(() => ({}))) as Record<string, new (data: object) => Model>;
  const ModelClass = models[kind];
  if (ModelClass === undefined) return [`${label}: there is no ${kind} in ${apiVersion}`];
  const fields = new Map<string, boolean>();
  const tracked = trackFieldReads(new ModelClass(object), "", fields);
  try {
    tracked.validate();
  } catch (error) {
    return [`${label}: ${String(error)}`];
  }
  return [...fields].filter(([, isRead]) => !isRead).map(([field]) => `${label}: ${field} is not known`);
}

/** The same value, which notes of each field whether it is looked at. */
function trackFieldReads<Value extends object>(
  value: Value,
  path: string,
  fields: Map<string, boolean>,
): Value {
  const toFieldPath = (key: string) => (path === "" ? key : `${path}.${key}`);
  for (const key of Object.keys(value))
    if (!fields.has(toFieldPath(key))) fields.set(toFieldPath(key), false);
  return new Proxy(value, {
    get(target, key, receiver) {
      const child: unknown = Reflect.get(target, key, receiver);
      if (typeof key === "symbol" || !Object.hasOwn(target, key)) return child;
      fields.set(toFieldPath(key), true);
      return typeof child === "object" && child !== null
        ? trackFieldReads(child, toFieldPath(key), fields)
        : child;
    },
  });
}
