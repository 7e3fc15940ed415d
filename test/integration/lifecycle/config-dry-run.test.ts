import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { getSelectedServer, REDIS_8 } from "../../support/servers/current-servers.ts";
import { runConfigDryRun } from "../../../src/features/configuration/dry-run/config-dry-run.ts";
import { createLocalValidationSandbox } from "../../../src/runtimes/local/local-binaries.ts";
import type { ConfigValidationSandbox } from "../../../src/runtimes/interface/validation-sandbox.ts";
import { requireRedisBinaries } from "../../../src/runtimes/control-plane/processes/binaries.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { readSecrets } from "../../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import { renderAdvice } from "../../../src/base/remedy.ts";
import { describeConfigProblem } from "../../../src/config/config-problems.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-dry-run-"));
chmodSync(dir, 0o755); // the servers of root have another user
afterAll(() => removeTree(dir));

function writeFixture(name: string, text: string, mode = 0o644): string {
  const path = join(dir, name);
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

/**
 * Runs the config dry run on the given YAML and returns the formatted problems. In both, `DIR` stands for the
 * fixture directory.
 */
async function findProblems(
  yaml: string,
  overrides: Partial<ConfigValidationSandbox> = { readCache: () => null },
): Promise<string[]> {
  const text = yaml.includes("security:") ? yaml : `${yaml}\nsecurity: off`;
  const { topology } = parseTopology(text.replaceAll("DIR", dir), join(dir, "vedette.yaml"), "vedette.yaml");
  const sandbox = {
    ...createLocalValidationSandbox(topology, requireRedisBinaries(topology)),
    ...overrides,
  };
  const problems = await runConfigDryRun({ topology, secrets: readSecrets(topology) }, sandbox);
  return problems.map((problem) =>
    renderAdvice(describeConfigProblem(problem))
      .replace(/^\S*vedette\.yaml(?::\d+:\d+)? /, "")
      .replaceAll(dir, "DIR"),
  );
}

writeFixture("password", "hunter2\n", 0o600);
writeFixture("on call/page.sh", "#!/bin/sh\necho called >>DIR/called\n".replace("DIR", dir), 0o755);
writeFixture("page.sh", `#!/bin/sh\necho called >>${dir}/called\n`, 0o755);
writeFixture("a user.conf", "# people\nmaxclients 500\nuser app on nopass ~* +@all\n");
writeFixture("wrong.conf", "maxclients 500\nmaxmemory lots\n");
writeFixture("harmless.conf", "maxclients 500\n");
writeFixture("app.acl", "user app on nopass ~* +@all\n");
writeFixture("weak.acl", "user default on >hunter2 ~* &* +@all -@dangerous\n");
writeFixture("alone.acl", "user default on >hunter2 ~* &* +@all -psync\n");
writeFixture("no-scripts.acl", "user default on >hunter2 ~* &* +@all -eval\n");
writeFixture("whole.acl", "user default on >hunter2 ~* &* +@all\nuser app on nopass ~* +@all\n");

describe("valid configuration", () => {
  it.each([
    "",
    "security: { auth: acl }\n",
    "profile: cache\nsize: small\nfailover: { detection: fast }\n",
    "security: { auth: password, passwordFile: password }\n",
    "security: { auth: password, passwordFile: password }\nredis: { config: { aclfile: DIR/whole.acl } }\n",
    `redis: { config: { include: "'DIR/a user.conf'", rename-command: ['SHUTDOWN ""', 'KEYS ""'] } }\n`,
    "redis: { config: { include: harmless.conf, user: app on nopass ~* +@read, rename-command: 'DEBUG \"\"' } }\n",
    'redis: { config: { appendonly: no, save: "", replica-serve-stale-data: no } }\n',
    "sentinel: { config: { notification-script: DIR/page.sh, resolve-hostnames: yes } }\n",
    "redis: { nodes: { redis-slave-3: { config: { replica-announced: no, maxmemory: 1gb } } } }\n",
  ])("%s", async (yaml) => {
    expect(await findProblems(yaml)).toEqual([]);
  });

  it("is tested without binding the cluster's ports, running user scripts or leaving files behind", async () => {
    let files: readonly string[] = [];
    const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
    const sandbox = createLocalValidationSandbox(topology, requireRedisBinaries(topology));
    const play: ConfigValidationSandbox["run"] = async (sandboxFiles) => {
      files = [...sandboxFiles].filter(([name]) => name.endsWith("/conf")).map(([, text]) => text);
      return sandbox.run(sandboxFiles);
    };
    const sandboxTmpDir = mkdtempSync(join(tmpdir(), "vedette-tried-"));
    vi.stubEnv("TMPDIR", sandboxTmpDir); // other tests run config dry runs concurrently
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(sandboxTmpDir, { recursive: true });
    });
    expect(
      await findProblems("sentinel: { config: { notification-script: DIR/page.sh } }\n", {
        run: play,
        readCache: () => null,
      }),
    ).toEqual([]);
    expect(files).toHaveLength(2); // one Redis and one Sentinel configuration cover all seven nodes
    for (const text of files) expect(text).toMatch(/^port 0$/m);
    expect(files.join("")).not.toMatch(/6379|page\.sh "?DIR/);
    expect(readdirSync(dir)).not.toContain("called");
    expect(readdirSync(sandboxTmpDir)).toEqual([]);
  });
});

