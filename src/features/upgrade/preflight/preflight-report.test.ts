import { describe, expect, it } from "vitest";
import { ACL_USERS } from "../../../config/acl-users.ts";
import {
  buildPreflightReport,
  listPreflightWarnings,
  type Migration,
  type PreflightServerProfile,
  parseEnabledAclUsers,
} from "./preflight-report.ts";
import { formatPreflight } from "./render-preflight.ts";

const SETTINGS = {
  maxmemory: "1000",
  "maxmemory-policy": "volatile-lru",
  appendonly: "yes",
  appendfsync: "everysec",
  save: "3600 1",
  "min-replicas-to-write": "1",
  "notify-keyspace-events": "xE",
  timeout: "0",
  databases: "64",
  "proto-max-bulk-len": "2000",
  "client-query-buffer-limit": "2000",
};

function createServer(overrides: Partial<PreflightServerProfile> = {}): PreflightServerProfile {
  return { product: "Redis", version: "7.0.15", settings: new Map(), modules: [], users: [], ...overrides };
}

const withSettings = (changes: object = {}) =>
  createServer({ settings: new Map(Object.entries({ ...SETTINGS, ...changes })) });
const withUsers = (...lines: string[]) =>
  createServer({ users: parseEnabledAclUsers(lines.map((line) => `user ${line}`)) });

function buildReport(
  source: PreflightServerProfile,
  target: PreflightServerProfile,
  overrides: Partial<Migration> = {},
) {
  return buildPreflightReport({
    kind: "adopt",
    source,
    clients: [],
    targets: [target],
    accepted: [],
    ...overrides,
  });
}

const listBlockers = (...args: Parameters<typeof buildReport>) =>
  buildReport(...args).blockers.map(({ accept }) => accept);

describe("from Redis 8 to Valkey 9", () => {
  const listCommands = (...pairs: [name: string, sentAs: string][]) =>
    new Map(pairs.map(([name, sentAs]) => [name, { sentAs, isReplicated: true }]));
  const redis = createServer({
    version: "8.8.0",
    modules: ["vectorset"],
    commands: listCommands(["set", "set"], ["arset", "arset"]),
  });
  const valkey = createServer({
    product: "Valkey",
    version: "9.1.0",
    commands: listCommands(["set", "set"]),
  });
  const move = { isRelaxed: true, usedCommands: new Set(["set"]), trial: { isLoaded: true } } as const;

  it.each([
    ["a successful trial load", {}, []],
    ["a strict version check", { isRelaxed: false, trial: null }, [null]],
    ["a failed trial load", { trial: { isLoaded: false, reason: "a stream", fix: "delete it" } }, [null]],
    ["a missing command in use", { usedCommands: new Set(["arset"]) }, ["commands"]],
    ["unknown command statistics", { usedCommands: null }, ["commands"]],
  ])("lists the blockers for %s", (_, changes, expected) => {
    expect(listBlockers(redis, valkey, { move: { ...move, ...changes } })).toEqual(expected);
  });

  it("refuses a renamed command even if it is unused", () => {
    const renamed = { ...valkey, commands: listCommands(["set", "hidden"]) };
    expect(listBlockers(redis, renamed, { move: { ...move, usedCommands: new Set() } })).toEqual([
      "commands",
    ]);
  });
});

describe("settings", () => {
  it("suggests the nested key, because vedette.yaml rejects a dotted one", () => {
    const [blocker] = buildReport(withSettings(), withSettings({ maxmemory: "999" })).blockers;
    expect(blocker?.fix).toContain('set maxmemory: "1000" under redis.config');
  });

  it.each([
    [{ "maxmemory-policy": "allkeys-lru" }, ["maxmemory-policy"]],
    [{ "maxmemory-policy": "allkeys-lru", maxmemory: "0" }, []],
    [{ "maxmemory-policy": "volatile-ttl" }, []],
    [{ databases: "16" }, ["databases"]],
    [{ databases: "100", "proto-max-bulk-len": "10000" }, []],
    [{ "proto-max-bulk-len": "999" }, ["proto-max-bulk-len"]],
    [{ "client-query-buffer-limit": "999" }, ["client-query-buffer-limit"]],
    [{ maxmemory: "999" }, ["maxmemory"]],
    [{ maxmemory: "999", "maxmemory-policy": "noeviction" }, []],
    [{ appendonly: "no", save: "" }, ["appendonly", "save"]],
    [{ save: "" }, []],
    [{ appendfsync: "no" }, ["appendfsync"]],
    [{ appendfsync: "always" }, []],
    [{ "min-replicas-to-write": "0" }, ["min-replicas-to-write"]],
    [{ "notify-keyspace-events": "" }, ["notify-keyspace-events"]],
    [{ "notify-keyspace-events": "AK" }, ["notify-keyspace-events"]],
    [{ "notify-keyspace-events": "AKE" }, []],
    [{ timeout: "30" }, []],
  ])("reports a change to %j and requires --accept for %j", (changes, names) => {
    const [source, target] = [withSettings(), withSettings(changes)];
    expect(buildReport(source, target).settings).toHaveLength(Object.keys(changes).length);
    expect(listBlockers(source, target)).toEqual(names);
    expect(listBlockers(source, target, { accepted: names })).toEqual([]);
  });

  it("finds a risk that only one node has", () => {
    const targets = [withSettings(), withSettings({ appendonly: "no" })] as const;
    expect(listBlockers(withSettings(), targets[0], { targets })).toEqual(["appendonly"]);
  });

  it("reports settings that could not be read as unknown", () => {
    expect(buildReport(withSettings(), createServer({ settings: null })).settings).toBeNull();
  });
});

