import { shellQuote } from "../../base/shell-quote.ts";
import type { HostFile } from "../../render/systemd/host-units.ts";
import { readStandaloneScript } from "../../runtimes/control-plane/package-files.ts";
import type { SshSession } from "./ssh-session.ts";

/** Formats a line of a host script: a command, or a function from assets/provision-host.sh, with its arguments. */
export function formatCall(name: string, ...args: readonly (string | number)[]): string {
  return [name, ...args.map((arg) => shellQuote(String(arg)))].join(" ");
}

/** Formats the line that writes a file. `echo` is built into the shell, so the content appears in no process's arguments. */
export function formatFileWrite({ path, mode, owner, content }: HostFile): string {
  return `echo '${Buffer.from(content).toString("base64")}' | ${formatCall("write_file", path, mode, owner)}`;
}

/**
 * Runs lines of shell code as root, with the functions of assets/provision-host.sh, and returns their output. Stops at
 * the first line that fails.
 */
export function runHostScript(
  session: SshSession,
  action: string,
  lines: readonly string[],
): Promise<string> {
  // The shell parses the whole block before it runs any of it, so a truncated script does nothing.
  const input = `{\n${readStandaloneScript("provision-host.sh")}\n${lines.join("\n")}\n} </dev/null\n`;
  return session.run(action, ["sh", "-s"], { input });
}

/** Runs a script that changes the host. Only one such script runs on a host at a time. */
export async function changeHost(
  session: SshSession,
  action: string,
  lines: readonly string[],
): Promise<void> {
  await runHostScript(session, action, ["lock_host", ...lines]);
}

/** Runs an action for all hosts concurrently. Waits for all of them, and then throws the first error. */
export async function runOnAllHosts<Host, Result>(
  hosts: readonly Host[],
  action: (host: Host) => Promise<Result>,
): Promise<Result[]> {
  return (await Promise.allSettled(hosts.map(action))).map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}
