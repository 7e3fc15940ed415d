// Loaded into a Vedette command with `node --require`, so that Vedette itself contains no crash point. It reports each
// effect of the command on descriptor 3. After the selected effect, it blocks the process until the harness answers.
import childProcess from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import fs from "node:fs";
import type { ClientRequest } from "node:http";
import { Socket } from "node:net";
import { relative, resolve } from "node:path";
import {
  describeAgentEffect,
  describeFileEffect,
  describeRedisEffect,
  type HookSettings,
} from "./effect-names.ts";

const CHANNEL_FD = 3;
const { dir, serverByAddress, point } = JSON.parse(process.env["EFFECT_HOOK"]!) as HookSettings;
const counts = new Map<string, number>();

/** The functions that change files, and the position of the changed path among their arguments. */
const FILE_FUNCTIONS = {
  appendFile: 0,
  writeFile: 0,
  truncate: 0,
  rm: 0,
  rmdir: 0,
  unlink: 0,
  rename: 1,
  link: 1,
  symlink: 1,
  copyFile: 1,
  cp: 1,
};

function reportEffect(effect: string | null): void {
  if (effect === null) return;
  counts.set(effect, (counts.get(effect) ?? 0) + 1);
  const name = `${effect} #${counts.get(effect)}`;
  fs.writeSync(CHANNEL_FD, `${name}\n`);
  if (name === point) fs.readSync(CHANNEL_FD, Buffer.alloc(1));
}

let isInsideCall = false;

/** Reports an effect after each successful call of a method. `describe` runs before the call. */
function observeCalls(
  owner: object,
  method: string,
  describe: (args: unknown[], self: unknown) => string | null,
): void {
  const original = Reflect.get(owner, method) as (...args: unknown[]) => unknown;
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    if (isInsideCall) return original.apply(this, args); // Node.js implements some of these methods with others
    const effect = describe(args, this);
    isInsideCall = true;
    try {
      const result = original.apply(this, args);
      if (result instanceof Promise) return result.then(() => reportEffect(effect)).then(() => result);
      reportEffect(effect);
      return result;
    } finally {
      isInsideCall = false;
    }
  });
}

/** Returns the step that a new version of the journal marks as done. */
function describeStep(journalFile: string): string | null {
  type Journal = { state: string; steps: { do: string; node?: string; done: boolean }[] };
  const record = JSON.parse(fs.readFileSync(journalFile, "utf8")) as Journal | { value: Journal };
  const { state, steps } = "value" in record ? record.value : record; // a host wraps its records
  const step = steps.findLast(({ done }) => done);
  return state === "running" && step !== undefined ? `step ${step.do} ${step.node ?? ""}`.trim() : null;
}

function hasSameContent(first: string, second: string): boolean {
  const isFile = (path: string) => fs.statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  return isFile(first) && isFile(second) && fs.readFileSync(first).equals(fs.readFileSync(second));
}

for (const [method, pathIndex] of Object.entries(FILE_FUNCTIONS)) {
  const describe = (args: unknown[]) => {
    const path = args[pathIndex];
    if (typeof path !== "string" || (method === "rm" && !fs.existsSync(path))) return null;
    if (method === "rename" && /\/plans[/+]last\.json$/.test(path)) return describeStep(String(args[0]));
    if (method === "rename" && hasSameContent(String(args[0]), path)) return null;
    return describeFileEffect(method, relative(dir, resolve(path)), process.pid);
  };
  observeCalls(fs, `${method}Sync`, describe);
  observeCalls(fs.promises, method, describe);
}

observeCalls(Socket.prototype, "write", ([data], socket) => {
  const { remoteAddress, remotePort } = socket as Socket;
  const server = serverByAddress[`${remoteAddress}:${remotePort}`];
  return server === undefined ? null : describeRedisEffect(String(data), server);
});
observeCalls(process, "kill", ([, signal = "SIGTERM"]) =>
  signal === 0 || signal === "SIGCONT" ? null : `send ${String(signal)}`,
);
observeCalls(childProcess, "spawn", ([, , options]) =>
  (options as childProcess.SpawnOptions | undefined)?.detached ? "start a process" : null,
);
subscribe("http.client.response.finish", (message) => {
  const { path, host } = (message as { request: ClientRequest }).request;
  reportEffect(describeAgentEffect(path, host));
});

reportEffect("launch");
