// Compares the documented interfaces with those of the last release. See test/interfaces/README.md.
import { describe, expect, it } from "vitest";
import { findChanges, findUnannouncedChanges, listAnnouncedFacts } from "./interfaces/compare-facts.ts";
import { EXTRACTORS, listFacts, type InterfaceKind } from "./interfaces/list-facts.ts";
import { correctReleasedFacts } from "./interfaces/released-corrections.ts";
import { readRepoFile, repoFiles } from "./repo-files.ts";

const existingFiles = new Set(repoFiles);
const read = (path: string) => (existingFiles.has(path) ? readRepoFile(path) : undefined);
const current = listFacts(read);

it("has an upgrade step in CHANGELOG.md for each incompatible change since the last release", () => {
  const [version = "", ...released] = readRepoFile("test/interfaces/released.txt").trimEnd().split("\n");
  const listPrefixes = (facts: string[]) => new Set(facts.map((fact) => fact.split(" ")[0]));
  expect(listPrefixes(released), "test/interfaces/released.txt is incomplete").toEqual(listPrefixes(current));

  const announced = listAnnouncedFacts(readRepoFile("CHANGELOG.md"), version);
  expect(
    findUnannouncedChanges(correctReleasedFacts(released), current, announced),
    `these facts changed since ${version}; undo the change, or add a step with <!-- interface: FACT --> to "Upgrading" in CHANGELOG.md`,
  ).toEqual([]);
});

/** An edit of a real file, and a fact that it must change. */
type Edit = [path: string, from: string | RegExp, to: string, fact: string];

const CLI_PAGE = "docs/reference/cli.md";
const JSON_PAGE = "docs/reference/json-output.md";
const CONFIG_SCHEMA = "schema/vedette.schema.json";

