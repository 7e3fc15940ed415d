import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { getFenceTiming } from "../src/config/settings/fence-timing.ts";
import { buildContainerStartEnv, buildNodeRunnerEnv } from "../src/render/node-start-env.ts";
import { parseTestTopology } from "./support/fixtures/topology-text.ts";

// Feeds the fence's shell functions with the lines that its probes would print, on a simulated clock.

/** The time of the fault (ms). Every scenario begins at 10,000 ms with a healthy cluster. */
const FAULT_AT = 20_000;

/** What a peer does after the fault. A Sentinel that is `waiting` replies, but gets no answer to its PING. */
type Behavior = "ok" | "silent" | "waiting" | "other-master";

interface Scenario {
  sentinels: Behavior[];
  replicas: Behavior[];
  /** The node's configured down-after. */
  downAfterMs?: number;
  /** The down-after that the Sentinels report, if it differs. */
  reportedMs?: number;
  quorum?: number;
  /** How long the fault lasts. */
  durationMs?: number;
  /** The reply of this node to ROLE after the fault, or null if it does not reply during the fault. */
  role?: string | null;
  /** Lines to insert, by their time after the fault. */
  lines?: Record<number, string>;
  /** Shell code that overrides the stubs. */
  setup?: string;
}

const STUBS = `
  ensure_probe() { :; }
  read_clock_ms() { :; }
  log_to_server() { :; }
  start_confirmation() { confirmation=running; echo "$now_ms ask"; }
  send_to_self() {
    case $1 in
      *GET*) echo "$now_ms fence" >&5; [ -n "$mute" ] || printf '%s\\n' min-replicas-to-write "$previous" OK OK ;;
      *KILL*) echo "$now_ms disconnect" >&5 ;;
      *) echo "$now_ms lift" >&5; [ -n "$mute" ] || printf '%s\\n' OK OK ;;
    esac
  }
  exec 5>&1
  previous=0 mute='' own_role='' owns_fence='' isolated_since='' fence_not_before=0 confirmation='' lift_not_before=0`;

/** Returns the fence's actions, each with its time after the fault (ms). */
function simulate(scenario: Scenario): { at: number; action: string }[] {
  const {
    sentinels,
    replicas,
    downAfterMs = 1000,
    reportedMs = downAfterMs,
    durationMs = Infinity,
  } = scenario;
  const { topology } = parseTestTopology(`
    redis: { replicas: ${replicas.length} }
    sentinel:
      count: ${sentinels.length}
      quorum: ${scenario.quorum ?? Math.floor(sentinels.length / 2) + 1}
      downAfter: ${downAfterMs}ms
      periods: { ping: 300ms }`);
  const [self] = topology.redis.nodes;
  const { probeIntervalMs } = getFenceTiming(Math.min(downAfterMs, reportedMs));
  const input = ["10000 second"];
  for (let now = 10_000; now <= FAULT_AT + 8000; now += probeIntervalMs) {
    const isFaulty = now > FAULT_AT && now - FAULT_AT <= durationMs;
    const print = (line: string | undefined) => line !== undefined && input.push(`${now} ${line}`);
    // This node replies first, so it decides on the oldest information.
    if (!isFaulty || scenario.role !== null) print(`${(now > FAULT_AT && scenario.role) || "master 0"} self`);
    sentinels.forEach((each, index) => {
      const behavior = isFaulty ? each : "ok";
      const port = behavior === "other-master" ? 1 : self.port;
      const waitedMs = behavior === "ok" ? 0 : now - FAULT_AT;
      const fields = `flags master last-ping-sent ${waitedMs} last-ok-ping-reply 900 down-after-milliseconds ${reportedMs}`;
      const key = `s${2 * (sentinels.length - index)}`;
      if (behavior !== "silent") print(`name mymaster ip ${self.host} port ${port} runid  ${fields} ${key}`);
    });
    replicas.forEach((each, index) => {
      if (!isFaulty || each === "ok") print(`slave host 1 connected 0 n${3 * (replicas.length - index)}`);
    });
    print(scenario.lines?.[now - FAULT_AT]);
  }
  const script = `set -u
    node_dir=/nonexistent
    for part in common redis-cli fence-probes isolation-fence; do . "assets/lib/$part.sh"; done
    ${STUBS}
    ${scenario.setup ?? ""}
    while read -r now_ms line; do handle_probe_line "$line"; done`;
  const { stdout, stderr } = spawnSync("sh", ["-c", script], {
    input: `${input.join("\n")}\n`,
    encoding: "utf8",
    env: {
      PATH: process.env["PATH"],
      ...buildContainerStartEnv(topology, self),
      ...buildNodeRunnerEnv(topology),
    },
  });
  expect(stderr).toBe("");
  return [...stdout.matchAll(/(\d+) (\w+)/g)].map(([, at, action = ""]) => ({
    at: Number(at) - FAULT_AT,
    action,
  }));
}