describe("users", () => {
  it.each([
    ["shop on #a", "shop on #a #b", []],
    ["shop on #a #b", "shop on #a", ["user:shop"]],
    ["shop on #a", "shop off #a", ["user:shop"]],
    ["shop on #a", "app on #a", ["user:shop"]],
    ["shop on nopass", "shop on #a", ["user:shop"]],
    ["shop off #a", "app on #a", []],
  ])("compares the user '%s' with '%s' and blocks on %j", (source, target, names) => {
    expect(listBlockers(withUsers(source), withUsers(target))).toEqual(names);
  });

  it("blocks for the default user if it has clients, and otherwise warns", () => {
    const [source, target] = [withUsers("default on #a"), withUsers("default off")];
    const client = { user: "default", host: "10.0.0.7", name: "cart" };
    expect(buildReport(source, target, { clients: [client, client] }).blockers).toMatchObject([
      { accept: "user:default", reason: expect.stringContaining("2 from 10.0.0.7 (cart)") },
    ]);
    expect(listBlockers(source, target)).toEqual([]);
    expect(listPreflightWarnings(buildReport(source, target))).toEqual([
      expect.stringContaining("user default"),
    ]);
  });

  it("ignores the internal users of a Vedette cluster, but not its application's user", () => {
    const withPassword = (hash: string) => withUsers(...ACL_USERS.map((name) => `${name} on ${hash}`));
    expect(listBlockers(withPassword("#a"), withPassword("#b"))).toEqual(["user:application"]);
  });
});

describe("releases", () => {
  const [redis8, valkey9] = [
    createServer({ version: "8.8.0" }),
    createServer({ product: "Valkey", version: "9.1.0" }),
  ];

  it("refuses an RDB version that the target cannot load, without an override", () => {
    expect(listBlockers(redis8, valkey9, { accepted: ["rdb-version"] })).toEqual([null]);
    expect(listBlockers(redis8, redis8, { targets: [redis8, createServer()] })).toEqual([null]);
  });

  it("requires --accept for an unknown RDB version and for a missing module", () => {
    expect(listBlockers(createServer({ version: "99.0.0" }), redis8)).toEqual(["rdb-version"]);
    expect(listBlockers(createServer({ modules: ["lua", "ReJSON"] }), redis8)).toEqual(["module:ReJSON"]);
  });

  it("allows a downgrade within one RDB version, but not an adoption into an older release", () => {
    const [newer, older] = [createServer({ version: "8.2.0" }), createServer({ version: "8.0.0" })];
    expect(listBlockers(newer, older, { kind: "upgrade" })).toEqual([]);
    expect(listBlockers(newer, older)).toEqual([null]);
  });

  it.each([
    ["adopt", "7.0.2", "yes"],
    ["adopt", "8.8.6", "uncertain"],
    ["upgrade", "7.0.16", "yes"],
    ["upgrade", "8.8.6", "no"],
  ] as const)("rates the rollback of %s from 7.0.15 to %s as possible: %s", (kind, version, possible) => {
    const report = buildReport(createServer(), createServer({ version }), { kind });
    expect(report.rollback.possible).toBe(possible);
    expect(listPreflightWarnings(report)).toHaveLength(possible === "yes" ? 0 : 1);
  });

  it.each([
    ["7.0.15", "8.8.4", /Redis 8.8.4 can reject or crash on .* that Redis 7.0.15 wrote/],
    ["8.8.6", "8.10.3", /Redis 8.10.3 can reject or crash on .* that Redis 8.8.6 wrote/],
    ["8.8.0", "8.8.6", /^a rollback may be impossible .*Redis 8.8.0 can reject .* that Redis 8.8.6 wrote/],
    ["8.10.0", "8.12.2", /^a rollback is impossible [^\n]*$/],
    ["8.8.0", "8.8.4", /^$/],
    ["8.8.5", "8.8.6", /^$/],
  ])("names the incompatible listpacks, if any, in a move from %s to %s", (from, to, warnings) => {
    const report = buildReport(createServer({ version: from }), createServer({ version: to }), {
      kind: "upgrade",
    });
    expect(listPreflightWarnings(report).join("\n")).toMatch(warnings);
  });

  it("names the incompatible listpacks in a move from Redis 8.8.0 to Valkey", () => {
    expect(formatPreflight(buildReport(redis8, valkey9))).toMatch(/RISK: Valkey 9.1.0 can reject/);
  });
});

it("blocks an older version of a module", () => {
  const withModule = (version: number) =>
    createServer({ modules: ["json"], moduleVersions: new Map([["json", version]]) });
  expect(listBlockers(withModule(2), withModule(1))).toEqual(["module:json"]);
  expect(listBlockers(withModule(2), withModule(3))).toEqual([]);
});

describe("commands", () => {
  const withCommands = (names: Record<string, string | null>) =>
    createServer({
      commands: new Map(
        Object.entries(names).map(([name, sentAs]) => [name, { sentAs, isReplicated: name !== "keys" }]),
      ),
    });

  it.each([
    [{ set: "set" }, {}, ["commands"]],
    [{ set: "set" }, { set: "put" }, ["commands"]],
    [{ set: null }, { set: "set" }, ["commands"]],
    [{ set: null }, { set: null }, ["commands"]],
    [{ set: "put" }, { set: "put" }, []],
    [{ keys: null }, { set: "set" }, []],
  ])("a source with %j and a target with %j have the blockers %j", (source, target, expected) => {
    expect(listBlockers(withCommands(source), withCommands(target))).toEqual(expected);
  });

  it("blocks if either side's commands are unknown", () => {
    expect(listBlockers(createServer({ commands: null }), withCommands({}))).toEqual(["commands"]);
    expect(listBlockers(withCommands({}), createServer({ commands: null }))).toEqual(["commands"]);
  });
});