const EDITS: Record<InterfaceKind, Edit[]> = {
  commands: [
    [CLI_PAGE, "Usage: `vedette down`", "", "command down: 0 arguments"],
    [CLI_PAGE, "vedette restart [node]", "vedette restart <node>", "command restart: 0 arguments"],
  ],
  options: [
    [CLI_PAGE, /^\| `--no-supervisor`.*\n/m, "", "command up --no-supervisor: without a value"],
    [CLI_PAGE, "`-f, --file", "`--file", "command * -f: with a value"],
  ],
  "configuration keys": [
    [CONFIG_SCHEMA, '"stateDir":', '"stateDirectory":', "config stateDir: accepts string"],
    [CONFIG_SCHEMA, '"numbered"', '"counted"', 'config naming: accepts "numbered"'],
    [CONFIG_SCHEMA, '"maximum": 65535', '"maximum": 9999', "config agentPort: accepts integer 1 to 65535"],
  ],
  "configuration defaults": [
    ["docs/reference/configuration.md", "`mymaster`", "`main`", "config name: default mymaster"],
    ["docs/reference/configuration.md", "- `appendonly yes`", "", "directive appendonly: default yes"],
  ],
  "chart values": [
    ["chart/values.schema.json", '"nameOverride":', '"name":', "chart nameOverride: accepts string"],
  ],
  "chart defaults": [["chart/values.yaml", "\nsize: dev", "\nsize: small", 'chart size: default "dev"']],
  "JSON fields": [
    [JSON_PAGE, /^ +- `needed`.*\n/m, "", "json status quorum.needed: number"],
    [JSON_PAGE, "`needed` (number", "$& or null", "json status quorum.needed: number"],
    [JSON_PAGE, /^ +- `detail`.*\n/m, "", "json health checks.detail: string"],
    [JSON_PAGE, "[Finding](#finding)", "objects", "json status findings.code: string"],
    [JSON_PAGE, "`agent-down`, ", "", "json status hosts.state: can be agent-down"],
    [JSON_PAGE, "`isMaster`", "nothing else", "json stop isMaster: boolean"],
    [JSON_PAGE, "`LEASE_HELD`", "`BUSY`", "json (errors) LEASE_HELD"],
  ],
  "HTTP endpoints": [
    ["docs/reference/http-api.md", "GET `/liveness`", "GET `/alive`", "http GET /liveness"],
    ["docs/reference/http-api.md", "`lag` (", "`max` (", "http GET /replica/{node}: parameter lag"],
  ],
  "HTTP fields": [
    [
      "src/console/api-routes.ts",
      "toTopJson(topology.name, latest.value)",
      "{ schema: 1 }",
      "http GET /api/memory memory.groups[].bytes: number",
    ],
  ],
  "finding codes": [["docs/reference/findings.md", "### ALL_DOWN", "### DOWN", "finding ALL_DOWN"]],
  metrics: [
    ["docs/reference/metrics.md", /^\| `vedette_paused`.*\n/m, "", "metric vedette_paused: gauge"],
    ["docs/reference/metrics.md", "`version`, ", "", "metric vedette_build_info: label version"],
    ["docs/reference/metrics.md", /^\| `redis:is_master`.*\n/m, "", "metric redis:is_master: recorded"],
  ],
  alerts: [["docs/reference/alerts.md", "## RedisNoMaster", "## NoMaster", "alert RedisNoMaster"]],
  "library exports": [
    ["src/index.ts", /^export \{ openCluster.*/m, "", "export openCluster: value"],
    ["src/client/cluster-api.ts", "killNode(", "crashNode(", "export RunningCluster.killNode"],
  ],
};

describe.each(Object.entries(EDITS))("the comparison of %s", (kind, edits) => {
  it.each(edits)("notices an edit of %s from %s to '%s'", (path, from, to, fact) => {
    const readEdited = (file: string) => (file === path ? read(file)?.replace(from, to) : read(file));
    expect(current).toContain(fact);
    expect(findChanges([fact], listFacts(readEdited, [kind]))).toContain(fact);
  });
});

it.each(Object.keys(EXTRACTORS))("fails if it finds no %s", (kind) => {
  expect(() => listFacts(() => "", [kind])).toThrow(`found no ${kind}`);
});

describe("findChanges", () => {
  const released = [
    "config a: accepts object",
    "config a.b: accepts integer 1 to 9",
    "config a.b: required",
    "json up c",
  ];

  it("accepts additions, a wider range, a key that became optional and a field that got a type", () => {
    const wider = [
      "config a: accepts object",
      "config a.b: accepts integer 0 to Infinity",
      "json up c: string",
    ];
    const added = ["alert New", "config new: accepts object", "config new.b: required"];
    expect(findChanges(released, [...wider, ...added])).toEqual([]);
  });

  it.each(["config a.new: required", "chart new: required"])("reports the addition of `%s`", (fact) => {
    expect(findChanges(released, [...released, fact])).toEqual([fact]);
  });
});

describe("an upgrade step", () => {
  const released = [
    "command top: 0 arguments",
    "command top --json: without a value",
    "command topology: 0 arguments",
  ];

  it("covers only the fact that it names", () => {
    expect(findUnannouncedChanges(released, [], released.slice(0, 1))).toEqual(released.slice(1));
  });

  it("covers the parts of a command only if the command is gone", () => {
    expect(findUnannouncedChanges(released, [], ["command top"])).toEqual(released.slice(2));
    expect(findUnannouncedChanges(released, released.slice(0, 1), ["command top"])).toEqual(
      released.slice(1),
    );
  });

  it("counts only with text, under Upgrading, and above the released version", () => {
    const changelog = [
      "## Unreleased",
      "### Changed",
      "- Text. <!-- interface: alert InAnotherSection -->",
      "### Upgrading",
      "- Text. <!-- interface: alert A -->\n  <!-- interface: alert B -->\n- <!-- interface: alert WithoutText -->",
      "## 0.3.0",
      "### Upgrading",
      "Text. <!-- interface: alert C -->",
      "## 0.2.0",
      "### Upgrading",
      "- Text. <!-- interface: alert Released -->",
    ].join("\n\n");
    expect(listAnnouncedFacts(changelog, "0.2.0")).toEqual(["alert A", "alert B", "alert C"]);
    expect(() => listAnnouncedFacts(changelog, "0.1.0")).toThrow("no entry for the release 0.1.0");
  });
});