describe("configuration that would fail at runtime", () => {
  it.each<[yaml: string, ...problems: string[]]>([
    // Cases from public bug reports.
    [
      "sentinel: { config: { rename-command: CONFIG x } }",
      "sentinel.config.rename-command: Vedette, replicas or Sentinels cannot run a required command:* unknown command 'x'",
    ],
    [
      "sentinel: { config: { notification-script: DIR/on call/page.sh } }",
      // Redis 8.8 quotes the path when it rewrites the file.
      ...(getSelectedServer() === REDIS_8
        ? []
        : [
            "sentinel.config.notification-script: the server cannot restart after it rewrites its configuration file*without spaces",
          ]),
    ],
    [
      "security: { auth: password, passwordFile: password }\nredis: { config: { aclfile: DIR/app.acl } }",
      "redis.config.aclfile: the server accepts clients without a password*user default on >PASSWORD",
    ],
    [
      "security: { auth: password, passwordFile: password }\nredis: { config: { aclfile: DIR/weak.acl } }",
      "redis.config.aclfile: Vedette, replicas or Sentinels cannot run a required command: NOPERM",
    ],
    // Similar cases.
    [
      "redis: { config: { include: wrong.conf } }",
      "redis.config.include: DIR/wrong.conf:2 maxmemory: the server fails to start: argument must be a memory value",
    ],
    [
      "security: { auth: acl, passwordFile: password, application: { commands: [+@all, -@dangeros] } }",
      "security.application: the server fails to start: *'-@dangeros'*Unknown command",
    ],
    [
      "security: { auth: password, passwordFile: password }\nredis: { config: { aclfile: DIR/alone.acl } }",
      "redis.config.aclfile: Vedette, replicas or Sentinels cannot run a required command: *no permissions to run the 'psync' command",
    ],
    [
      "redis: { config: { appendonly: no, shutdown-on-sigterm: nosave } }",
      "redis.config.shutdown-on-sigterm: written data is lost",
    ],
    // The cluster would run, but some Vedette commands would fail.
    [
      `redis: { config: { rename-command: ['EVAL ""', 'BGSAVE ""', 'FLUSHALL wipe'] } }`,
      "redis.config.rename-command: these features will not work: vedette backup (BGSAVE), value comparison in vedette backup (EVAL), vedette restore --overwrite (EVAL), vedette restore --undo (EVAL), vedette flush-all (FLUSHALL), vedette lost-writes (EVAL) (found",
    ],
    [
      "security: { auth: password, passwordFile: password }\nredis: { config: { aclfile: DIR/no-scripts.acl } }",
      "redis.config.aclfile: these features will not work: value comparison in vedette backup (EVAL)",
    ],
    [
      "redis: { config: { rename-command: PSYNC x } }",
      "redis.config.rename-command: Vedette, replicas or Sentinels cannot run a required command: *PSYNC",
    ],
    [
      "redis: { config: { maxmemory: 1 } }",
      "redis.config.maxmemory: Vedette, replicas or Sentinels cannot run a required command: *OOM",
    ],
    [
      "redis: { config: { loadmodule: /no/such.so } }",
      "redis.config.loadmodule: the server fails to start: Module /no/such.so",
    ],
    [
      "sentinel: { config: { client-reconfig-script: /no/such.sh } }",
      "sentinel.config.client-reconfig-script: * non existing",
    ],
    // Invalid values, which only the server can detect: Vedette has no table of valid values.
    [
      'redis:\n  config:\n    appendfsync: "no  # max"\n    maxmemory: 1,5gb\n    appndonly: true\n    save: hourly\n  nodes:\n    redis-slave-1: { config: { io-threads: 0 } }',
      "redis.config.appendfsync: the server fails to start: *must be one of*",
      "redis.config.maxmemory: the server fails to start: argument must be a memory value",
      'redis.config.appndonly: the server fails to start: *directive*did you mean "appendonly"?',
      "redis.config.save: the server fails to start: Invalid save parameters",
      "redis.nodes.redis-slave-1.config.io-threads: the server fails to start: argument must be between 1 and ",
    ],
  ])("%s", async (yaml, ...expected) => {
    const found = await findProblems(yaml);
    const globToRegExp = (text: string) =>
      new RegExp(
        `^${text
          .split("*")
          .map((part) => part.replaceAll(/[.?()|+[\]{}\\^$]/g, "\\$&"))
          .join(".*")}`,
      );
    expect(found).toHaveLength(expected.length);
    found.forEach((problem, i) => expect(problem).toMatch(globToRegExp(expected[i] ?? "")));
    expect(found.join("")).not.toContain("hunter2");
  });
});

