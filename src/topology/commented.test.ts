import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { renderConfigTemplate } from "./commented.ts";
import { loadTopology, parseTopology } from "./load.ts";
import type { Topology } from "./model.ts";
import { createConfigJsonSchema, listConfigKeys } from "./schema.ts";

const FILE = "/nowhere/vedette.yaml";

/** A topology without what may differ between a file and no file: where its values came from. */
function stripOrigins(topology: Topology): unknown {
  return JSON.parse(
    JSON.stringify({ ...topology, file: null }, (key, value: unknown) => (key === "origin" ? null : value)),
  );
}

/** The commented file with its commented-out settings switched on. */
function uncommentTemplate(): string {
  return renderConfigTemplate()
    .split("\n")
    .map((line) => line.replace(/^( *)# ( *(?:[A-Za-z][a-zA-Z0-9-]*:(?: [^ ].*)?))$/, "$1$2"))
    .join("\n");
}

describe("the commented topology", () => {
  it("is exactly the defaults", () => {
    const { topology } = parseTopology(renderConfigTemplate(), FILE, "vedette.yaml");
    expect(stripOrigins(topology)).toEqual(stripOrigins(loadTopology(null, "/nowhere").topology));
  });

  it("is that with security: on, where it is asked for", () => {
    const { topology } = parseTopology(renderConfigTemplate(null, true), FILE, "vedette.yaml");
    const secured = parseTopology("security: on", FILE, "vedette.yaml").topology;
    expect(stripOrigins(topology)).toEqual(stripOrigins(secured));
  });

  it("mentions every key that there is", () => {
    const text = uncommentTemplate();
    for (const sectionPath of [
      [],
      ["redis"],
      ["sentinel"],
      ["sentinel", "periods"],
      ["security"],
      ["supervise"],
      ["logs"],
      ["docker"],
      ["docker", "images"],
      ["kubernetes"],
      ["monitoring"],
      ["proxy"],
      ["console"],
      ["monitoring", "prometheus"],
      ["monitoring", "grafana"],
      ["monitoring", "alertmanager"],
      ["monitoring", "alertmanager", "email"],
      ["monitoring", "alertmanager", "slack"],
      ["monitoring", "alerts", "RedisMemoryHigh"],
    ]) {
      for (const key of listConfigKeys(sectionPath)) expect(text).toMatch(new RegExp(`^ *${key}:`, "m"));
    }
    for (const key of listConfigKeys(["redis", "nodes", "x"]))
      expect(text).toMatch(new RegExp(`^ {6}${key}:`, "m"));
  });

  it("has examples in its comments that are valid when switched on", () => {
    expect(parse(uncommentTemplate())).toMatchObject({
      redis: { nodes: { "redis-slave-2": { port: 6390 } } },
    });
    const usable = uncommentTemplate().replaceAll(/^ *(announce|passwordEnv|passwordCommand): .*$/gm, "");
    const { topology } = parseTopology(usable, FILE, "vedette.yaml");
    expect(topology.redis.nodes[2]).toMatchObject({ port: 6390, priority: 50, dataDir: "/mnt/disk2/redis" });
  });

  it("stands at the root of the repository", async () => {
    await expect(renderConfigTemplate("schema/vedette.schema.json")).toMatchFileSnapshot(
      "../../vedette.yaml",
    );
  });
});

describe("the JSON Schema", () => {
  it("stands in schema/", async () => {
    const text = `${JSON.stringify(createConfigJsonSchema(), null, 2)}\n`;
    await expect(text).toMatchFileSnapshot("../../schema/vedette.schema.json");
  });

  it("is strict about keys and offers directives, but not those that Vedette owns", () => {
    const schema = createConfigJsonSchema();
    expect(schema.additionalProperties).toBe(false);
    const text = JSON.stringify(schema);
    expect(text).toContain('"maxmemory-policy"');
    expect(text).toContain('"notification-script"');
    expect(text).not.toContain('"requirepass"');
  });
});
