import type { WaitCause } from "../../../cluster/advice/node-causes.ts";
import type { NodeProcess } from "../../../cluster/snapshot.ts";
import type { LogLine } from "./log-lines.ts";

const WAIT_CAUSES = [
  "empty-data",
  "missing-data-dir",
  "outdated-files",
  "restart-hold",
  "password-rejected",
  "master-removed",
] as const satisfies WaitCause[];

/** The tokens that `log_event` in assets/lib/common.sh writes. The text after a token is only for display. */
export const SCRIPT_EVENTS = [
  "starting", // the last line before the script executes the server
  "fatal", // the script exits without starting a server
  "fatal:data", // the same, because the server must not load its data
  "waiting",
  ...WAIT_CAUSES.map((cause) => `waiting:${cause}` as const),
  // A pod's container runs without a server.
  "server-failed",
  "server-failed:startup",
  "server-stopped",
] as const;

/** What a node's shell script has reported. */
export interface ScriptEvent {
  token: (typeof SCRIPT_EVENTS)[number];
  text: string;
}

function parseTokenAndText(content: string): ScriptEvent | null {
  const [, word, text = ""] = /^\[([a-z:-]+)\] (.*)$/s.exec(content) ?? [];
  const token = SCRIPT_EVENTS.find((each) => each === word);
  return token === undefined ? null : { token, text };
}

/**
 * Returns the event in a line of a node's shell script, or null for any other line. A client can forge such a line
 * in the log of a data node that has loaded its data.
 */
export function parseScriptEvent(line: LogLine | null | undefined): ScriptEvent | null {
  return line?.pid === null ? parseTokenAndText(line.message) : null;
}

type Wait = Pick<NodeProcess, "reason" | "cause">;

/** Returns why a node waits, or null if the event is not a wait. */
export function toWait(event: ScriptEvent | null): Wait | null {
  if (event?.token === "waiting") return { reason: event.text };
  const cause = WAIT_CAUSES.find((each) => event?.token === `waiting:${each}`);
  return event === null || cause === undefined ? null : { reason: event.text, cause };
}

/** Parses a node's wait file, which holds the event that the start script has logged last. */
export function parseWaitFile(content: string): Wait {
  return toWait(parseTokenAndText(content.trim())) ?? { reason: content.trim() };
}

/** Returns true if a pod reports that its server has failed, during its startup or later. */
export function isServerFailure(event: ScriptEvent | null): boolean {
  return event?.token === "server-failed" || event?.token === "server-failed:startup";
}

/** Returns true if a pod reports that its server has failed or was stopped. */
export function isServerAbsence(event: ScriptEvent | null): boolean {
  return isServerFailure(event) || event?.token === "server-stopped";
}
