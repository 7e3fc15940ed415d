import { it } from "vitest";
import { expectSafeSchedules } from "../../support/fakes/lease-schedules.ts";

it.for(Array.from({ length: 20 }, (_, batch) => 1_001 + 100 * batch))(
  "keeps holders apart and every acknowledged write in 100 random schedules, from seed %i",
  { timeout: 600_000 },
  (firstSeed) => expectSafeSchedules(firstSeed, 100),
);
