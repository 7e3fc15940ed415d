import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { describeSettingOrigin } from "./effective-config.ts";
import { parseTopology } from "./load-topology.ts";
import type { Directive } from "./topology.ts";
import { renderAdvice } from "../base/remedy.ts";
import { describeConfigProblem, TopologyError } from "./config-problems.ts";

const dir = mkdtempSync(join(tmpdir(), "vedette-included-"));
const writeConf = (name: string, text: string) => writeFileSync(join(dir, name), text);

function load(yaml: string) {
  return parseTopology(yaml, join(dir, "vedette.yaml"), "vedette.yaml");
}

function listProblems(yaml: string): string[] {
  try {
    load(yaml);
  } catch (error) {
    if (error instanceof TopologyError)
      return error.problems.map((problem) =>
        renderAdvice(describeConfigProblem(problem)).replaceAll(dir, "DIR"),
      );
    throw error;
  }
  return [];
}

const getLines = (directives: readonly Directive[], name: string) =>
  directives.filter((directive) => directive.name === name).map(({ args }) => args.join(" "));

it("applies included directives over the defaults and under the directives in vedette.yaml", () => {
  writeConf("deeper.conf", "user deep on nopass\nHZ 20\n");
  writeConf(
    "base.conf",
    "# a comment\nappendonly no\nsave 60 1\nsave 10 9\nmaxmemory 5mb\nmaxmemory 6mb\ninclude deeper.conf\n",
  );
  const { topology } = load(
    "security: off\nredis: { config: { include: base.conf, maxmemory: 1gb, user: app on nopass }, nodes: { redis-master: { config: { hz: 30 } } } }",
  );
  const [master, replica] = topology.redis.nodes;
  expect(master.appendOnly).toBe(false);
  expect(getLines(master.directives, "save")).toEqual(["60 1", "10 9"]);
  expect(getLines(master.directives, "maxmemory")).toEqual(["1gb"]);
  expect(getLines(master.directives, "user")).toEqual(["deep on nopass", "app on nopass"]);
  expect(getLines(master.directives, "hz")).toEqual(["30"]);
  expect(getLines(replica?.directives ?? [], "hz")).toEqual(["20"]);
  expect(getLines(master.directives, "include")).toEqual([]);
  const hz = replica?.directives.find(({ name }) => name === "hz")?.origin;
  expect(hz && describeSettingOrigin(hz, topology)).toBe(join(dir, "deeper.conf:2"));
});

it("reads included Sentinel directives and substitutes the cluster's master name", () => {
  writeConf(
    "sentinel.conf",
    "sentinel notification-script other /x.sh\nsentinel resolve-hostnames yes\nloglevel debug\n",
  );
  const { directives } = load("sentinel: { config: { include: sentinel.conf } }").topology.sentinel.nodes[0];
  expect(getLines(directives, "sentinel")).toContain("notification-script mymaster /x.sh");
  expect(getLines(directives, "sentinel")).toContain("resolve-hostnames yes");
  expect(getLines(directives, "loglevel")).toEqual(["debug"]);
});

it("ignores included address directives, and rejects other managed or invalid directives", () => {
  writeConf("whole.conf", "port 6379\nbind 0.0.0.0\nmaxclients 500\n");
  const { advice } = load("redis: { config: { include: whole.conf } }");
  expect(advice.map(({ message }) => message.replaceAll(dir, "DIR"))).toEqual([
    "contains settings that are ignored: port (DIR/whole.conf:1), bind (DIR/whole.conf:2)",
  ]);
  writeConf(
    "relied.conf",
    "requirepass hunter2\nreplicaof 10.0.0.1 6379\nuser default off\nreplica-priority high\nRDBcompression zstd\n",
  );
  const problems = listProblems("redis: { config: { include: relied.conf } }");
  expect(problems).toEqual([
    expect.stringMatching(
      /^vedette\.yaml:1:\d+ redis\.config\.include: DIR\/relied\.conf:1 requirepass is managed by/,
    ),
    expect.stringContaining(
      "DIR/relied.conf:2 replicaof is managed by Vedette and cannot be set; remove it, because Sentinel decides",
    ),
    expect.stringContaining("DIR/relied.conf:3 user must not change the default user"),
    expect.stringContaining("DIR/relied.conf:4 replica-priority must be an integer"),
    expect.stringContaining("DIR/relied.conf:5 rdbcompression must be yes or no"),
  ]);
  expect(problems.join("")).not.toContain("hunter2");
});

it("leaves unreadable files for the server to include, and rejects circular includes", () => {
  writeConf("quotes.conf", 'dbfilename "a\n');
  for (const name of ["quotes.conf", "none.conf", "*.conf"]) {
    const { directives } = load(`redis: { config: { include: "${name}" } }`).topology.redis.nodes[0];
    expect(getLines(directives, "include")).toEqual([join(dir, name)]);
  }
  writeConf("circle.conf", "include circle.conf\n");
  expect(listProblems("redis: { config: { include: circle.conf } }")).toEqual([
    expect.stringContaining("includes itself"),
  ]);
});

it.each(["include", "aclfile"])("names the line of an included %s whose path starts with ~", (name) => {
  writeConf("home.conf", `hz 20\n${name} ~/more.conf\n`);
  expect(listProblems("redis: { config: { include: home.conf } }")).toEqual([
    expect.stringContaining(`DIR/home.conf:2 ${name} starts with ~`),
  ]);
});
