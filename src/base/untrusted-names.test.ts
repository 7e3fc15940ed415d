import { describe, expect, it } from "vitest";
import { escapeName, toNamePattern } from "./untrusted-names.ts";

describe("toNamePattern", () => {
  it.each([
    ["queue:mailers", "queue:mailers"],
    ["cart:8412:items", "cart:*:items"],
    ["worker-17", "worker-*"],
    ["APIResponseCache:getUserByID:userSessionV2:4", "APIResponseCache:getUserByID:userSessionV2:*"],
    ["ec2-worker-1", "ec2-worker-*"],
    ["user123", "user*"],
    ["app1:userID:7", "app*:userID:*"],
    ["token:fade123456", "token:*"],
    ["api:v2:userProfile:9", "api:v2:userProfile:*"],
    ["bull:{mail}:wait", "bull:{mail}:wait"],
    ["celery-task-meta-deadbeef-face-4b1d-a716-446655440000", "celery-task-meta-*"],
    [":1:django.contrib.sessions.cachek3j2h1g0f9e8d7c6b5a4k3j2h1g0f9e8", ":*:django.contrib.sessions.*"],
    ["sess:qWzXpLmNaBcDeFgHiJkL", "sess:*"],
    ["sess:abcdefghijklmnopqrstuvwxyz", "sess:*"],
    ["sess:Zm9v/YmF4/cXV4==", "sess:*"],
    ["sess:_Zm9vYmF4", "sess:*"],
    ["reset:jane.doe@example.com", "reset:*"],
    ["export:mary.jones%40example.com", "export:*"],
    ["{550e8400-e29b-41d4-a716-446655440000}.followers", "{*}.followers"],
    ["tenant42_orders_7", "tenant*"],
    ["rate:10.0.0.7:1767225600", "rate:*"],
    ["log:\u001b[2J\n<b>", "log:*"],
    ["a:b:c:d:e:f:g:h:i:j", "a:b:c:d:e:f:g:h:*"],
    ["", ""],
  ])("reduces %j to %j", (name, pattern) => {
    expect(toNamePattern(name)).toBe(pattern);
  });

  it("returns a short pattern for a huge name", () => {
    expect(toNamePattern(`big:${"word-".repeat(200_000)}`)).toBe("big:*");
  });
});

describe("escapeName", () => {
  it("escapes control characters, quotes and bytes outside ASCII", () => {
    expect(escapeName(Buffer.from([0x61, 0x1b, 0x22, 0x5c, 0xff]))).toBe(String.raw`a\x1b\"\\\xff`);
  });

  it("shortens a long name", () => {
    expect(escapeName("x".repeat(1e6))).toBe(`${"x".repeat(100)}...`);
  });
});
