import { spawn } from "node:child_process";
import { constants } from "node:os";
import { VedetteError } from "../base/errors.ts";
import type { ConnectionCredentials } from "../redis/access.ts";
import type { BinaryInvocation } from "../runtimes/runtime.ts";

type NodeAddress = Parameters<BinaryInvocation["getAddress"]>[0];

export interface RedisCliCommand {
  binary: string;
  args: string[];
  env: NodeJS.ProcessEnv;
}

/**
 * Builds the redis-cli command line for a node. The password is passed in the environment, because every user
 * on the host can read a process's arguments.
 */
export function buildRedisCliCommand(
  binary: BinaryInvocation,
  node: NodeAddress,
  { username, password }: ConnectionCredentials,
  args: readonly string[],
): RedisCliCommand {
  const { host, port } = binary.getAddress(node);
  const { REDISCLI_AUTH: _inherited, ...env } = process.env;
  const user = username === null ? [] : ["--user", username];
  return {
    binary: binary.path,
    args: [...binary.args, "-h", host, "-p", String(port), ...binary.tlsArgs, ...user, ...args],
    env: password === null ? env : { ...env, REDISCLI_AUTH: password },
  };
}

/**
 * Runs redis-cli attached to the terminal and returns its exit code, or 128 plus the signal number, as a
 * shell does.
 *
 * @param forwardedSignals the signals that end redis-cli, for a caller that handles them and so survives them
 */
export async function runRedisCli(
  command: RedisCliCommand,
  forwardedSignals: readonly NodeJS.Signals[] = [],
): Promise<number> {
  // Ctrl-C reaches both processes. Let redis-cli handle it, and keep running until redis-cli exits.
  const ignore = () => {};
  process.on("SIGINT", ignore);
  const child = spawn(command.binary, command.args, { stdio: "inherit", env: command.env });
  const forward = (signal: NodeJS.Signals) => void child.kill(signal);
  for (const name of forwardedSignals) process.on(name, forward);
  try {
    return await new Promise<number>((resolve, reject) => {
      child.once("error", (cause) => reject(new VedetteError(`starting ${command.binary}`, { cause })));
      child.once("exit", (code, signal) =>
        resolve(signal === null ? (code ?? 1) : 128 + constants.signals[signal]),
      );
    });
  } finally {
    process.off("SIGINT", ignore);
    for (const name of forwardedSignals) process.off(name, forward);
  }
}
