import { expect, it } from "vitest";
import { deriveShareLinkToken } from "./console-dependencies.ts";

it("derives a different share link for each password and each process, even if a PID is reused", () => {
  const server = { pid: 7, start: "100", boot: "a" };
  const tokens = [
    deriveShareLinkToken("one", server),
    deriveShareLinkToken("two", server),
    deriveShareLinkToken("one", { ...server, pid: 8 }),
    deriveShareLinkToken("one", { ...server, start: "200" }),
    deriveShareLinkToken("one", { ...server, boot: "b" }),
  ];
  expect(new Set(tokens).size).toBe(tokens.length);
});
