import { describe, expect, it } from "vitest";
import { createConfigJsonSchema } from "./config-schema.ts";
import { expectGeneratedFile } from "../../test/generated-file.ts";

describe("JSON Schema", () => {
  it("matches the file in schema/", async () => {
    const text = `${JSON.stringify(createConfigJsonSchema(), null, 2)}\n`;
    await expectGeneratedFile("schema/vedette.schema.json", text);
  });

  it("rejects unknown keys and lists only the directives that Vedette does not manage", () => {
    const schema = createConfigJsonSchema();
    expect(schema.additionalProperties).toBe(false);
    const text = JSON.stringify(schema);
    expect(text).toContain('"maxmemory-policy"');
    expect(text).toContain('"notification-script"');
    expect(text).not.toContain('"requirepass"');
  });
});
