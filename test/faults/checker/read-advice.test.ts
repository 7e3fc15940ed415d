import { expect, it } from "vitest";
import { listProcedures } from "./read-advice.ts";

it.each([
  ["`vedette status --watch`", []],
  ["`vedette logs a`, then `vedette start a`", ["start a"]],
  ["`vedette down`, then `./vedette up`", ["down; up"]],
  [
    "run `vedette restore --resume` to continue, or `vedette restore --rollback`",
    ["restore --resume", "restore --rollback"],
  ],
  ["`vedette status --watch`; if this persists, run `vedette restart a`", ["later: restart a"]],
  ["on host b, run `sudo systemctl start x`", ["b$ sudo systemctl start x"]],
])("finds the changing commands in: %s", (advice, expected) => {
  const procedures = listProcedures(advice).map(({ commands, isFallback }) => {
    const lines = commands.map(({ args, host, line }) => args?.join(" ") ?? `${host}$ ${line}`);
    return (isFallback ? "later: " : "") + lines.join("; ");
  });
  expect(procedures).toEqual(expected);
});
