import { expect, it } from "vitest";
import { createConfigSchema, getConfigSchema, listConfigKeys, type RawConfig } from "./config-schema.ts";

/** Returns one file for each key at any depth, in which that key has the given value and no other key is set. */
function listSingleKeyFiles(value: unknown, path: string[] = []): object[] {
  return listConfigKeys(path).flatMap((key) =>
    [value, ...listSingleKeyFiles(value, [...path, key])].map((inner) => ({ [key]: inner })),
  );
}

function expectSameResultAsFullSchema(raw: object): void {
  const [partial, full] = [createConfigSchema(raw as RawConfig), getConfigSchema()].map((schema) =>
    schema.safeParse(raw),
  );
  expect(partial?.data).toEqual(full?.data);
  expect(partial?.error?.issues).toEqual(full?.error?.issues);
}

it.each([{}, null, "off"])("validates every key like the full schema if its value is %j", (value) => {
  const files = listSingleKeyFiles(value);
  expect(files).toContainEqual({ backup: { s3: value } }); // a section with a required key
  for (const raw of files) expectSameResultAsFullSchema(raw);
});

it.each([
  [{}],
  [{ name: "a", redis: { port: 7000, replicas: 2 }, sentinel: { count: 3 } }],
  [{ redis: { replicas: "many" }, monitoring: "perhaps", backup: { schedule: 5 } }],
  [{ nmae: "a", security: { auth: "acl", tsl: "on" }, logs: null }],
  [["a", "list"]],
])("gives the same result with the partial and the full schema for %j", expectSameResultAsFullSchema);
