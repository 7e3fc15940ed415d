import { it } from "vitest";
import { expectSafeSchedules } from "../../../test/support/fakes/lease-schedules.ts";

it("keeps holders apart and every acknowledged write in 25 random schedules", { timeout: 600_000 }, () =>
  expectSafeSchedules(1, 25),
);
