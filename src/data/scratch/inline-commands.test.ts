import { expect, it } from "vitest";
import { createInlineCommandSearch } from "./inline-commands.ts";

function search(text: string, splitAt: number): boolean {
  const data = Buffer.from(text, "latin1");
  return [data.subarray(0, splitAt), data.subarray(splitAt)].map(createInlineCommandSearch()).includes(true);
}

it.each([
  ["VALKEY081", "\xF2*3\r\n$4\r\nEVAL", true],
  ["VALKEY099", "\xF2*x\xF2*12\r\n$4\r\nEVAL", true],
  ["REDIS0081", "\xF2*3\r\n$4\r\nEVAL", true],
  ["VALKEY081", "\xF2*3\r\n:4*3\r\n$4", false],
  ["VALKEY080", "\xF2*3\r\n$4\r\nEVAL", false],
  ["REDIS0017", "\xF2*3\r\n$4\r\nEVAL", false],
])("after the header %s, takes %j for a command wherever a chunk ends: %s", (header, data, isFound) => {
  for (let at = header.length; at <= header.length + data.length; at++)
    expect(search(header + data, at)).toBe(isFound);
});
