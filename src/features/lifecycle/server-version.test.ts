import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { resolveUpgradeImage, prepareServerVersionChange } from "./server-version.ts";

it.each([
  ["redis:7.4.2", "8.0.1", "redis:8.0.1"],
  [
    "registry.example:5000/valkey/valkey:8.0.2",
    "8.1-alpine",
    "registry.example:5000/valkey/valkey:8.1-alpine",
  ],
  ["redis:7.4.2", "valkey/valkey:8.0.2", "valkey/valkey:8.0.2"],
])("with the image %s configured, resolves --target %s to %s", (current, to, expected) => {
  const text = `images: { redis: "${current}" }\n`;
  expect(resolveUpgradeImage(parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology, to)).toBe(
    expected,
  );
});

it("changes the configuration file only when write is called, and preserves its mode", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-named-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [file, text] = [join(dir, "vedette.yaml"), "name: cache\n"];
  writeFileSync(file, text, { mode: 0o640 });
  const { mode } = statSync(file);
  const { topology, write } = prepareServerVersionChange(
    parseTopology(text, file, "vedette.yaml").topology,
    "/opt/redis/bin",
  );
  expect([topology.binaries, readFileSync(file, "utf8")]).toEqual(["/opt/redis/bin", text]);
  write();
  expect([readFileSync(file, "utf8"), statSync(file).mode]).toEqual([
    `${text}binaries: /opt/redis/bin\n`,
    mode,
  ]);
});
