import { expect, it } from "vitest";
import { deriveLinkToken } from "./console-dependencies.ts";

it("derives a different share link for each password and each process, even if a PID is reused", () => {
  const server = { pid: 7, start: "100", boot: "a" };
  const tokens = [
    deriveLinkToken("one", server),
    deriveLinkToken("two", server),
    deriveLinkToken("one", { ...server, pid: 8 }),
    deriveLinkToken("one", { ...server, start: "200" }),
    deriveLinkToken("one", { ...server, boot: "b" }),
  ];
  expect(new Set(tokens).size).toBe(tokens.length);
});
