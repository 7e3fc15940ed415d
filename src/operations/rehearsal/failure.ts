import { complaintOfEnd, type LastWords } from "../../runtimes/logs/complaints.ts";
import { parseLogLine } from "../../runtimes/logs/log-lines.ts";
import { impaired } from "./needs.ts";
import { END_OF_CHECK } from "./trial-conf.ts";

/** The output that assets/rehearse.sh kept of a trial: what the server said, what its clients were told; absent = not reached. */
export type Heard = Partial<Record<(typeof PARTS)[number], string>>;

const PARTS = ["checked", "started", "stranger", "replies", "restarted", "kept", "replicated"] as const;

/**
 * The ways in which a configuration can fail, worst first:
 * - `refused`: the server does not start with it;
 * - `open`: everybody is let in though there is a password;
 * - `locked`: Vedette, a replica or a Sentinel cannot send what it must;
 * - `unwritable`: the server cannot start from what it writes back itself;
 * - `forgets`: a key is gone after an orderly restart;
 * - `impaired`: the cluster runs, and some commands of Vedette do not work.
 */
export const FAILURES = ["refused", "open", "locked", "unwritable", "forgets", "impaired"] as const;
export type FailureKind = (typeof FAILURES)[number];

export interface Failure extends LastWords {
  kind: FailureKind;
}

/** The trials' stories by name, from what the script printed. */
export function heardIn(printed: string): Map<string, Heard> {
  const trials = new Map<string, Heard>();
  let heard: string[] = [];
  const end = () => heard.join("\n").trim();
  let finish = () => {};
  for (const line of printed.split("\n")) {
    const [, trial, part] = /^(\S+) (\w+)$/.exec(line) ?? [];
    const known = PARTS.find((each) => each === part);
    if (trial === undefined || known === undefined) {
      heard.push(line.slice(2));
      continue;
    }
    finish();
    heard = [];
    finish = () => trials.set(trial, { ...trials.get(trial), [known]: end() });
  }
  finish();
  return trials;
}

/** The failures in a trial; none when the configuration can be used. */
export function failuresIn(heard: Heard, hasPassword: boolean): Failure[] {
  const unread = heard.checked === undefined ? null : complaint(heard.checked);
  if (unread !== null && !(unread.line ?? "").includes(END_OF_CHECK)) return [{ kind: "refused", ...unread }];
  if (heard.replies === undefined) return [{ kind: "refused", ...complaint(heard.started ?? "") }];
  const failures: Failure[] = [];
  if (hasPassword && !/^NOAUTH\b/.test(heard.stranger ?? ""))
    failures.push({ kind: "open", words: "clients without a password are let in", line: null });
  const errors = errorsIn(heard.replies);
  const limits = errors.filter((words) => impaired(namesIn(words)).length > 0);
  const locks = errors.filter((words) => !limits.includes(words));
  failures.push(...locks.map((words): Failure => ({ kind: "locked", words, line: null })));
  if (heard.kept === undefined) failures.push({ kind: "unwritable", ...complaint(heard.restarted ?? "") });
  else if (!/^(?:"kept"|PONG)$/m.test(heard.kept))
    failures.push({ kind: "forgets", words: "a key that was written is gone after a restart", line: null });
  // Any failure above would also break replication, and describes the cause better.
  if (failures.length === 0 && heard.replicated !== undefined && heard.replicated !== "synced")
    failures.push({
      kind: "locked",
      words: `a replica cannot sync: ${findSyncError(heard.replicated)}`,
      line: null,
    });
  // One for all: whoever is to blame for the first is left out then, and would hide the others.
  if (limits.length > 0)
    failures.push({ kind: "impaired", words: impaired(limits.flatMap(namesIn)).join(", "), line: null });
  return failures;
}

/** The command that ACL DRYRUN does not know or does not allow: `Command 'EVAL' not found`, `… run the 'memory|usage' command`. */
function namesIn(words: string): string[] {
  const name = /Command '([^']+)' not found|permissions to run the '([^'|]+)/.exec(words);
  return name === null ? [] : [(name[1] ?? name[2] ?? "").toUpperCase()];
}

/** Errors that say nothing of the configuration: there is no script to end, and old servers have no ACL DRYRUN. */
const HARMLESS = /^(?:NOTBUSY|EXECABORT)\b|\bunknown subcommand\b.*'DRYRUN'/i;

function errorsIn(replies: string): string[] {
  // ACL DRYRUN says no in a text and not in an error.
  const said = /^(?:\d+\) )?(?:\(error\) |AUTH failed: |"(?=[^"]* has no permissions ))(.*?)"?$/gm;
  const errors = [...replies.matchAll(said)].map(([, words = ""]) => words.trim());
  return [...new Set(errors)].filter((words) => !HARMLESS.test(words));
}

/** Picks the line of a replica's log that best explains why it did not sync. */
function findSyncError(log: string): string {
  const messages = log.split("\n").map((line) => parseLogLine("", line, null).message);
  return (
    messages.find((message) => /\b(?:NOPERM|NOAUTH|WRONGPASS|ERR)\b/.test(message)) ?? messages.at(-1) ?? ""
  );
}

/** Why a server ended. */
function complaint(said: string): LastWords {
  const lines = said.split("\n").map((line) => parseLogLine("", line, null));
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message;
  return complaintOfEnd(lines) ?? { words: last ?? "it ended without a word", line: null };
}
