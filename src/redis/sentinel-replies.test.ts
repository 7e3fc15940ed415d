import { describe, expect, it } from "vitest";
import { RedisError } from "./redis-error.ts";
import {
  parseMasterAddress,
  parseSentinelMaster,
  parseSentinelPeers,
  parseSentinelPeriods,
  parseQuorumCheck,
  parseSentinelReplicas,
} from "./sentinel-replies.ts";

const flattenFields = (fields: Record<string, string>) => Object.entries(fields).flat();

describe("SENTINEL replies", () => {
  it("rejects host names that could inject text into a terminal or shell command", () => {
    for (const host of ["1.1.1.1\nmymaster is up", "$(reboot)", "a b", "-h", "", "\u001b[2J"]) {
      expect(parseMasterAddress([host, "6379"])).toBeNull();
      expect(parseSentinelReplicas([["ip", host, "port", "6380"]])).toEqual([]);
      expect(parseSentinelMaster(["name", "x", "ip", host])?.host).toBeNull();
    }
    expect(parseMasterAddress(["redis_master-1.example", "6379"])?.host).toBe("redis_master-1.example");
    expect(parseMasterAddress(["fe80::1%eth0", "6379"])?.host).toBe("fe80::1%eth0");
    expect(parseQuorumCheck(new Error("NOQUORUM a\nb"))).toEqual({ ok: false, message: "NOQUORUM a b" });
  });

  it("parses a master and ignores unknown fields", () => {
    const reply = flattenFields({
      name: "mymaster",
      ip: "127.0.0.1",
      port: "6379",
      runid: "",
      flags: "s_down,o_down,master,failover_in_progress",
      "config-epoch": "7",
      quorum: "2",
      "num-slaves": "3",
      "num-other-sentinels": "2",
      "down-after-milliseconds": "5000",
      "invented-later": "x",
    });
    expect(parseSentinelMaster(reply)).toEqual({
      name: "mymaster",
      host: "127.0.0.1",
      port: 6379,
      runId: null,
      flags: ["s_down", "o_down", "master", "failover_in_progress"],
      configEpoch: 7,
      quorum: 2,
      replicas: 3,
      otherSentinels: 2,
      downAfterMs: 5000,
      failoverTimeoutMs: null,
      parallelSyncs: null,
      lastPingReplyMs: null,
    });
  });

  it("parses the timer periods and returns null if they are incomplete or unsupported", () => {
    const reply = flattenFields({
      "INFO-PERIOD": "10000",
      "PING-PERIOD": "250",
      "ASK-PERIOD": "1000",
      "PUBLISH-PERIOD": "2000",
      "DEFAULT-DOWN-AFTER": "30000",
      "TILT-PERIOD": "30000",
    });
    expect(parseSentinelPeriods(reply)).toEqual({
      ping: 250,
      info: 10_000,
      ask: 1000,
      publish: 2000,
      tilt: 30_000,
    });
    expect(parseSentinelPeriods(flattenFields({ "INFO-PERIOD": "10000" }))).toBeNull();
    expect(parseSentinelPeriods(new Error("ERR Unknown sentinel subcommand 'DEBUG'"))).toBeNull();
  });

  it("parses replicas, including one that has never replied", () => {
    const replicas = parseSentinelReplicas([
      flattenFields({
        ip: "127.0.0.1",
        port: "6380",
        flags: "slave",
        "master-link-status": "ok",
        "slave-priority": "100",
        "slave-repl-offset": "42",
        "master-host": "127.0.0.1",
        "master-port": "6379",
      }),
      flattenFields({
        ip: "127.0.0.1",
        port: "6381",
        flags: "s_down,slave,disconnected",
        "master-host": "?",
        "master-port": "0",
      }),
      flattenFields({ port: "6382" }),
    ]);
    expect(replicas).toMatchObject([
      { port: 6380, linkUp: true, priority: 100, offset: 42 },
      {
        port: 6381,
        linkUp: false,
        priority: null,
        flags: ["s_down", "slave", "disconnected"],
      },
    ]);
  });

  it("parses peer Sentinels and master addresses", () => {
    expect(
      parseSentinelPeers([flattenFields({ ip: "::1", port: "26380", runid: "ab", flags: "sentinel" })]),
    ).toEqual([{ host: "::1", port: 26380, runId: "ab", flags: ["sentinel"], lastPingReplyMs: null }]);
    expect(parseMasterAddress(["127.0.0.1", "6379"])).toEqual({ host: "127.0.0.1", port: 6379 });
    expect(parseMasterAddress(null)).toBeNull();
    expect(parseMasterAddress(["127.0.0.1", "nonsense"])).toBeNull();
  });

  it("distinguishes positive, negative and inconclusive CKQUORUM replies", () => {
    const noQuorum = "NOQUORUM 1 usable Sentinels. Not enough available Sentinels to reach the majority";
    expect(parseQuorumCheck("OK 3 usable Sentinels.")).toEqual({
      ok: true,
      message: "OK 3 usable Sentinels.",
    });
    expect(
      parseQuorumCheck(new RedisError("reply", "SENTINEL CKQUORUM h:1", noQuorum, new Error(noQuorum))),
    ).toEqual({
      ok: false,
      message: noQuorum,
    });
    expect(parseQuorumCheck(new Error("ERR No such master with that name")).ok).toBe(false);
    expect(parseQuorumCheck(new Error("NOPERM this user has no permissions")).ok).toBeNull();
  });

  it.each([[null], [new Error("ERR")], [[]], ["OK"], [[1, 2, 3]], [[["ip"]]]])(
    "does not throw on the malformed reply %j",
    (reply) => {
      expect(() => [
        parseSentinelMaster(reply),
        parseSentinelReplicas(reply),
        parseSentinelPeers(reply),
        parseMasterAddress(reply),
      ]).not.toThrow();
      expect(parseSentinelReplicas(reply)).toEqual([]);
    },
  );
});
