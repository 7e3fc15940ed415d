import { expect, it } from "vitest";
import { createPartialConfigSchema, getConfigSchema } from "./config-schema.ts";

it.each([
  [{}],
  [{ name: "a", redis: { port: 7000, replicas: 2 }, sentinel: { count: 3 } }],
  [{ redis: { replicas: "many" }, monitoring: "perhaps", backup: { schedule: 5 } }],
  [{ nmae: "a", security: { auth: "acl", tsl: "on" }, logs: null }],
  [["a", "list"]],
])("gives the same result with the partial and the full schema for %j", (raw) => {
  const [partial, full] = [createPartialConfigSchema(raw), getConfigSchema()].map((schema) =>
    schema.safeParse(raw),
  );
  expect(partial?.data).toEqual(full?.data);
  expect(partial?.error?.issues).toEqual(full?.error?.issues);
});
