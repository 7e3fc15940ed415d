import { expect, it } from "vitest";
import { listKnownDirectives } from "./directives.ts";
import { isPasswordSetting, isSensitiveDirective } from "./reserved-directives.ts";

it.each(
  "requirepass masterauth tls-key-file-pass tls-client-key-file-pass user auth-pass sentinel-pass RequirePass USER search-oss-global-password primaryauth".split(
    " ",
  ),
)("treats %s as sensitive", (name) => expect(isSensitiveDirective(name)).toBe(true));

it("treats every directive with a secret-like name as sensitive, apart from known exceptions", () => {
  const secretLike = /pass|auth|user|secret|token|cred|key-file/;
  const names = new Set([...listKnownDirectives("redis"), ...listKnownDirectives("sentinel")]);
  const exceptions = [...names].filter((name) => secretLike.test(name) && !isSensitiveDirective(name));
  expect(exceptions.toSorted()).toEqual([
    "lazyfree-lazy-user-del",
    "lazyfree-lazy-user-flush",
    "masteruser",
    "tls-auth-clients",
    "tls-client-key-file",
    "tls-key-file",
  ]);
});

it.each(["passwordFile", "passwordEnv", "auth", "maxmemory"])("does not treat %s as a password", (name) =>
  expect(isPasswordSetting(name)).toBe(false),
);
