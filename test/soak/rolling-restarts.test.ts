import { expect, it } from "vitest";
import { KillSoak, type CommandProgress, type KillPoint, type KillVictim } from "../support/kill-soak.ts";

const rounds = Number(process.env["SOAK_RESTARTS"] ?? 0);
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

/** About 20 MB, which a server saves or loads in 100 to 300 ms. */
const INITIAL_KEYS = 100_000;

const VEDETTE_VICTIMS: KillVictim[][] = [["command"], ["supervisor"], ["command", "supervisor"]];
/**
 * A node is killed only during its own restart, when it is a replica. A crash of the master may lose writes
 * that were not replicated yet.
 */
const NODE_VICTIMS: KillVictim[][] = [
  ["node"],
  ["command"],
  ["command", "node"],
  ["command", "supervisor", "node"],
];

/** Returns a condition that holds once the chosen node has received the stop signal and has then logged `message`. */
function hasLoggedSinceStop(message: string): KillPoint["isReached"] {
  const pattern = new RegExp(`User requested shutdown[^]*${message}`);
  return ({ readLog, node }: CommandProgress) => pattern.test(readLog(node));
}

const KILL_POINTS: KillPoint[] = [
  { name: "at any step", isReached: () => true, maxDelayMs: "command", victims: VEDETTE_VICTIMS },
  {
    name: "while a node saves and stops",
    isReached: hasLoggedSinceStop(""),
    maxDelayMs: 150,
    victims: NODE_VICTIMS,
  },
  {
    name: "between a node's exit and its start",
    isReached: hasLoggedSinceStop("ready to exit"),
    maxDelayMs: 100,
    victims: VEDETTE_VICTIMS,
  },
  {
    name: "while a node loads its data",
    isReached: hasLoggedSinceStop("Server initialized"),
    maxDelayMs: 80,
    victims: NODE_VICTIMS,
  },
  {
    name: "while a node synchronizes",
    isReached: hasLoggedSinceStop("Ready to accept connections"),
    maxDelayMs: 100,
    victims: NODE_VICTIMS,
  },
  {
    name: "while a node rewrites its AOF",
    isReached: hasLoggedSinceStop("append only file rewriting started"),
    maxDelayMs: 150,
    victims: NODE_VICTIMS,
  },
  {
    name: "during the switchover",
    isReached: async ({ readSwitchover }) => ((await readSwitchover())?.requestedSentinel ?? null) !== null,
    maxDelayMs: 300,
    victims: VEDETTE_VICTIMS,
  },
];

// Run with `make soak SOAK_RESTARTS=50`, which replaces the default random-fault soak test.
it.runIf(rounds > 0)(
  `loses no acknowledged write in ${rounds} rolling restarts with a kill at a random step (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => void process.stdout.write(`${line}\n`);
    const options = {
      seed,
      command: ["restart", "--yes"],
      killPoints: KILL_POINTS,
      initialKeys: INITIAL_KEYS,
      log,
    };
    await KillSoak.run(options, async (soak) => {
      await soak.runUninterrupted();
      for (let round = 0; round < rounds; round++) await soak.runWithKill();
      log(`${soak.verifiedWrites} writes acknowledged, none lost`);
      expect(soak.verifiedWrites).toBeGreaterThan(0);
    });
  },
);
