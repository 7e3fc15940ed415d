import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { parseTopology } from "../../config/load-topology.ts";
import { renderComposeFile } from "./compose-file.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-exporter-"));
const passwordFile = join(dir, "secret");
writeFileSync(passwordFile, "a/b@c:%d$e\n");
afterAll(() => rmSync(dir, { recursive: true }));

interface ExporterService {
  entrypoint?: [string, string, string];
  command: string[];
  secrets?: [string];
}

function renderExporterService(security: string): ExporterService {
  const text = `runtime: docker\nsecurity: ${security}`;
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  const file = parse(renderComposeFile(topology, { passwordFile: "./s" }), {
    version: "1.1",
    merge: true,
  }) as {
    services: Record<string, ExporterService>;
  };
  return file.services["redis-exporter-master"] as ExporterService;
}

describe("exporter container", () => {
  it.each([
    ["{ auth: password }", "redis://:a%2fb%40c%3a%25d%24e@172.28.0.10:6379"],
    ["{ auth: acl, tls: on }", "rediss://exporter:a%2fb%40c%3a%25d%24e@172.28.0.10:6379"],
  ])("passes the password only in the node's URL, not in the arguments, with %s", (security, address) => {
    const { entrypoint, command, secrets } = renderExporterService(security);
    expect(command.join(" ")).not.toMatch(/-redis\./);
    const script = String(entrypoint?.[2])
      .replaceAll("$$", "$")
      .replace(`/run/secrets/${secrets?.[0]}`, passwordFile)
      .replace("/redis_exporter", "env");
    const lines = execFileSync("sh", ["-c", script], { encoding: "utf8" }).split("\n");
    const redisEnv = lines.filter((line) => line.startsWith("REDIS_")).map(decodeURIComponent);
    expect(redisEnv).toEqual([`REDIS_ADDR=${decodeURIComponent(address)}`]);
    expect(lines.join()).not.toContain("a/b@c");
  });

  it("uses no shell entrypoint when authentication is off", () => {
    const { entrypoint, command } = renderExporterService("{ auth: off }");
    expect([entrypoint, command[0]]).toEqual([undefined, "-redis.addr=redis://172.28.0.10:6379"]);
  });
});
