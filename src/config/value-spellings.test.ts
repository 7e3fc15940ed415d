import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { listTopologyProblems, parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import { createConfigJsonSchema } from "./config-schema.ts";

const matchesJsonSchema = new Ajv2020({ strict: false }).compile(createConfigJsonSchema());

/** Returns the topology without the source positions, which depend on the length of a value. */
function resolve(text: string): string {
  return JSON.stringify(parseTestTopology(text).topology, (key, value: unknown) =>
    key === "column" ? undefined : value,
  );
}

describe("other spellings of a value", () => {
  it.each([
    ["logs: { maxSize: $ }", "2gb", ["2Gi", "2 gb", "2GiB", "2 GB", "2048Mi"]],
    ["logs: { maxSize: $ }", "1536mb", ["1.5gb", "1.5Gi"]],
    ["redis: { config: { maxmemory: $ } }", "2gb", ["2Gi", "2 gb", "2 GiB"]],
    ["redis: { config: { repl-backlog-size: $ } }", "1536kb", ["1.5mb"]],
    ["redis: { config: { client-output-buffer-limit: $ } }", "replica 1gb 64mb 60", ["replica 1Gi 64 mb 60"]],
    ["redis: { config: { appendonly: $ } }", "yes", ["On", "on", '"true"']],
    ["redis: { config: { activedefrag: $ } }", "no", ["off", "OFF"]],
    ["runtime: kubernetes\nkubernetes: { storage: $ }", "8Gi", ["8gb", "8 GiB"]],
    ["backup: { archiveInterval: $ }", "90m", ["1h30m", "1h 30m", "1.5h", "90 min", "90 minutes"]],
    ["backup: { archiveInterval: $ }", "66m", ["1.1h"]],
    ["backup: { archiveRetention: $ }", "14d", ["2w", "14 days", "14D"]],
    ["monitoring: { alerts: { RedisMemoryHigh: { for: $ } } }", "0s", ["0m", "0 s"]],
    ["security: $", "on", ["On", "ON", "yes", "true"]],
    ["security: $", "off", ["Off", "no", "false"]],
    ["security: { auth: $ }", "off", ["Off", "no", "false"]],
    ["security: { auth: acl, tls: $ }", "on", ["Yes", "true"]],
    ["production: $", "true", ["yes", "On"]],
    ["backup: { pointInTime: $ }", "false", ["No", "off"]],
    ["proxy: { readPort: $ }", "off", ["Off", "false"]],
  ])("reads %j with %s like %j, and so does the JSON Schema", (template, usual, others) => {
    for (const other of others) {
      const text = template.replace("$", other);
      expect(resolve(text)).toBe(resolve(template.replace("$", usual)));
      expect(matchesJsonSchema(parse(text)), text).toBe(true);
    }
  });

  it.each([
    ["backup.archiveRetention", "1M"],
    ["backup.archiveRetention", "1y"],
    ["backup.archiveRetention", "1h30"],
    ["backup.archiveRetention", "1,5h"],
    ["logs.maxSize", "1,5gb"],
    ["logs.maxSize", "1.5"],
    ["security.auth", "on"],
    ["backup.pointInTime", "maybe"],
  ])("refuses the ambiguous %s: %s by name", (key, value) => {
    const text = `${key.replace(".", ":\n  ")}: "${value}"`;
    expect(listTopologyProblems(text)).toEqual([expect.stringContaining(`${key}: must be`)]);
    expect(matchesJsonSchema(parse(text))).toBe(false);
  });

  it("keeps a directive's name or Redis size as it is written", () => {
    const text = resolve("redis: { config: { syslog-ident: on, maxmemory: 2048MB } }");
    expect(text).toContain('["on"]');
    expect(text).toContain('["2048MB"]');
  });
});