it("caches a passed dry run until the configuration or a file that it refers to changes", async () => {
  const cache = new Map<string, string>();
  let runCount = 0;
  const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
  const localSandbox = createLocalValidationSandbox(topology, requireRedisBinaries(topology));
  const sandbox: Partial<ConfigValidationSandbox> = {
    readCache: (key) => cache.get(key) ?? null,
    writeCache: (key, value) => cache.set(key, value),
    run: async (files) => ((runCount += 1), localSandbox.run(files)),
  };
  const yaml = "redis: { config: { include: DIR/changing.conf } }\n";
  writeFixture("changing.conf", "maxclients 500\n");
  expect(await findProblems(yaml, sandbox)).toEqual([]);
  expect(await findProblems(`name: another\n${yaml}`, sandbox)).toEqual([]);
  expect(runCount).toBe(1);
  writeFixture("changing.conf", "maxclients none\n");
  expect(await findProblems(yaml, sandbox)).toHaveLength(1);
  expect(await findProblems(yaml, sandbox)).toHaveLength(1); // a failure is not cached
  expect(runCount).toBeGreaterThan(2);

  runCount = 0;
  const latencyDisabledYaml = "redis: { config: { rename-command: 'LATENCY \"\"' } }\n";
  const first = await findProblems(latencyDisabledYaml, sandbox);
  const firstRunCount = runCount;
  expect(first).toEqual([expect.stringContaining("these features will not work: vedette slowlog (LATENCY)")]);
  // reported again from the cache, without another run
  expect([await findProblems(`\n${latencyDisabledYaml}`, sandbox), runCount]).toEqual([first, firstRunCount]);
});
