import { expect, it } from "vitest";
import { KillSoak, type CommandProgress, type KillPoint, type KillVictim } from "../support/kill-soak.ts";

const rounds = Number(process.env["SOAK_SWITCHOVERS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

/** The supervisor is killed too in a third of the cases. */
const victims: KillVictim[][] = [["command"], ["command"], ["command", "supervisor"]];

const isAboutToRequestFailover = async ({ readSwitchover }: CommandProgress) =>
  ((await readSwitchover())?.requestedSentinel ?? null) !== null;

/** All but the first are in the critical section, which lasts from a few to a few hundred ms. */
const KILL_POINTS: KillPoint[] = [
  {
    name: "at any step",
    isReached: async ({ readSwitchover }) => (await readSwitchover()) !== null,
    maxDelayMs: 1_000,
    victims,
  },
  {
    name: "around the failover request",
    isReached: isAboutToRequestFailover,
    maxDelayMs: 30,
    victims,
  },
  { name: "while Sentinel runs the failover", isReached: isAboutToRequestFailover, maxDelayMs: 300, victims },
  ...[3, 25].map((maxDelayMs): KillPoint => ({
    // A coordinated failover starts with the master's FAILOVER command, and any other with the promotion.
    name: "while the roles change",
    isReached: ({ readLog }) => /FAILOVER requested|(MASTER|PRIMARY) MODE enabled/.test(readLog()),
    maxDelayMs,
    victims,
  })),
];

// Run with `make soak SOAK_SWITCHOVERS=200`, which replaces the default random-fault soak test. To test the
// coordinated switchover, put Valkey 9 first on PATH.
it.runIf(rounds > 0)(
  `loses no acknowledged write in ${rounds} switchovers, a quarter of which are killed (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => void process.stdout.write(`${line}\n`);
    const command = ["switchover", "--yes", "--json"];
    await KillSoak.run({ seed, command, killPoints: KILL_POINTS, initialKeys: 0, log }, async (soak) => {
      const results: { coordinated?: boolean }[] = [];
      for (let round = 1; round <= rounds; round++) {
        if (round % 4 === 0) await soak.runWithKill();
        else results.push(JSON.parse(await soak.runUninterrupted()) as (typeof results)[number]);
      }
      const coordinated = results.filter((result) => result.coordinated).length;
      log(`${coordinated} of ${results.length} uninterrupted switchovers were coordinated`);
      log(`${soak.verifiedWrites} writes acknowledged, none lost`);
      expect(soak.verifiedWrites).toBeGreaterThan(0);
    });
  },
);
