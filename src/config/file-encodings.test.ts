import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { describeError } from "../base/errors.ts";
import { withConfigKey } from "./edit-config.ts";
import { loadTopology } from "./load-topology.ts";
import { renderSandboxConfig } from "./sandbox-config.ts";
import { getDirectiveValue, type Topology } from "./topology.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-encodings-"));
afterAll(() => rmSync(dir, { recursive: true }));

const YAML = "# Café\nname: shop\nbackup: { dir: données }\nredis: { config: { include: extra.conf } }\n";
const CONF = "# Café\nhz 42\n";

function load(yaml: string | Buffer, conf: string | Buffer): Topology {
  writeFileSync(join(dir, "vedette.yaml"), yaml);
  writeFileSync(join(dir, "extra.conf"), conf);
  return loadTopology(null, dir).topology;
}

function describeFailure(yaml: string | Buffer, conf: string | Buffer): string {
  try {
    load(yaml, conf);
    return "";
  } catch (error) {
    return describeError(error);
  }
}

describe.each([
  ["CRLF", (text: string) => text.replaceAll("\n", "\r\n")],
  ["CR", (text: string) => text.replaceAll("\n", "\r")],
  ["a BOM", (text: string) => `\uFEFF${text}`],
])("a file with %s", (_, save) => {
  it("gives the result of a clean file", () => {
    const topology = load(save(YAML), save(CONF));
    expect(getDirectiveValue(topology.redis.nodes[0], "hz")).toBe("42");
    expect(topology).toEqual(load(YAML, CONF));
  });

  it("keeps its settings in an edited copy", () => {
    const topology = load(YAML, CONF);
    expect(load(withConfigKey(save(YAML), ["binaries"], "/opt/redis"), CONF).name).toBe("shop");
    expect(renderSandboxConfig(save(YAML), topology, 7000, false)).toMatch(/^[^#\r]*include: extra.conf/m);
  });
});

it.each([
  ["Latin-1", (text: string) => Buffer.from(text, "latin1")],
  ["UTF-16", (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le")],
  ["UTF-16 without a BOM", (text: string) => Buffer.from(text.replaceAll("é", "e"), "utf16le")],
])("names the file and the encoding for %s", (_, save) => {
  expect(describeFailure(save(YAML), CONF)).toMatch(/vedette\.yaml.*not UTF-8/);
  expect(describeFailure(YAML, save(CONF))).toMatch(/extra\.conf.*not UTF-8/);
});

it("stops reading an endless file at the limit", () => {
  expect(describeFailure(YAML, "#".repeat(2 ** 20 + 1))).toContain("larger than the limit of 1 MiB");
  expect(() => loadTopology("/dev/zero", dir)).toThrow("larger than the limit of 256 KiB");
});