const listActions = (scenario: Scenario) => simulate(scenario).map(({ action }) => action);

const ALONE: Scenario = { sentinels: ["ok", "silent", "silent"], replicas: ["silent", "silent"] };
const UNREACHABLE: Scenario = { sentinels: ["ok", "waiting", "waiting"], replicas: ["ok", "ok"] };

describe("the time of the fence", () => {
  it.each<[string, number, number]>([
    ["fast detection", 1000, 1000],
    ["the default", 5000, 5000],
    ["Sentinels that already have a lower down-after", 5000, 1000],
    ["Sentinels that still have a higher one", 1000, 5000],
    ["a failover pause", 1000, 1_800_000],
    ["a long down-after", 120_000, 120_000],
  ])("follows getFenceTiming with %s", (_, downAfterMs, reportedMs) => {
    const { probeIntervalMs, latestFenceMs } = getFenceTiming(Math.min(downAfterMs, reportedMs));
    const [first] = simulate({ ...ALONE, downAfterMs, reportedMs });
    expect(first).toEqual({ at: 8 * probeIntervalMs, action: "fence" });
    expect(first?.at).toBeLessThan(latestFenceMs);
  });

  it("is the same if only the Sentinels' connections to the master fail", () => {
    expect(simulate(UNREACHABLE)[0]).toEqual({ at: 800, action: "fence" });
  });
});

describe("the decision to fence", () => {
  const [ok, silent] = ["ok", "silent"] as const;
  it.each<[string, Scenario]>([
    [
      "two of five hosts",
      { sentinels: [ok, ok, silent, silent, silent], replicas: [ok, silent, silent, silent] },
    ],
    ["most replicas but a minority of the Sentinels", { ...ALONE, replicas: [ok, ok, silent] }],
    [
      "a majority, if a smaller quorum cannot reach it",
      { ...UNREACHABLE, sentinels: [ok, ok, "waiting"], quorum: 1 },
    ],
    [
      "its replicas, if one Sentinel is silent and one waits",
      { ...UNREACHABLE, sentinels: [ok, silent, "waiting"] },
    ],
  ])("fences a master that is in contact with %s", (_, scenario) => {
    expect(listActions(scenario).slice(0, 4)).toEqual(["fence", "disconnect", "fence", "fence"]);
  });

  it.each<[string, Scenario]>([
    ["only the Sentinels restart", { sentinels: [silent, silent, silent], replicas: [ok, ok] }],
    ["it is with the witness", { sentinels: [ok, silent, ok], replicas: [silent] }],
    ["one Sentinel cannot reach it", { sentinels: [ok, ok, "waiting"], replicas: [ok, silent] }],
    ["it has no replicas", { ...UNREACHABLE, replicas: [] }],
    [
      "the Sentinels still report the previous master",
      { ...ALONE, sentinels: [silent, "other-master", "other-master"] },
    ],
    ["it is a replica", { ...ALONE, role: "slave host 1 connect -1" }],
    [
      "its host stalls",
      { sentinels: [silent, silent, silent], replicas: [silent], role: null, durationMs: 3000 },
    ],
    ["its server stalls", { ...UNREACHABLE, role: null, durationMs: 900 }],
    [
      "a switchover pauses writes for half of down-after",
      { ...UNREACHABLE, downAfterMs: 10_000, durationMs: 5000 },
    ],
  ])("does not fence a node if %s", (_, scenario) => {
    expect(simulate(scenario)).toEqual([]);
  });

  it("does not fence a master that the Sentinels reach between two slow commands", () => {
    // The server blocks twice for 700 ms, and answers only one probe in between.
    const setup = `
      reply() { for each in s2 s4 s6; do handle_probe_line "name m ip \${ADDRESS% *} port \${ADDRESS#* } last-ping-sent $1 down-after-milliseconds 1000 $each"; done; }
      now_ms=1000; handle_probe_line second
      for time in 2000 2700; do now_ms=$time; reply 600; handle_probe_line 'master 0 self'; reply 0; done`;
    expect(simulate({ sentinels: [ok, ok, ok], replicas: [ok, ok], setup })).toEqual([]);
  });

  it("ignores a reply that is not a number, and runs nothing from it", () => {
    const reply = (value: string, key: string) =>
      `name m ip h port 1 down-after-milliseconds ${value} ${key}`;
    const lines = {
      100: reply("$(echo>&2)", "s2"),
      200: reply("1000", "s2;echo>&2"),
      300: reply("09", "s2"),
    };
    expect(simulate({ ...ALONE, lines })[0]).toEqual({ at: 800, action: "fence" });
  });

  it("repeats the command at the next probe if the server does not confirm it", () => {
    const attempts = simulate({ ...ALONE, setup: "mute=yes" }).filter(({ action }) => action === "fence");
    expect(attempts.slice(0, 2).map(({ at }) => at)).toEqual([800, 900]);
  });
});

