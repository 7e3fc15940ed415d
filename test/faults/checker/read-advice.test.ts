import { expect, it } from "vitest";
import { findDataRecovery, listProcedures } from "./read-advice.ts";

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

it.each([
  [
    "run `vedette lost-writes 7` to show the writes, and add --apply",
    ["lost-writes 7", "lost-writes 7 --apply"],
  ],
  [
    "run `vedette restore c --keys '*' --dry-run` to compare, and without --dry-run to copy",
    ["restore c --keys * --dry-run", "restore c --keys *"],
  ],
  [
    "run `vedette backup archive`, and then `vedette restore --keys '*'`; or run `vedette restore b`",
    ["backup archive", "restore --keys * --dry-run", "restore --keys *"],
  ],
  ["compare the last writes; `vedette backup list` shows any safety copies", null],
])("finds the preview and the recovery in: %s", (advice, expected) => {
  const found = findDataRecovery(advice);
  const commands = found && [...found.preparations, found.preview, found.apply];
  expect(commands?.map((args) => args.join(" ")) ?? null).toEqual(expected);
});
