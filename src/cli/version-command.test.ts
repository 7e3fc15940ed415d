import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createSilentIo } from "../../test/support/cli.ts";
import { runCli } from "./main.ts";

/** Runs `vedette version --json` with this configuration, next to a directory `bin` that holds Redis 9.9.9. */
async function readVersions(config: string): Promise<unknown> {
  const dir = mkdtempSync(join(tmpdir(), "vedette-version-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, "bin"), { mode: 0o755 });
  writeFileSync(join(dir, "bin/redis-server"), "#!/bin/sh\necho Redis server v=9.9.9\n", { mode: 0o755 });
  writeFileSync(join(dir, "vedette.yaml"), config, { mode: 0o644 });
  let output = "";
  const io = { ...createSilentIo(), out: (text: string) => void (output += text) };
  expect(await runCli(["version", "--json", "-f", join(dir, "vedette.yaml")], io)).toBe(0);
  return JSON.parse(output);
}

it("reports the version in the configured binaries directory", async () => {
  expect(await readVersions("binaries: ./bin\n")).toMatchObject({
    image: null,
    redisServer: { version: "9.9.9" },
  });
});

it("reports the image instead of the local binaries if the nodes run in containers", async () => {
  expect(await readVersions("runtime: docker\nimages: { redis: 'redis:7.4.1' }\n")).toMatchObject({
    image: "redis:7.4.1",
    redisServer: null,
  });
});

it("still reports the versions if the configuration is invalid", async () => {
  expect(await readVersions("nmae: shop\n")).toMatchObject({ node: process.versions.node });
});
