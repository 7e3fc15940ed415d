import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { listAllNodes } from "../../../config/topology.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { ComposeProject } from "../../docker/compose-project.ts";
import { readText } from "../../../state/state-files.ts";
import { listRedisConfLines } from "../../../render/redis/redis-conf.ts";
import { listSentinelConfLines } from "../../../render/redis/sentinel-conf.ts";
import { formatPasswordHashRule, listTopologyAclUsers } from "../../shared/node-config/auth-config.ts";
import { getSupervisorEnv } from "../../shared/os/child-environment.ts";
import {
  createReloadingSecrets,
  ensurePasswords,
  readAvailableSecrets,
  readSecrets,
} from "./cluster-secrets.ts";

const CONFIG = `security:
  auth: acl
  users:
    a: { rules: +get, passwordFile: pw }
    b: { rules: +get, passwordEnv: B_PASSWORD }
    c: { rules: +get, passwordCommand: test -e pw && echo secret-c }
`;

function setUp({ hasSources = true, yaml = "" } = {}) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-users-"));
  onTestFinished(() => {
    rmSync(dir, { recursive: true, force: true });
    vi.unstubAllEnvs();
  });
  if (hasSources) {
    writeFileSync(join(dir, "pw"), "secret-a\n", { mode: 0o600 });
    vi.stubEnv("B_PASSWORD", "secret-b");
  }
  const { topology } = parseTopology(CONFIG + yaml, join(dir, "vedette.yaml"), "vedette.yaml");
  ensurePasswords(topology);
  return topology;
}

it("gives each user the hash of its own password, once on every node and Sentinel", () => {
  const topology = setUp();
  for (const node of listAllNodes(topology)) {
    const users = listTopologyAclUsers(topology, node, readSecrets(topology));
    expect(users.filter(([name = ""]) => name.length === 1).map((args) => args.slice(0, 3))).toEqual(
      ["a", "b", "c"].map((name) => [name, formatPasswordHashRule(`secret-${name}`), "on"]),
    );
    const rendered =
      node.kind === "redis" ? listRedisConfLines(topology, node) : listSentinelConfLines(topology, node);
    expect(rendered.map(({ name }) => name)).not.toContain("user");
  }
});

it("writes the users to the file that each container mounts", () => {
  const topology = setUp({ yaml: "runtime: docker" });
  new ComposeProject(topology, getStatePaths(topology), readSecrets(topology), "").writeSecrets();
  for (const { id } of listAllNodes(topology))
    expect(readText(join(topology.stateDir, "docker", "tls", id, "users.conf"))).toContain(
      formatPasswordHashRule("secret-a"),
    );
});

it("gives the supervisor the password variables, and the same secrets as a command", () => {
  const topology = setUp();
  expect(getSupervisorEnv(topology)).toMatchObject({ B_PASSWORD: "secret-b" });
  // `up` compares this text to decide whether it must replace the supervisor.
  expect(JSON.stringify(createReloadingSecrets(topology))).toBe(JSON.stringify(readSecrets(topology)));
});

it("reports every missing source with its line", () => {
  expect(() => readSecrets(setUp({ hasSources: false }))).toThrow(
    /yaml:4:.*a\.passwordFile: .*does not exist.*\n.*yaml:5:.*b\.passwordEnv: .*not set.*\n.*yaml:6:.*c\.passwordCommand: .*code 1/,
  );
});

it("keeps the other passwords for an observing command if a source is missing", () => {
  const topology = setUp({ hasSources: false });
  const warn = vi.fn<(line: string) => void>();
  expect(readAvailableSecrets(topology, warn)).toEqual(readSecrets(topology, []));
  expect(warn).toHaveBeenCalledOnce();
});
