import { expect, it } from "vitest";
import { formatRestartHold } from "./start-facts.ts";

it("a hold is one line, whatever its reason has, and ends no sooner than it was to", () => {
  expect(formatRestartHold(1_001, "asked\nfor a\r\n\tfailover")).toBe("2 asked for a failover\n");
});
