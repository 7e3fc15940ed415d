import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { rehearse } from "../../src/operations/rehearsal/rehearse.ts";
import { localStage } from "../../src/runtimes/local/local-stage.ts";
import type { Stage } from "../../src/runtimes/stage.ts";
import { findBinaries } from "../../src/runtimes/state/binaries.ts";
import { removeTree } from "../../src/runtimes/state/files.ts";
import { readSecrets } from "../../src/runtimes/state/secrets.ts";
import { parseTopology } from "../../src/topology/load.ts";
import { formatProblem } from "../../src/topology/problems.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-rehearsal-"));
afterAll(() => removeTree(dir));

function file(name: string, text: string, mode = 0o600): string {
  const path = join(dir, name);
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

/** The problems that real servers find in a topology file, with DIR for the directory of `file`. */
async function said(yaml: string, change: Partial<Stage> = { recall: () => null }): Promise<string[]> {
  const { topology } = parseTopology(yaml.replaceAll("DIR", dir), join(dir, "vedette.yaml"), "vedette.yaml");
  const stage = { ...localStage(topology, findBinaries(process.env)), ...change };
  const problems = await rehearse({ topology, secrets: readSecrets(topology) }, stage);
  return problems.map((problem) =>
    formatProblem(problem)
      .replace(/^\S*vedette\.yaml(?::\d+:\d+)? /, "")
      .replaceAll(dir, "DIR"),
  );
}

file("password", "hunter2\n");
file("on call/page.sh", "#!/bin/sh\necho called >>DIR/called\n".replace("DIR", dir), 0o700);
file("page.sh", `#!/bin/sh\necho called >>${dir}/called\n`, 0o700);
file("a user.conf", "# people\nmaxclients 500\nuser app on nopass ~* +@all\n");
file("wrong.conf", "maxclients 500\nmaxmemory lots\n");
file("harmless.conf", "maxclients 500\n");
file("app.acl", "user app on nopass ~* +@all\n");
file("weak.acl", "user default on >hunter2 ~* &* +@all -@dangerous\n");
file("alone.acl", "user default on >hunter2 ~* &* +@all -psync\n");
file("no-scripts.acl", "user default on >hunter2 ~* &* +@all -eval\n");
file("whole.acl", "user default on >hunter2 ~* &* +@all\nuser app on nopass ~* +@all\n");

describe("a configuration that servers bear", () => {
  it.each([
    "",
    "profile: cache\nsize: small\nfailover: fast\n",
    "security: { passwordFile: password }\n",
    "security: { passwordFile: password }\nredis: { config: { aclfile: DIR/whole.acl } }\n",
    `redis: { config: { include: "'DIR/a user.conf'", rename-command: ['SHUTDOWN ""', 'KEYS ""'] } }\n`,
    "redis: { config: { include: harmless.conf, user: app on nopass ~* +@read, rename-command: 'DEBUG \"\"' } }\n",
    'redis: { config: { appendonly: no, save: "", replica-serve-stale-data: no } }\n',
    "sentinel: { config: { notification-script: DIR/page.sh, resolve-hostnames: yes } }\n",
    "redis: { nodes: { redis-slave-3: { config: { replica-announced: no, maxmemory: 1gb } } } }\n",
  ])("%s", async (yaml) => {
    expect(await said(yaml)).toEqual([]);
  });

  it("is tried without the cluster's ports, without calling anybody's script, and leaves nothing behind", async () => {
    let files: readonly string[] = [];
    const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
    const stage = localStage(topology, findBinaries(process.env));
    const play: Stage["play"] = async (all) => {
      files = [...all].filter(([name]) => name.endsWith("/conf")).map(([, text]) => text);
      return stage.play(all);
    };
    const tried = mkdtempSync(join(tmpdir(), "vedette-tried-"));
    vi.stubEnv("TMPDIR", tried); // other tests try configurations at the same time
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(tried, { recursive: true });
    });
    expect(
      await said("sentinel: { config: { notification-script: DIR/page.sh } }\n", {
        play,
        recall: () => null,
      }),
    ).toEqual([]);
    expect(files).toHaveLength(2); // one of Redis and one of Sentinel, for seven nodes
    for (const text of files) expect(text).toMatch(/^port 0$/m);
    expect(files.join("")).not.toMatch(/6379|page\.sh "?DIR/);
    expect(readdirSync(dir)).not.toContain("called");
    expect(readdirSync(tried)).toEqual([]);
  });
});

