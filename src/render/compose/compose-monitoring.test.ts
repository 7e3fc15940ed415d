import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { installFakeGrafana } from "../../../test/support/fakes/fake-grafana.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { renderComposeFile } from "./compose-file.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-exporter-"));
const passwordFile = join(dir, "secret");
writeFileSync(passwordFile, "a/b@c:%d$e\n");
afterAll(() => rmSync(dir, { recursive: true }));

interface ComposeService {
  entrypoint?: [string, string, string];
  command: string[];
  secrets?: [string];
}

function renderService(security: string, id = "redis-exporter-master"): ComposeService {
  const text = `runtime: docker\nsecurity: ${security}`;
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  const file = parse(renderComposeFile(topology, { passwordFile: "./s" }), {
    version: "1.1",
    merge: true,
  }) as {
    services: Record<string, ComposeService>;
  };
  return file.services[id] as ComposeService;
}

describe("Grafana container", () => {
  /** Runs the entrypoint with a database and the given password. Its last command prints what Grafana has stored. */
  function startWithPassword(password: string): string {
    const home = mkdtempSync(join(dir, "grafana-"));
    const binary = installFakeGrafana(home);
    writeFileSync(join(home, "grafana.ini"), `data = ${home}\n`);
    writeFileSync(join(home, "grafana.db"), "previous");
    writeFileSync(join(home, "secret"), password);
    const script = String(renderService("off", "redis-grafana").entrypoint?.[2])
      .replaceAll("$$", "$")
      .replace("/run/secrets/grafana_password", join(home, "secret"))
      .replaceAll(/\/(?:var\/lib\/grafana|usr\/share\/grafana|etc\/vedette)/g, home)
      .replace("| grafana ", `| ${binary} `)
      .replace("/run.sh", `cat ${home}/grafana.db`);
    return execFileSync("sh", ["-c", script], { encoding: "utf8", stdio: "pipe" });
  }

  it("applies a changed password to an existing database before it starts", () => {
    expect(startWithPassword("a new $one")).toBe("a new $one");
  });

  it("does not start with the previous password if Grafana refuses the new one", () => {
    expect(() => startWithPassword("abc")).toThrow("password policy");
  });
});

describe("exporter container", () => {
  it.each([
    ["{ auth: password }", "redis://:a%2fb%40c%3a%25d%24e@172.28.0.10:6379"],
    ["{ auth: acl, tls: on }", "rediss://exporter:a%2fb%40c%3a%25d%24e@172.28.0.10:6379"],
  ])("passes the password only in the node's URL, not in the arguments, with %s", (security, address) => {
    const { entrypoint, command, secrets } = renderService(security);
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
    const { entrypoint, command } = renderService("{ auth: off }");
    expect([entrypoint, command[0]]).toEqual([undefined, "-redis.addr=redis://172.28.0.10:6379"]);
  });
});
