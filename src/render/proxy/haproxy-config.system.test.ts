import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import {
  createAdoptingTopology,
  createPasswords,
  createTopology,
  PLAINTEXT_LAYOUT,
  renderConfig,
} from "../../../test/support/fixtures/haproxy-fixtures.ts";
import { renderHaproxyServerStates } from "./haproxy-checks.ts";
import { renderProxyAuth } from "./proxy-files.ts";

it("passes `haproxy -c` for several topologies", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-haproxy-"));
  try {
    for (const topology of [
      createTopology("proxy: { bind: '*' }\nsecurity: { auth: acl }"),
      createTopology("proxy: { readPort: off }\nredis: { replicas: 0 }\nsentinel: { count: 1 }"),
      createTopology("redis: { nodes: { redis-slave-1: { bind: '::1' } }, config: { maxclients: 100 } }"),
      createAdoptingTopology("security: { auth: acl }"),
    ]) {
      const states = join(dir, "servers.state");
      writeFileSync(
        join(dir, "haproxy.cfg"),
        renderConfig(topology, { ...PLAINTEXT_LAYOUT, stateFile: states }),
      );
      writeFileSync(join(dir, "auth.cfg"), renderProxyAuth(topology, createPasswords("secret")));
      if (topology.proxy !== null) writeFileSync(states, renderHaproxyServerStates(topology, topology.proxy));
      const args = ["-c", "-f", "auth.cfg", "-f", "haproxy.cfg"];
      expect(() =>
        execFileSync("haproxy", args, {
          cwd: dir,
          encoding: "utf8",
          stdio: ["ignore", "pipe", "ignore"],
        }),
      ).not.toThrow();
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
