import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { findAuxServiceBinary } from "./aux-service-binaries.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-programs-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** Creates an executable that prints the text to stderr, as exporters do. */
function createFakeBinary(name: string, output: string): string {
  const path = join(dir, name);
  writeFileSync(path, `#!/bin/sh\necho '${output}' >&2\n`);
  chmodSync(path, 0o755);
  return path;
}
const find = (kind: Parameters<typeof findAuxServiceBinary>[0]) => findAuxServiceBinary(kind, { PATH: dir });
const formatExporterBanner = (version: string) =>
  `level=info msg="Redis Metrics Exporter ${version}    build date: x"`;

describe("auxiliary service binary lookup", () => {
  it("prefers the upstream binary name over Debian's", () => {
    const debian = createFakeBinary("prometheus-redis-exporter", formatExporterBanner("1.45.0-2+b4"));
    expect(find("exporter")).toEqual({ path: debian, args: [] });
    const upstream = createFakeBinary("redis_exporter", formatExporterBanner("v1.67.0"));
    expect(find("exporter")).toEqual({ path: upstream, args: [] });
  });

  it.each(["1.43.1", "v0.99.0"])("rejects exporter version %s, which uses other metric names", (version) => {
    createFakeBinary("redis_exporter", formatExporterBanner(version));
    expect(find("exporter")).toMatchObject({ missing: expect.stringContaining("need 1.44 or newer") });
  });

  it("rejects an exporter that does not report its version", () => {
    createFakeBinary("redis_exporter", "hello");
    expect(find("exporter")).toMatchObject({
      missing: expect.stringContaining("does not report a version"),
    });
  });

  it("returns installation instructions if the binary is missing", () => {
    expect(find("prometheus")).toMatchObject({
      missing: expect.stringContaining("apt-get install prometheus"),
    });
  });

  it("adds the server subcommand for grafana but not for grafana-server", () => {
    createFakeBinary("grafana-server", "");
    expect(find("grafana")).toMatchObject({ args: [] });
    createFakeBinary("grafana", "");
    expect(find("grafana")).toMatchObject({ args: ["server"] });
  });
});
