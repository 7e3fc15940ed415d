import { PROMETHEUS_OPERATOR_RESOURCES } from "../../../src/render/kubernetes/object-helpers.ts";

/**
 * Validates objects against the published Kubernetes schemas. The schema packages have one model
 * per kind, which validates known fields but ignores unknown ones. This module
 * detects unknown fields by tracking which fields the model reads.
 */

/**
 * The schema package for the Prometheus Operator's custom resources, which are not part of any Kubernetes
 * version.
 */
const PROMETHEUS_OPERATOR_MODELS = "@kubernetes-models/prometheus-operator";

interface Model {
  /** @throws with the path of the invalid field */
  validate(): void;
}

interface ObjectToValidate {
  apiVersion: string;
  kind: string;
  metadata: { name?: string };
}

/**
 * Validates a Kubernetes object against its schema. Returns one line per error, with the object and the
 * field.
 */
export async function findSchemaErrors(object: ObjectToValidate): Promise<string[]> {
  const { apiVersion, kind, metadata } = object;
  const label = `${kind} ${metadata.name}`;
  const path =
    apiVersion in PROMETHEUS_OPERATOR_RESOURCES
      ? `${PROMETHEUS_OPERATOR_MODELS}/${apiVersion}`
      : `kubernetes-models/${apiVersion}`;
  const models = (await import(path).catch(() => ({}))) as Record<string, new (data: object) => Model>;
  const ModelClass = models[kind];
  if (ModelClass === undefined) return [`${label}: unknown kind ${kind} in ${apiVersion}`];
  const fields = new Map<string, boolean>();
  const tracked = trackFieldReads(new ModelClass(object), "", fields);
  try {
    tracked.validate();
  } catch (error) {
    return [`${label}: ${String(error)}`];
  }
  return [...fields].filter(([, isRead]) => !isRead).map(([field]) => `${label}: ${field} is not known`);
}

/** Wraps `value` in a recursive proxy that records in `fields` whether each field has been read. */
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
