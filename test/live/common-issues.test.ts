import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { vedetteInline } from "../kit/cli.ts";
import { filtering, noFirewall } from "../kit/firewall.ts";
import { LiveCluster } from "../kit/live-cluster.ts";

// The problems that people ask for help with most: one command tells cause and cure, and the cure as it is printed cures.
let cluster: LiveCluster;

beforeAll(async () => {
  // Sentinels correct a wrong role after four of their publish periods, here eight seconds: somebody is to see it before.
  cluster = await LiveCluster.started(`redis: { port: BASE, replicas: 2, config: { maxmemory: 256mb } }
sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 10s, periods: { info: 500ms } }
`);
  await cluster.settled();
});
afterAll(() => cluster.destroy());

/** The findings of `vedette doctor` that a person must see to, as soon as it says `code`. */
async function doctorSays(code: string): Promise<string> {
  let last = "";
  const said = await until(
    async () => {
      last = (await vedetteInline(cluster.dir, "doctor")).out;
      return last.includes(code) ? last : null;
    },
    { deadlineMs: 30_000, everyMs: 250 },
  );
  expect(said, last).not.toBeNull();
  return oneLine(last);
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ");
}

/** Nothing is left to see to, but the steward that the test goes without. */
async function isCured(): Promise<void> {
  let grave: string[] = [];
  const cured = await until(
    async () => {
      const { out } = await vedetteInline(cluster.dir, "doctor", "--json");
      const { findings } = JSON.parse(out) as { findings: { code: string; severity: string }[] };
      grave = findings.filter(({ severity }) => severity !== "info").map(({ code }) => code);
      return grave.every((code) => code === "STEWARD_DOWN") ? true : null;
    },
    { deadlineMs: 60_000, everyMs: 500 },
  );
  expect(cured, grave.join(", ")).toBe(true);
}

/** Types the commands that it printed. */
async function typed(said: string, pattern: RegExp): Promise<void> {
  const commands = new Set([...said.matchAll(pattern)].map(([command]) => command));
  expect(commands.size, said).toBeGreaterThan(0);
  for (const command of commands) {
    const { code, err } = await vedetteInline(cluster.dir, ...command.split(" ").slice(1));
    expect(code, `${command}: ${err}`).toBe(0);
  }
}

describe("a common issue", () => {
  it("replicas that do not connect to their master", async () => {
    await cluster.call("redis-slave-2", "REPLICAOF", "nowhere.invalid", "6379");
    const said = await doctorSays("REPLICA_WRONG_MASTER");
    expect(said).toContain("follows nowhere.invalid:6379, expected redis-master");
    await typed(said, /vedette restart redis-slave-2/g);
    await isCured();
  });

  it("Sentinels that do not fail over", async () => {
    const old = await cluster.master();
    await cluster.kill("redis-sentinel-2", "redis-sentinel-3", old);
    const said = await doctorSays("NO_QUORUM");
    expect(said).toContain(`NODE_DOWN ${old} is not running`);
    await typed(said, /vedette up/g);
    await isCured();
  });

  it.skipIf(noFirewall !== null)("replicas that lag", async () => {
    const master = await cluster.master();
    const [from, to] = await link(master);
    const lossy = `INPUT -p tcp --sport ${from} --dport ${to} -m statistic --mode random --probability 0.6 -j DROP`;
    await filtering(lossy, async () => {
      await fill(master);
      const said = await doctorSays("REPLICA_LAGS");
      expect(said).toContain("reads more slowly than clients write, or the network is slower");
    });
    await isCured();
  });

  it("memory that runs full", async () => {
    await fill(await cluster.master());
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace("256mb", "40mb"));
    expect((await vedetteInline(cluster.dir, "up", "--no-steward", "--yes")).code).toBe(0);
    const said = await doctorSays("MEMORY_HIGH");
    expect(said).toMatch(/MiB of 40(\.0)? MiB maxmemory/);
    expect(said).toContain("raise maxmemory in vedette.yaml, then vedette up");
    writeFileSync(file, text);
    expect((await vedetteInline(cluster.dir, "up", "--no-steward")).code).toBe(0);
    await isCured();
  });
});

/** Some 40 MB, which the next call writes over. */
async function fill(master: string): Promise<void> {
  for (let n = 0; n < 40; n += 1) await cluster.call(master, "SET", `much:${n}`, "x".repeat(2 ** 20));
}

/** The ports of the connection over which the master feeds its first replica. */
async function link(master: string): Promise<[string, string]> {
  const list = String(await cluster.call(master, "CLIENT", "LIST", "TYPE", "replica"));
  const [, from = "", at = ""] = /addr=\S+:(\d+) laddr=\S+:(\d+)/.exec(list) ?? [];
  return [at, from];
}
