import { PassThrough } from "node:stream";
import { confirm } from "@clack/prompts";
import { expect, it } from "vitest";
import { waitForAnswer } from "./prompts.ts";

const ask = (input: PassThrough, timeoutMs: number | null = null) =>
  waitForAnswer(
    (streams) => confirm({ message: "?", ...streams, output: new PassThrough() }),
    timeoutMs,
    input,
  );

it("returns the answer", async () => {
  const input = new PassThrough();
  const answer = ask(input);
  input.write("y");
  expect(await answer).toBe(true);
});

it.each([
  ["ends", (input: PassThrough) => input.end()],
  ["fails", (input: PassThrough) => input.destroy()],
  ["is Ctrl-D", (input: PassThrough) => input.write("\u0004")],
])("ends a prompt whose input %s", async (_, end) => {
  const input = new PassThrough();
  const answer = ask(input);
  end(input);
  await expect(answer).rejects.toThrow("the input has ended");
});

it("ends a prompt after its timeout", () =>
  expect(ask(new PassThrough(), 10)).rejects.toThrow("none came within"));
