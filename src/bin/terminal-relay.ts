import { runAsProcess } from "../terminal/io.ts";
import { runWithoutOwnTerminal } from "../terminal/terminal-relay.ts";

// The workstation sends signals to every process that has this variable. The command gets them from the relay.
const { VEDETTE_SESSION: _, ...env } = process.env;

/** Runs `node dist/terminal-relay.js COMMAND...`, with which a host's launcher keeps root's terminal from a command. */
export const ended = runAsProcess((command) => runWithoutOwnTerminal(command, env));
