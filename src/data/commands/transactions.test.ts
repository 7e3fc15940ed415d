import { expect, it } from "vitest";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { AofScanner } from "./aof-scanner.ts";
import { isTransactionBoundary, UnitCollector } from "./transactions.ts";

const encode = (text: string) =>
  Buffer.concat(text.split(";").map((line) => encodeRespCommand(line.split(" "))));

it.each([
  ["SET a 1;MULTI;SET b 1;SET c 1;exec;SET d 1", ["a", "bc", "d"]],
  ["SET a 1;MULTI;SET b 1", ["a"]],
  ["MULTI;SET a 1;Multi;SET b 1;EXEC", ["b"]],
  ["SET a 1;EXEC;MULTI;EXEC;SET multi 1", ["a", "multi"]],
])("groups %s into units, however it is split", (text, expected) => {
  for (const size of [1, 5, 1_000]) {
    const [units, found] = [new UnitCollector<string>(), [] as string[]];
    const scanner = new AofScanner({
      maxArgBytes: 0,
      onCommand: ({ part, argv }) => {
        const unit = units.add(part, isTransactionBoundary(part) ? null : String(argv[1]));
        if (unit !== null) found.push(unit.join(""));
      },
    });
    const bytes = encode(text);
    for (let start = 0; start < bytes.length; start += size)
      scanner.push(bytes.subarray(start, start + size));
    expect(found).toEqual(expected);
  }
});

it("ends the committed part before an open transaction, also without a listener", () => {
  const scanner = new AofScanner();
  scanner.push(encode("SET a 1;MULTI;SET b 1"));
  expect(scanner.committedBytes).toBe(encode("SET a 1").length);
  scanner.push(encode("EXEC"));
  expect(scanner.committedBytes).toBe(scanner.completeBytes);
});