describe("a slow fence command", () => {
  it("is not repeated for the replies that arrived while it ran", () => {
    const setup = "read_clock_ms() { now_ms=$((now_ms + 2000)); }";
    const attempts = simulate({ ...ALONE, setup }).filter(({ action }) => action === "fence");
    expect(attempts.slice(0, 2).map(({ at }) => at)).toEqual([800, 3800]);
  });
});

describe("lifting the fence", () => {
  const HEALED: Scenario = { ...ALONE, durationMs: 1000 };

  it("waits until the Sentinels confirm the master", () => {
    const lines = { 1500: "unconfirmed", 3000: "confirmed" };
    expect(listActions({ ...HEALED, lines })).toEqual(["fence", "disconnect", "ask", "ask", "lift"]);
  });

  it("tries again if the server does not confirm the command", () => {
    const lines = { 1500: "confirmed", 3000: "confirmed" };
    expect(
      listActions({ ...HEALED, lines, setup: "mute=yes" }).filter((each) => each === "lift"),
    ).toHaveLength(2);
  });

  it("ignores a confirmation that began before the last isolation", () => {
    const setup = "confirmation=running";
    expect(listActions({ ...HEALED, lines: { 1500: "confirmed" }, setup })).toEqual([
      "fence",
      "disconnect",
      "ask",
    ]);
  });

  it("lifts it when the node is demoted", () => {
    expect(listActions({ ...ALONE, lines: { 900: "slave host 1 connect -1 self" } })[2]).toBe("lift");
  });

  it("leaves the fence of safe start or a switchover to its owner", () => {
    expect(listActions({ ...HEALED, lines: { 1500: "confirmed" }, setup: "previous=$FENCE" })).toEqual([
      "fence",
    ]);
  });
});

describe("a probe without replies", () => {
  const row = (port: string, timer: string, retransmits: string) =>
    `0: 0B004D0A:9C40 0C004D0A:${port} 01 0000000E:00000000 ${timer}:00000014 ${retransmits} 997 0 1\n`;
  const EVERY_3_S = Array.from({ length: 11 }, (_, index) => 3 * index);

  it.each([
    ["keeps its connection to a slow server", "n3", row("18EB", "02", "00000000"), [0, 30]],
    ["ignores packet loss on another port", "n3", row("01BB", "01", "00000003"), [0, 30]],
    ["reconnects while packets are lost", "n3", row("18EB", "01", "00000003"), EVERY_3_S],
    ["reconnects while packets cannot be sent", "n3", row("18EB", "04", "00000000"), EVERY_3_S],
    ["reconnects if the socket table is missing", "n3", null, EVERY_3_S],
    ["keeps its connection to its own node", "self", row("18EB", "01", "00000003"), [0, 30]],
  ])("%s", (_, key, table, startSeconds) => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-net-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    if (table !== null) writeFileSync(join(dir, "tcp"), table);
    const script = `set -u
      proc_net=$1 probe_interval=500
      . assets/lib/fence-probes.sh
      stop_probes() { echo "$second"; }
      run_probe() { :; }
      for second in $(seq 0 30); do now_ms=$((10000 + second * 1000)); ensure_probe ${key} host 6379 ROLE; done 3>&1`;
    const { stdout, stderr } = spawnSync("sh", ["-c", script, "sh", dir], { encoding: "utf8" });
    expect([stdout.trim().split("\n").map(Number), stderr]).toEqual([startSeconds, ""]);
  });
});
