import { Readable } from "node:stream";
import { expect, it } from "vitest";
import {
  selectViewerOptions,
  VIEWER_COMMANDS,
  type ViewerMessage,
} from "../runtimes/kubernetes/viewer-protocol.ts";
import { COMMANDS } from "./commands.ts";
import { runViewerSession } from "./viewer-session.ts";

const formatRequest = (fields: object) =>
  `${JSON.stringify({ command: "status", args: [], options: {}, terminal: false, colors: false, ...fields })}\n`;

/** Returns the stderr and the exit code of a session. */
async function runSession(input: string) {
  const messages: ViewerMessage[] = [];
  await runViewerSession("/missing/vedette.yaml", Readable.from([input]), (each) => messages.push(each));
  return { err: messages.flatMap(({ log }) => log ?? []).join("\n"), code: messages.at(-1)?.exit };
}

it.each([
  ["a command that changes the cluster", formatRequest({ command: "switchover" })],
  ["a command that prints raw logs", formatRequest({ command: "logs" })],
  ["another configuration file", formatRequest({ options: { file: "/secrets/operator" } })],
  ["an option in place of an argument", formatRequest({ args: ["--file=/secrets/operator"] })],
  ["an HTTP request from a browser", `POST / HTTP/1.1\r\n\r\n${formatRequest({})}`],
  ["an oversized request", formatRequest({ args: ["a".repeat(5_000)] })],
])("refuses %s", async (_, input) => {
  expect(await runSession(input)).toEqual({ err: expect.stringContaining("refused the request"), code: 2 });
});

it("runs an allowed command, and does not parse an option's value as another option", async () => {
  const request = formatRequest({ command: "history", options: { since: "--file=/secrets/operator" } });
  expect(await runSession(request)).toEqual({
    err: expect.stringContaining("reading /missing/vedette.yaml"),
    code: 2,
  });
});

it("forwards every option of the allowed commands, so that none is silently ignored", () => {
  const allowed = new Set<string>(VIEWER_COMMANDS.filter((name) => name !== "console"));
  const names = COMMANDS.filter(({ usage }) => allowed.has(usage.split(" ")[0]!))
    .flatMap(({ options = [] }) => options)
    .map(([flags]) => /--([\w-]+)/.exec(flags)![1]!);
  const options = Object.fromEntries(names.map((name) => [name, true]));
  expect(names).toContain("follow");
  expect(selectViewerOptions({ ...options, file: "vedette.yaml" })).toEqual(options);
  expect(selectViewerOptions({ mayStop: "redis-0" })).toEqual({ "may-stop": "redis-0" });
});
