import { beforeAll, expect, it } from "vitest";
import { runReconfigSoak } from "../support/reconfiguration-soak.ts";
import { importAuxServiceImages } from "../support/docker-image.ts";
import { setUpDockerEngine } from "../support/docker-setup.ts";

const rounds = Number(process.env["SOAK_CHANGES"] ?? 0);
const roundMs = Number(process.env["SOAK_EVERY"] ?? 0) * 1_000;
const killProbability = Number(process.env["SOAK_KILLS"] ?? 25) / 100;
const seed = Number(process.env["SOAK_SEED"] ?? Math.floor(Math.random() * 2 ** 31));

const runtime = process.env["SOAK_RUNTIME"] === "docker" ? "docker" : "local";
if (rounds > 0 && runtime === "docker") {
  const dockerEnv = setUpDockerEngine();
  beforeAll(() => importAuxServiceImages(dockerEnv.engine()));
}

// Run with `make soak SOAK_CHANGES=60`, which replaces the default random-fault soak test.
// `SOAK_RUNTIME=docker` uses containers, and `SOAK_EVERY=60` applies one change per minute. `SOAK_KILLS` is
// the percentage of commands that are killed while they run.
it.runIf(rounds > 0)(
  `loses no acknowledged write in ${rounds} changes to a running cluster (SOAK_SEED=${seed})`,
  { timeout: 0 },
  async () => {
    const log = (line: string) => void process.stdout.write(`${line}\n`);
    const { acknowledged, changes } = await runReconfigSoak({
      seed,
      rounds,
      roundMs,
      killRate: killProbability,
      log,
      runtime,
    });
    const getMax = (field: "gapMs" | "proxyGapMs" | "notServingMs") =>
      Math.max(...changes.map((each) => each[field]));
    log(
      `${acknowledged} writes acknowledged, none lost; longest write gap ${getMax("gapMs")} ms (${getMax("proxyGapMs")} ms through the proxy); not serving for up to ${getMax("notServingMs")} ms`,
    );
    expect(acknowledged).toBeGreaterThan(0);
  },
);
