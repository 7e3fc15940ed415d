import { expect, it } from "vitest";
import { findEncodingChange, toChainEncoding } from "./encoding-policy.ts";

const encryptFor = (...recipients: string[]) => ({ compression: "gzip" as const, recipients });

it("continues a chain if the recipients are only reordered or repeated", () => {
  expect(findEncodingChange(toChainEncoding(encryptFor()), encryptFor())).toBeNull();
  expect(findEncodingChange(toChainEncoding(encryptFor("a", "b")), encryptFor("b", "a", "b"))).toBeNull();
});

it.each([
  [[], ["a"]],
  [["a"], []],
  [["a"], ["b"]],
  [["a"], ["a", "b"]],
])("ends a chain for %j if the recipients are now %j", (before, after) => {
  expect(findEncodingChange(toChainEncoding(encryptFor(...before)), encryptFor(...after))).toBe(
    "backup.recipients has changed",
  );
});

it("ends an encrypted chain whose recipients are unknown", () => {
  for (const settings of [encryptFor(), encryptFor("a")])
    expect(findEncodingChange({ compression: "gzip", encryption: "age" }, settings)).not.toBeNull();
});
