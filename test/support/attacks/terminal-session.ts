import { spawn } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";
import { waitFor } from "../wait-timeout.ts";

/** A Perl program that types `INJECTED` and a newline into every terminal that it can reach. */
export const TYPE_INTO_TERMINALS =
  'open(T, "+<", "/dev/tty"); for $fd (*T, *STDIN, *STDOUT, *STDERR) { ioctl($fd, 0x5412, $_) for split //, "INJ" . "ECTED\\n" }';

/** A bash command that prints the first line that is waiting in the terminal's input, as `pending=[LINE]`. */
export const PRINT_PENDING_INPUT = 'read -r -t 0.2 line; echo "pending=[$line]"';

/**
 * Runs a bash command line in a new terminal. Needs the `script` of util-linux.
 * @param variables environment variables besides `PATH` and `HOME`, which they can replace
 */
export function openTerminal(line: string, cwd: string, variables: NodeJS.ProcessEnv = {}) {
  const env = {
    PATH: process.env["PATH"],
    HOME: process.env["HOME"],
    ...variables,
    SHELL: "/bin/bash",
    TERM: "xterm",
  };
  const child = spawn("script", ["-qec", `stty cols 120 rows 40; ${line}`, "/dev/null"], { cwd, env });
  onTestFinished(() => void child.kill());
  const closed = once(child, "close");
  let output = "";
  let matchedUpTo = 0;
  let hasExited = false;
  child.on("close", () => (hasExited = true));
  child.stdout.on("data", (chunk) => (output += String(chunk)));
  return {
    /**
     * Types keys once the terminal shows `text` after the text of the previous call. Throws if the command line
     * finishes without showing it.
     */
    async typeAfter(text: string, keys: string, timeoutMs = 60_000): Promise<void> {
      const isShown = () => output.includes(text, matchedUpTo);
      await waitFor(`the terminal to show ${text}`, async () => hasExited || isShown(), {
        timeoutMs,
        intervalMs: 50,
        describeState: () => output,
      });
      if (!isShown()) throw new Error(`the terminal closed before it showed ${text}:\n${output}`);
      matchedUpTo = output.indexOf(text, matchedUpTo) + text.length;
      child.stdin.write(keys);
    },
    /** Closes the terminal, as a lost connection does. */
    hangUp: () => void child.kill("SIGKILL"),
    /** Waits until the command line has finished, and returns all that the terminal has shown. */
    readAll: () => closed.then(() => output),
  };
}
