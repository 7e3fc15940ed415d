import { describe, expect, it } from "vitest";
import { createLargeKey } from "../../../../test/support/fixtures/memory-fixtures.ts";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import { diagnoseCluster } from "../doctor/diagnose.ts";
import {
  redactClientList,
  redactAclLog,
  redactSlowlog,
  parseAclUserNames,
  redactDiagnostics,
} from "./redact-user-data.ts";

describe("slow log redaction", () => {
  const createSlowlogEntry = (...command: string[]) => [
    7,
    1_700_000_000,
    12_345,
    command,
    "10.0.0.9:5000",
    "web",
  ];

  it("reduces commands to their names and argument sizes", () => {
    const [set, config] = redactSlowlog([
      createSlowlogEntry("SET", "user:42:email", `${"x".repeat(128)}... (872 more bytes)`),
      createSlowlogEntry("CONFIG", "SET", "requirepass", "hunter2"),
    ]);
    expect(set).toEqual({
      id: 7,
      time: 1_700_000_000_000,
      durationMicros: 12_345,
      command: "SET",
      arguments: 3,
      argumentBytes: [3, 13, 1000],
      client: "10.0.0.9:5000",
      clientName: "web",
    });
    expect(config).toMatchObject({ command: "CONFIG SET", arguments: 4 });
    expect(JSON.stringify([set, config])).not.toMatch(/email|xxx|hunter2/);
  });

  it("counts the arguments that Redis omitted and hides text that is not a command name", () => {
    expect(redactSlowlog([createSlowlogEntry("MGET", "a", "... (30 more arguments)")])).toMatchObject([
      { command: "MGET", arguments: 32, argumentBytes: [4, 1] },
    ]);
    expect(redactSlowlog([createSlowlogEntry("my secret words", "x"), createSlowlogEntry()])).toMatchObject([
      { command: "(15 bytes)" },
      { command: "(0 bytes)", arguments: 0 },
    ]);
  });
});

it("keeps only the fixed parts of client names", () => {
  const name = "web:4f9a77c1";
  expect(redactClientList(`id=3 name=${name}`)).toEqual([{ id: "3", name: "web:*" }]);
  expect(redactSlowlog([[7, 1, 1, ["GET"], "10.0.0.9:5000", name]])).toMatchObject([{ clientName: "web:*" }]);
  expect(redactAclLog([["client-info", `id=3 name=${name}`]], [])).toMatchObject([
    { client: { name: "web:*" } },
  ]);
});

it("keeps only the allowed CLIENT LIST fields", () => {
  const line =
    "id=3 addr=127.0.0.1:1 laddr=127.0.0.1:2 fd=8 name=web age=9 idle=0 flags=N db=0 cmd=get user=app argv-mem=10 secret=x";
  expect(redactClientList(`${line}\n`)).toEqual([
    {
      id: "3",
      addr: "127.0.0.1:1",
      laddr: "127.0.0.1:2",
      name: "web",
      age: "9",
      idle: "0",
      flags: "N",
      db: "0",
      cmd: "get",
      user: "app",
      "argv-mem": "10",
    },
  ]);
  expect(redactClientList(null)).toEqual([]);
});

describe("ACL log redaction", () => {
  const users = parseAclUserNames(["user default off", "user app on #abc ~*", "nonsense"]);
  const createAclLogEntry = (reason: string, object: string, username: string) => [
    "count",
    1,
    "reason",
    reason,
    "context",
    "toplevel",
    "object",
    object,
    "username",
    username,
    "age-seconds",
    "1.5",
    "client-info",
    `id=3 addr=10.0.0.9:1 user=${username} cmd=auth`,
  ];

  it("keeps commands and known users, and hides keys, channels and unknown user names", () => {
    expect(users).toEqual(["default", "app"]);
    const redacted = redactAclLog(
      [
        createAclLogEntry("command", "config|set", "app"),
        createAclLogEntry("key", "user:42", "app"),
        createAclLogEntry("channel", "news", "app"),
        createAclLogEntry("auth", "AUTH", "hunter2"),
      ],
      users,
    );
    expect(redacted.map(({ object, username }) => [object, username])).toEqual([
      ["config|set", "app"],
      ["(7 bytes)", "app"],
      ["(4 bytes)", "app"],
      ["AUTH", "(unknown user)"],
    ]);
    expect(redacted[0]).toMatchObject({
      count: "1",
      "age-seconds": "1.5",
      client: { addr: "10.0.0.9:1", user: "app" },
    });
    expect(JSON.stringify(redacted)).not.toMatch(/hunter2|user:42|news/);
  });
});

it("produces the same doctor findings after key names and unknown user names are removed", () => {
  const cluster = buildDefaultCluster();
  const { topology, snapshot } = cluster;
  const denial = { count: 1, time: FIXTURE_NOW, client: "10.0.0.9:1" };
  const diagnostics = createClusterDiagnostics(
    cluster,
    {
      "redis-master": {
        slowLog: [
          { time: FIXTURE_NOW, ms: 400, command: "KEYS" },
          { time: FIXTURE_NOW, ms: 500, command: "HUNTER2 SECRET" },
        ],
        aclDenials: [
          { ...denial, reason: "key", object: "user:42:cart", user: "app" },
          { ...denial, reason: "auth", object: "AUTH", user: "hunter2" },
          { ...denial, reason: "command", object: "config|set", user: "app" },
        ],
      },
    },
    { largeKeys: [createLargeKey({ name: "user:42:cart", pattern: "user:*:cart", bytes: 2e7 })] },
  );
  const redacted = redactDiagnostics(diagnostics, topology);
  const doctorFindings = diagnoseCluster(topology, snapshot, redacted);
  expect(doctorFindings.map(({ code }) => code)).toEqual(
    diagnoseCluster(topology, snapshot, diagnostics).map(({ code }) => code),
  );
  expect(doctorFindings.map(({ code }) => code)).toEqual(
    expect.arrayContaining(["BIG_KEYS", "SLOW_COMMANDS", "ACL_DENIALS"]),
  );
  expect(JSON.stringify([redacted, doctorFindings])).not.toMatch(/user:42|hunter2/i);
  expect(redacted.nodes[0]?.aclDenials.map(({ object, user }) => [object, user])).toEqual([
    ["(12 bytes)", "app"],
    ["AUTH", "an unmanaged or unknown user"],
    ["config|set", "app"],
  ]);
  expect(redacted.nodes[0]?.slowLog.map(({ command }) => command)).toEqual(["KEYS", "(14 bytes)"]);
});
