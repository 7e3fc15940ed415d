import { expect, it } from "vitest";
import {
  buildStandbyCluster,
  createUnreachableStatus,
  FIXTURE_NOW,
  PARKED_STATUS,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { RedisStatus } from "../snapshot.ts";
import type { StandbyProgress } from "../standby/standby-status.ts";

const evaluate = ({ topology, snapshot }: ReturnType<typeof buildStandbyCluster>) =>
  evaluateFindings(topology, snapshot);
const listCodes = (fixture: ReturnType<typeof buildStandbyCluster>) =>
  evaluate(fixture).map(({ code }) => code);

const { archive, positions } = buildStandbyCluster().snapshot.standby!.progress!;
const ENDED = { ...archive!, isFinal: true };

it.each<[string, Partial<StandbyProgress>, string[]]>([
  ["is caught up", {}, []],
  ["lacks three archive intervals", { completeUntil: archive!.until - 30_000 }, []],
  ["lacks more", { completeUntil: archive!.until - 30_001 }, ["STANDBY_BEHIND"]],
  ["has no node with a known position", { positions: {} }, ["STANDBY_BEHIND"]],
  [
    "has a source whose clock is a day behind",
    { archive: { ...archive!, until: FIXTURE_NOW - 86_400_000 }, completeUntil: FIXTURE_NOW - 86_400_000 },
    [],
  ],
  ["has a source that was shut down", { archive: ENDED }, ["SOURCE_NOT_ARCHIVING"]],
  ["has an old report", { at: FIXTURE_NOW - 60_000, archive: ENDED }, ["STANDBY_STOPPED"]],
  [
    "cannot reach the store",
    { archive: ENDED, problem: { kind: "store", message: "timeout" } },
    ["STANDBY_STOPPED"],
  ],
  [
    "has met damage in an ended archive",
    { archive: ENDED, problem: { kind: "damage", message: "bad checksum" } },
    ["STANDBY_STOPPED", "SOURCE_NOT_ARCHIVING"],
  ],
])("reports the findings of a standby that %s", (_, progress, codes) => {
  expect(listCodes(buildStandbyCluster(progress))).toEqual(codes);
});

it("names the cause of a stop, and the time up to which the standby is complete", () => {
  const [finding] = evaluate(
    buildStandbyCluster({ positions, problem: { kind: "key", message: "no key fits" } }),
  );
  expect(finding?.message).toMatch(/no key fits; it is complete up to 2026-01-02 03:04:01 UTC$/);
  expect(finding?.action).toContain("backup.identityFile");
});

it.each([
  [true, archive, "warning", "standby-behind.md"],
  [false, archive, "info", "standby-behind.md"],
  [true, ENDED, "warning", "vedette connect-info"],
])("reports other credentials, and never advises a deletion (%#)", (wereSame, end, severity, command) => {
  const credentials = { differing: ["the password of app", "the CA"], wereSame };
  const finding = evaluate(buildStandbyCluster({ archive: end, credentials })).at(-1);
  expect(finding).toMatchObject({
    severity,
    message: expect.stringMatching(/in the password of app and the CA$/),
    action: expect.stringContaining(command),
  });
  expect(finding?.action).not.toContain("vedette clean");
});

it.each([
  ["unconfirmed", "STANDBY_STOPPED"],
  ["converting", "STANDBY_STOPPED"],
  ["detaching", "PROMOTION_UNFINISHED"],
  ["starting", "PROMOTION_UNFINISHED"],
] as const)("reports the phase %s as %s", (phase, code) => {
  expect(listCodes(buildStandbyCluster().standby({ phase }))).toEqual([code]);
});

const FULL_DISK = { aofEnabled: true, lastSaveOk: true, lastAofWriteOk: false, lastAofRewriteOk: true };

it.each<[string, Partial<RedisStatus>, string[]]>([
  ["is parked", PARKED_STATUS, []],
  ["reconnects after an idle minute", { link: "down", lagSeconds: 1 }, []],
  ["stays disconnected", { link: "down", lagSeconds: 11 }, ["REPLICA_LINK_DOWN"]],
  ["is down", createUnreachableStatus("down"), ["NODE_DOWN"]],
  ["hangs", createUnreachableStatus("unreachable"), ["NODE_UNREACHABLE"]],
  ["crashes repeatedly", { ...createUnreachableStatus("down"), isInBackoff: true }, ["NODE_CRASH_LOOP"]],
  ["has a full disk", { persistence: FULL_DISK }, ["AOF_FAILING"]],
  ["has rejected commands", { rejectedCommands: 2 }, ["COMMANDS_REJECTED"]],
])("reports a node that %s, without suggesting a command that a standby refuses", (_, status, codes) => {
  const findings = evaluate(buildStandbyCluster({}, status));
  expect(findings.map(({ code }) => code)).toEqual(codes);
  for (const { action } of findings) expect(action).not.toMatch(/vedette (?:start|restart|reinit)/);
});

it("reports a stopped supervisor", () => {
  expect(listCodes(buildStandbyCluster().supervisor({ running: false, pid: null }))).toEqual([
    "SUPERVISOR_DOWN",
  ]);
});

it("names the setting that ends a resync loop between the standby's nodes", () => {
  const [finding] = evaluate(buildStandbyCluster({}, { link: "sync" }));
  expect([finding?.code, finding?.action]).toEqual([
    "REPLICA_SYNCING",
    expect.stringContaining("client-output-buffer-limit"),
  ]);
});

it.each([
  [null, ["STANDBY_TOO_SMALL"]],
  [{ kind: "memory", message: "too large" } as const, ["STANDBY_STOPPED"]],
])("reports once that the fed node would evict keys as master (%#)", (problem, codes) => {
  const full = { memoryBytes: 150, maxMemoryBytes: 100, evictionPolicy: "allkeys-lru" };
  expect(listCodes(buildStandbyCluster({ problem, fedNode: "redis-2" }, full))).toEqual(codes);
});
