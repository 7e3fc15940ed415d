import { expect, it } from "vitest";
import { formatRestartHold } from "./node-start-env.ts";

it("formats a restart hold as one line and rounds its expiry up", () => {
  expect(formatRestartHold(1_001, "asked\nfor a\r\n\tfailover")).toBe("2 asked for a failover\n");
});