describe("a configuration that would fail later", () => {
  it.each<[yaml: string, ...problems: string[]]>([
    // The cases that public bug reports told of.
    [
      "sentinel: { config: { rename-command: CONFIG x } }",
      "sentinel.config.rename-command: keeps * unknown command 'x'",
    ],
    [
      "sentinel: { config: { notification-script: DIR/on call/page.sh } }",
      "sentinel.config.notification-script: the server cannot start again from what it writes back*without spaces",
    ],
    [
      "security: { passwordFile: password }\nredis: { config: { aclfile: DIR/app.acl } }",
      "redis.config.aclfile: everybody is let in without the password*user default on >PASSWORD",
    ],
    [
      "security: { passwordFile: password }\nredis: { config: { aclfile: DIR/weak.acl } }",
      "redis.config.aclfile: keeps Vedette, replicas or Sentinels from what they must do: NOPERM",
    ],
    // Of the same kinds.
    [
      "redis: { config: { include: wrong.conf } }",
      "redis.config.include: DIR/wrong.conf:2 maxmemory: the server does not start with it: argument must be a memory value",
    ],
    [
      "security: { auth: acl, passwordFile: password, application: { commands: [+@all, -@dangeros] } }",
      "security.application: the server does not start with it: *'-@dangeros'*Unknown command",
    ],
    [
      "security: { passwordFile: password }\nredis: { config: { aclfile: DIR/alone.acl } }",
      "redis.config.aclfile: keeps *no permissions to run the 'psync' command",
    ],
    [
      "redis: { config: { appendonly: no, shutdown-on-sigterm: nosave } }",
      "redis.config.shutdown-on-sigterm: loses what was written",
    ],
    // The cluster runs, and commands of ours do not work.
    [
      `redis: { config: { rename-command: ['EVAL ""', 'BGSAVE ""', 'FLUSHALL wipe'] } }`,
      "redis.config.rename-command: keeps these from working: vedette backup (BGSAVE), the comparison of values by vedette backup (EVAL), vedette flush-all (FLUSHALL), vedette lost-writes (EVAL) (found",
    ],
    [
      "security: { passwordFile: password }\nredis: { config: { aclfile: DIR/no-scripts.acl } }",
      "redis.config.aclfile: keeps these from working: the comparison of values by vedette backup (EVAL)",
    ],
    ["redis: { config: { rename-command: PSYNC x } }", "redis.config.rename-command: keeps *PSYNC"],
    ["redis: { config: { maxmemory: 1 } }", "redis.config.maxmemory: keeps *OOM"],
    [
      "redis: { config: { loadmodule: /no/such.so } }",
      "redis.config.loadmodule: the server does not start with it: Module /no/such.so",
    ],
    [
      "sentinel: { config: { client-reconfig-script: /no/such.sh } }",
      "sentinel.config.client-reconfig-script: * non existing",
    ],
    // Values: no table of ours knows them.
    [
      'redis:\n  config:\n    appendfsync: "no  # max"\n    maxmemory: 1.5gb\n    appndonly: true\n    save: hourly\n  nodes:\n    redis-slave-1: { config: { io-threads: 0 } }',
      "redis.config.appendfsync: the server does not start with it: *must be one of*",
      "redis.config.maxmemory: the server does not start with it: argument must be a memory value",
      'redis.config.appndonly: the server does not start with it: Bad directive*did you mean "appendonly"?',
      "redis.config.save: the server does not start with it: Invalid save parameters",
      "redis.nodes.redis-slave-1.config.io-threads: the server does not start with it: argument must be between 1 and 128",
    ],
  ])("%s", async (yaml, ...expected) => {
    const found = await said(yaml);
    const pattern = (text: string) =>
      new RegExp(
        `^${text
          .split("*")
          .map((part) => part.replaceAll(/[.?()|+[\]{}\\^$]/g, "\\$&"))
          .join(".*")}`,
      );
    expect(found).toHaveLength(expected.length);
    found.forEach((problem, i) => expect(problem).toMatch(pattern(expected[i] ?? "")));
    expect(found.join("")).not.toContain("hunter2");
  });
});

it("what went well is remembered until something changes, files that it names included", async () => {
  const marks = new Map<string, string>();
  let plays = 0;
  const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
  const own = localStage(topology, findBinaries(process.env));
  const stage: Partial<Stage> = {
    recall: (mark) => marks.get(mark) ?? null,
    remember: (mark, what) => marks.set(mark, what),
    play: async (files) => ((plays += 1), own.play(files)),
  };
  const yaml = "redis: { config: { include: DIR/changing.conf } }\n";
  file("changing.conf", "maxclients 500\n");
  expect(await said(yaml, stage)).toEqual([]);
  expect(await said(`name: another\n${yaml}`, stage)).toEqual([]);
  expect(plays).toBe(1);
  file("changing.conf", "maxclients none\n");
  expect(await said(yaml, stage)).toHaveLength(1);
  expect(await said(yaml, stage)).toHaveLength(1); // a failure is not remembered
  expect(plays).toBeGreaterThan(2);

  plays = 0;
  const hidden = "redis: { config: { rename-command: 'MONITOR \"\"' } }\n";
  const first = await said(hidden, stage);
  const tries = plays;
  expect(first).toEqual([expect.stringContaining("keeps these from working: vedette monitor (MONITOR)")]);
  expect([await said(`\n${hidden}`, stage), plays]).toEqual([first, tries]); // told again, and not tried
});
