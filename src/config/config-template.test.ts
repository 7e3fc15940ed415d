import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { renderConfigTemplate } from "./config-template.ts";
import { loadTopology, parseTopology } from "./load-topology.ts";
import type { Topology } from "./topology.ts";
import { createConfigJsonSchema, listConfigKeys } from "./config-schema.ts";

const FILE = "/nowhere/vedette.yaml";

/**
 * Removes the file path and the origins of values, so that a loaded file can be compared with the built-in
 * defaults.
 */
function stripOrigins(topology: Topology): unknown {
  return JSON.parse(
    JSON.stringify({ ...topology, file: null }, (key, value: unknown) => (key === "origin" ? null : value)),
  );
}

/** Returns the template with its example settings uncommented. */
function uncommentTemplate(): string {
  return renderConfigTemplate()
    .split("\n")
    .map((line) => line.replace(/^( *)# ( *(?:[A-Za-z][a-zA-Z0-9-]*:(?: [^ ].*)?))$/, "$1$2"))
    .join("\n");
}

describe("configuration template", () => {
  it("resolves to the built-in defaults", () => {
    const { topology } = parseTopology(renderConfigTemplate(), FILE, "vedette.yaml");
    expect(stripOrigins(topology)).toEqual(stripOrigins(loadTopology(null, "/nowhere").topology));
  });

  it("resolves to the defaults plus security: on when the secure variant is requested", () => {
    const { topology } = parseTopology(renderConfigTemplate(null, true), FILE, "vedette.yaml");
    const secured = parseTopology("security: on", FILE, "vedette.yaml").topology;
    expect(stripOrigins(topology)).toEqual(stripOrigins(secured));
  });

  it("mentions every configuration key", () => {
    const text = uncommentTemplate();
    for (const sectionPath of [
      [],
      ["redis"],
      ["sentinel"],
      ["sentinel", "periods"],
      ["security"],
      ["failover"],
      ["backup"],
      ["supervisor"],
      ["logs"],
      ["docker"],
      ["images"],
      ["resources"],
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

  it("contains examples that are valid when uncommented", () => {
    expect(parse(uncommentTemplate())).toMatchObject({
      redis: { nodes: { "redis-slave-2": { port: 6390 } } },
    });
    const usable = uncommentTemplate().replaceAll(
      /^ *(hosts|virtualIp|announce|passwordEnv|passwordCommand): .*$/gm,
      "",
    );
    const { topology } = parseTopology(usable, FILE, "vedette.yaml");
    expect(topology.redis.nodes[2]).toMatchObject({ port: 6390, priority: 50, dataDir: "/mnt/disk2/redis" });
  });

  it("matches vedette.yaml at the repository root", async () => {
    await expect(renderConfigTemplate("schema/vedette.schema.json")).toMatchFileSnapshot(
      "../../vedette.yaml",
    );
  });
});

describe("JSON Schema", () => {
  it("matches the file in schema/", async () => {
    const text = `${JSON.stringify(createConfigJsonSchema(), null, 2)}\n`;
    await expect(text).toMatchFileSnapshot("../../schema/vedette.schema.json");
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
