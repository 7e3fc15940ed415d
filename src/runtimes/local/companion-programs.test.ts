import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { findAuxServiceBinary } from "./companion-programs.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-programs-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** A program that says this on stderr, as exporters do. */
function createFakeBinary(name: string, output: string): string {
  const path = join(dir, name);
  writeFileSync(path, `#!/bin/sh\necho '${output}' >&2\n`);
  chmodSync(path, 0o755);
  return path;
}
const find = (kind: Parameters<typeof findAuxServiceBinary>[0]) => findAuxServiceBinary(kind, { PATH: dir });
const formatExporterBanner = (version: string) =>
  `level=info msg="Redis Metrics Exporter ${version}    build date: x"`;

describe("the program of a companion", () => {
  it("is upstream's before Debian's, which has another name", () => {
    const debian = createFakeBinary("prometheus-redis-exporter", formatExporterBanner("1.45.0-2+b4"));
    expect(find("exporter")).toEqual({ path: debian, args: [] });
    const upstream = createFakeBinary("redis_exporter", formatExporterBanner("v1.67.0"));
    expect(find("exporter")).toEqual({ path: upstream, args: [] });
  });

  it.each(["1.43.1", "v0.99.0"])("is not one that has other names for its figures: %s", (version) => {
    createFakeBinary("redis_exporter", formatExporterBanner(version));
    expect(find("exporter")).toMatchObject({ missing: expect.stringContaining("1.44 is the oldest") });
  });

  it("is not one that does not tell what it is", () => {
    createFakeBinary("redis_exporter", "hello");
    expect(find("exporter")).toMatchObject({
      missing: expect.stringContaining("does not tell its version"),
    });
  });

  it("is told how to get when there is none", () => {
    expect(find("prometheus")).toMatchObject({
      missing: expect.stringContaining("apt-get install prometheus"),
    });
  });

  it("is called as its version wants to be: grafana has its server as a subcommand", () => {
    createFakeBinary("grafana-server", "");
    expect(find("grafana")).toMatchObject({ args: [] });
    createFakeBinary("grafana", "");
    expect(find("grafana")).toMatchObject({ args: ["server"] });
  });
});
