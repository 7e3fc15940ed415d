import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { loadTopology, parseTopology } from "../config/load-topology.ts";
import { renderNodeConfigFiles, renderMonitoringFiles } from "./local-config-files.ts";
import { parseRedisConf } from "../config/conf-parser.ts";
import { listRedisConfLines, renderRedisConf } from "./redis/redis-conf.ts";
import { renderSentinelConf, listSentinelConfLines } from "./redis/sentinel-conf.ts";
import { expectGeneratedFile } from "../../test/generated-file.ts";
import { readRepoFile } from "../../test/repo-files.ts";

const parseTestTopology = (text: string) =>
  parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml").topology;
const CONFIG_DIR = fileURLToPath(new URL("../../config", import.meta.url));

/** Returns the directives of a rendered file, without comments. */
const listDirectives = (text: string) =>
  parseRedisConf(text).map(({ name, args }) => [name, ...args].join(" "));

describe("the rendered configuration of the checkout's cluster", () => {
  const bundle = renderNodeConfigFiles(parseTestTopology(readRepoFile("vedette.yaml")));

  it("matches exactly the .conf files in config/", async () => {
    for (const file of bundle) await expectGeneratedFile(`${CONFIG_DIR}/${file.path}`, file.content);
    const conf = readdirSync(CONFIG_DIR).filter((name) => name.endsWith(".conf"));
    expect(conf.toSorted()).toEqual(bundle.map((file) => file.path).toSorted());
  });

  it("matches the monitoring files in config/", async () => {
    const files = await renderMonitoringFiles(parseTestTopology(readRepoFile("vedette.yaml")));
    for (const file of files) await expectGeneratedFile(`${CONFIG_DIR}/${file.path}`, file.content);
    expect(files.map(({ path }) => path)).toContain("prometheus.yml");
    expect(files.map(({ path }) => path)).toContain("rules.yml");
    expect(files.map(({ content }) => content).join("")).not.toContain("/srv");
  });

  it("uses the default file names and no host-specific path", () => {
    expect(bundle.map((file) => file.path).join(" ")).toBe(
      "redis-master.conf redis-slave-1.conf redis-slave-2.conf redis-slave-3.conf " +
        "sentinel-1.conf sentinel-2.conf sentinel-3.conf",
    );
    expect(bundle.map((file) => file.content).join("")).not.toContain("/srv");
  });

  it("starts each file with a header that identifies it and points to vedette.yaml", () => {
    for (const { content } of bundle) {
      expect(content).toMatch(/^# redis-[a-z0-9-]+: (?:redis|sentinel)\.conf for /);
      expect(content).toContain("edit vedette.yaml and render again");
    }
  });

  it("renders the same files for an empty and a missing vedette.yaml", () => {
    expect(renderNodeConfigFiles(parseTestTopology(""))).toEqual(
      renderNodeConfigFiles(loadTopology(null, "/srv/app").topology),
    );
  });
});

describe("redis.conf", () => {
  it("configures every node except the first as a replica of the first", () => {
    const { nodes } = parseTestTopology("redis: { replicas: 2, port: 7000 }").redis;
    const topology = parseTestTopology("redis: { replicas: 2, port: 7000 }");
    const masters = nodes.map((node) =>
      listDirectives(renderRedisConf(topology, node)).filter((line) => line.startsWith("replicaof")),
    );
    expect(masters).toEqual([[], ["replicaof 127.0.0.1 7000"], ["replicaof 127.0.0.1 7000"]]);
  });

  it("sets replica-announce directives only when `announce` is configured", () => {
    const text = "security: { passwordFile: p }\nbind: 0.0.0.0\nannounce: 10.0.0.5\n";
    const lines = listDirectives(
      renderRedisConf(parseTestTopology(text), parseTestTopology(text).redis.nodes[1]!),
    );
    expect(lines).toContain("replica-announce-ip 10.0.0.5");
    expect(lines).toContain("replica-announce-port 6380");
    expect(lines).toContain("replicaof 10.0.0.5 6379");
    expect(renderRedisConf(parseTestTopology(""), parseTestTopology("").redis.nodes[1]!)).not.toContain(
      "announce",
    );
  });

  it("writes and quotes every directive, including unknown ones", () => {
    const text = `redis: { config: { proc-title-template: "{title} # x", new-thing: 'a "b"', save: "" } }`;
    const topology = parseTestTopology(text);
    const file = renderRedisConf(topology, topology.redis.nodes[0]);
    expect(file).toContain('\nproc-title-template "{title} # x"\n');
    expect(file).toContain('\nnew-thing "a \\"b\\""\n');
    expect(file).toContain('\nsave ""\n');
    const written = listDirectives(file).toSorted();
    expect(written).toEqual(
      listRedisConfLines(topology, topology.redis.nodes[0])
        .map((l) => [l.name, ...l.args].join(" "))
        .toSorted(),
    );
  });

  it("renders relative or absolute paths as requested", () => {
    const topology = parseTestTopology("redis: { nodes: { redis-slave-1: { dataDir: /mnt/x } } }");
    const getDirDirective = (index: number, paths: "relative" | "absolute") => {
      const node = topology.redis.nodes[index];
      return (
        node && listRedisConfLines(topology, node, { paths }).find((line) => line.name === "dir")?.args[0]
      );
    };
    expect(getDirDirective(0, "relative")).toBe(".vedette/mymaster/redis/redis-master/data");
    expect(getDirDirective(0, "absolute")).toBe("/srv/app/.vedette/mymaster/redis/redis-master/data");
    expect(getDirDirective(1, "relative")).toBe("/mnt/x");
  });

  it("contains no password directive and no password file path", () => {
    const text = renderNodeConfigFiles(parseTestTopology("security: { passwordFile: hunter2 }"))
      .map((file) => file.content)
      .join("");
    expect(text).not.toMatch(/hunter2|requirepass|masterauth|auth-pass/);
  });
});

describe("sentinel.conf", () => {
  it("monitors the initial master with the configured timings", () => {
    const topology = parseTestTopology(
      "name: shop\nredis: { port: 7000 }\nsentinel: { count: 5, downAfter: 1500ms, failoverTimeout: 3s, parallelSyncs: 3 }",
    );
    const lines = listDirectives(renderSentinelConf(topology, topology.sentinel.nodes[1]!));
    expect(lines).toEqual([
      "bind 127.0.0.1",
      "port 26380",
      "protected-mode yes",
      "daemonize no",
      "dir .vedette/shop/sentinel/redis-sentinel-2",
      "loglevel notice",
      "maxmemory-clients 256mb",
      "client-output-buffer-limit normal 8mb 0 0",
      "sentinel deny-scripts-reconfig yes",
      "sentinel monitor shop 127.0.0.1 7000 3",
      "sentinel down-after-milliseconds shop 1500",
      "sentinel failover-timeout shop 3000",
      "sentinel parallel-syncs shop 3",
    ]);
  });

  it("writes global directives before `sentinel monitor` and per-master directives after it", () => {
    const text =
      "security: { passwordFile: p }\nbind: 0.0.0.0\nannounce: db.example\nsentinel: { config: { notification-script: /bin/x, maxclients: 50 } }";
    const topology = parseTestTopology(text);
    const lines = listSentinelConfLines(topology, topology.sentinel.nodes[0]).map((l) =>
      [l.name, ...l.args].join(" "),
    );
    const monitor = lines.indexOf("sentinel monitor mymaster db.example 6379 2");
    const before = [
      "sentinel resolve-hostnames yes",
      "sentinel announce-ip db.example",
      "sentinel announce-port 26379",
      "maxclients 50",
    ];
    for (const line of before) expect(lines.indexOf(line)).toBeGreaterThanOrEqual(0);
    for (const line of before) expect(lines.indexOf(line)).toBeLessThan(monitor);
    expect(lines.indexOf("sentinel notification-script mymaster /bin/x")).toBeGreaterThan(monitor);
  });
});
