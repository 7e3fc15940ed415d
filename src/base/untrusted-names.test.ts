import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { escapeKeyName, escapeName, matchesPattern, toNamePattern } from "./untrusted-names.ts";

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
    ["tenant42_orders_7", "tenant*_orders_*"],
    ["rate:10.0.0.7:1767225600", "rate:*"],
    ["log:\u001b[2J\n<b>", "log:*"],
    ["a:b:c:d:e:f:g:h:i:j:k:l:m:n:o:p:q:r", "a:b:c:d:e:f:g:h:i:j:k:l:m:n:o:p:*"],
    ["550e8400-face-41d4-abcd-446655440000.reply.celery.pidbox", "*.reply.celery.pidbox"],
    ["celery@worker1.celery.pidbox", "*.celery.pidbox"],
    ["ga4:8412", "ga4:*"],
    ["feed1:8412", "feed1:*"],
    ["8412_cart", "*_cart"],
    ["user#8412#cart", "user#*#cart"],
    ["tenant=5;kind=order", "tenant=*;kind=order"],
    ["orders@9f8e", "orders@*"],
    ["order(123)", "order(*)"],
    ["user[123].cart", "user*.cart"],
    ["cache::users::12::name", "cache::users::*::name"],
    ["App\\Models\\User:12", "App*Models*User:*"],
    ["page:%2Fproducts%2F12", "page:*products*"],
    ["\ufffd\ufffd\u0000\u0005t\u0000\u001csession:1234", "*session:*"],
    ["user\u0000\ufffd7Q\u0001cart", "user*cart"],
    ["用户:123:购物车", "用户:*:购物车"],
    ["device:aa:bb:3f:cc:01:de:state", "device:*:state"],
    ["jane_doe@example.com", "*"],
    [`page:${"a1".repeat(87)}:jane.doe@example.com:${"b2".repeat(80)}:html`, "page:*:html"],
    ["reset:jane_doe@mail.example.co.uk:token", "reset:*:token"],
    ["api-7d9f8c6b5-xkqzp", "api-*"],
    [`sess:${"x9".repeat(500)}:data`, "sess:*:data"],
    ["", ""],
  ])("reduces %j to %j", (name, pattern) => {
    expect(toNamePattern(name)).toBe(pattern);
  });

  it("returns a short pattern for a huge name", () => {
    expect(toNamePattern(`big:${"word-".repeat(200_000)}`)).toMatch(/^big:[-a-z]{1,120}\*$/);
  });

  it("returns the name itself, or a harmless pattern that matches it", async () => {
    const pieces = [
      "cart",
      "Id",
      "7f3",
      "я",
      "ключ",
      "a@b.io",
      "%2F",
      ...Array.from("\0\u001b\u202e\ufffd:/|_-.{}() #=@*?[]\\<>&\"'`$"),
    ];
    const names = fc.array(fc.constantFrom(...pieces), { maxLength: 30 }).map((parts) => parts.join(""));
    await fc.assert(
      fc.property(names, (name) => {
        const pattern = toNamePattern(name);
        expect(matchesPattern(pattern, name), pattern).toBe(true);
        expect(pattern).not.toMatch(/[?[\]\\<>&"'`$\p{C}]/u);
      }),
      { seed: 1, numRuns: 3_000 },
    );
  });
});

describe("escapeName", () => {
  it("escapes control characters, quotes and bytes outside ASCII", () => {
    expect(escapeName(Buffer.from([0x61, 0x1b, 0x22, 0x5c, 0xff]))).toBe(String.raw`a\x1b\"\\\xff`);
  });

  it("keeps both ends of a long name", () => {
    expect(escapeName(`a${"x".repeat(1e6)}z`)).toBe(`a${"x".repeat(49)}...${"x".repeat(49)}z`);
  });

  it("keeps a key's name complete", () => {
    expect(escapeKeyName(Buffer.from("x".repeat(5_000)))).toHaveLength(5_000);
  });
});
