import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { renderConfigTemplate, renderHostsConfigTemplate } from "../src/config/config-template.ts";
import { loadTopology } from "../src/config/load-topology.ts";
import { RUNTIME_KINDS } from "../src/config/settings/cluster-settings.ts";
import { runInitCommand } from "../src/features/configuration/init-command.ts";
import { assertStateDirUsable, writeStateDirMarker } from "../src/state/state-marker.ts";
import { getStatePaths } from "../src/state/state-paths.ts";
import { parseMarkdownPage } from "./markdown.ts";
import { readRepoFile, repoFiles } from "./repo-files.ts";
import { createSilentIo } from "./support/cli.ts";
import { listTopologyProblems, parseTestTopology } from "./support/fixtures/topology-text.ts";
import { getDirectiveValue } from "../src/config/topology.ts";
import { buildAlertRules } from "../src/render/monitoring/alert-rules.ts";
import { ALERT_NAMES } from "../src/config/settings/alert-defaults.ts";

const PLAIN = renderConfigTemplate({ schemaPath: null, naming: "numbered", security: "default" });
const SECURED = renderConfigTemplate({ schemaPath: null, naming: "numbered", security: "on" });
const HOSTS = renderHostsConfigTemplate(null);

/** Matches the files of Prometheus, Kubernetes, cloud-init and Ansible. Every other YAML block is Vedette's. */
const FOREIGN_YAML = /^(?:scrape_configs:|basic_auth:|apiVersion:|#cloud-config|- hosts:)/m;

const snippets = repoFiles
  .filter((path) => /^(?:docs\/.*|README)\.md$/.test(path))
  .flatMap((path) =>
    parseMarkdownPage(readRepoFile(path))
      .code.filter(({ language, text }) => language === "yaml" && !FOREIGN_YAML.test(text))
      .map(({ text }) => ({ path, text, keys: Object.keys(parse(text)).join(", ") })),
  );
const needsHosts = ({ path, text }: (typeof snippets)[number]) =>
  path === "docs/guides/hosts.md" && !/^hosts:/m.test(text);
const setsSecurity = ({ text }: (typeof snippets)[number]) => /^security:/m.test(text);

describe("the documentation's snippets", () => {
  const general = snippets.filter((snippet) => !needsHosts(snippet));

  it("finds the snippets", () => expect(general.length).toBeGreaterThan(30));

  it.each(general)("accepts $keys of $path at the end of the file", ({ text }) => {
    expect(listTopologyProblems(PLAIN + text)).toEqual([]);
  });

  it.each(general.filter((snippet) => !setsSecurity(snippet)))(
    "accepts $keys of $path at the end of the secured file",
    ({ text }) => expect(listTopologyProblems(SECURED + text)).toEqual([]),
  );

  it.each(general.filter(setsSecurity))(
    "says how to add $keys of $path to the secured file, and accepts the result",
    ({ text }) => {
      expect(listTopologyProblems(SECURED + text)).toEqual([
        expect.stringMatching(/"security", first set on line \d+; .*merge the two/),
      ]);
      const [file, { security, ...others }] = [parse(SECURED), parse(text)];
      Object.assign(file.security, security === "on" ? {} : security);
      expect(listTopologyProblems(stringify({ ...file, ...others }))).toEqual([]);
    },
  );

  it.each(snippets.filter(needsHosts))(
    "accepts $keys of $path at the end of the file for hosts",
    ({ text }) => {
      expect(listTopologyProblems(HOSTS + text)).toEqual([]);
    },
  );
});

it.each([
  ["default", PLAIN],
  ["secured", SECURED],
  ["hosts", HOSTS],
  ["checkout's", readRepoFile("vedette.yaml")],
])("keeps the %s file short, and valid with one or all of its examples uncommented", (_, text) => {
  const example = /^( *)# ([a-z]\w*: .*)$/gm;
  const examples = [...text.matchAll(example)];
  expect(text.split("\n").length).toBeLessThanOrEqual(45);
  expect(examples.length).toBeGreaterThan(3);
  for (const [line, indent, setting] of examples)
    expect(listTopologyProblems(text.replace(line, `${indent}${setting}`)), line).toEqual([]);
  expect(listTopologyProblems(text.replaceAll(example, "$1$2"))).toEqual([]);
});

it("changes only the node names, and in the secured file what `security: on` changes", () => {
  expect(parse(PLAIN)).toEqual({ naming: "numbered" });
  expect(parseTestTopology(SECURED).topology.security).toEqual(
    parseTestTopology("security: on").topology.security,
  );
});

it("declares the checkout's own cluster as a 256 MB LRU cache without a password, with the names of the make targets", () => {
  const { topology } = parseTestTopology(readRepoFile("vedette.yaml"));
  const [master] = topology.redis.nodes;
  expect(master.id).toBe("redis-master");
  expect(getDirectiveValue(master, "maxmemory")).toBe("256mb");
  expect(getDirectiveValue(master, "maxmemory-policy")).toBe("allkeys-lru");
  expect(topology).toMatchObject({ durability: "async", security: { auth: "off" } });
  const alerts = buildAlertRules(topology, topology.monitoring!).map(({ alert }) => alert);
  expect(alerts.toSorted()).toEqual(ALERT_NAMES.toSorted());
});

it.each([
  ["a new cluster", false, "redis-1"],
  ["a cluster that was started without a file", true, "redis-master"],
])("selects the node names for %s", async (_, wasStarted, firstNode) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-init-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const defaults = loadTopology(null, dir).topology;
  if (wasStarted) writeStateDirMarker(defaults, getStatePaths(defaults));
  const out = join(dir, "vedette.yaml");
  await runInitCommand({ io: createSilentIo(), args: [], options: { out }, passthroughArgs: [] });
  const { topology } = loadTopology(null, dir);
  expect(topology.redis.nodes[0]?.id, readFileSync(out, "utf8")).toBe(firstNode);
  expect(existsSync(topology.stateDir)).toBe(wasStarted);
  expect(() => assertStateDirUsable(topology, getStatePaths(topology))).not.toThrow();
});

it.each(RUNTIME_KINDS)("writes a valid file that selects --runtime %s", async (runtime) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-init-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const options = { out: join(dir, "vedette.yaml"), runtime, security: "on" };
  await runInitCommand({ io: createSilentIo(), args: [], options, passthroughArgs: [] });
  expect(loadTopology(null, dir).topology.runtime).toBe(runtime);
});
