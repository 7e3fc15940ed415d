import { fstatSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable } from "node:stream";
import { tryOrNull } from "../base/errors.ts";

// The side of a command that `runWithoutOwnTerminal` has started.

/** The variable that holds the `RelaySettings` as JSON. */
export const RELAY_ENV = "VEDETTE_RELAY";
/** The socket to the relay. It carries the requests for a prompt's input, and that input. */
export const RELAY_FD = 3;
export const RAW_MODE_ON = "+";
const RAW_MODE_OFF = "-";

/** What the relay tells its command. */
export interface RelaySettings {
  /** The user to switch to, or null if the command starts without privileges. */
  uid: number | null;
  /** True if stdout leads to a terminal. */
  terminal: boolean;
  /** True if stdin is not a terminal, but the relay sends the keys for a prompt. */
  relaysPrompts: boolean;
}

let promptInput: Readable | null = null;

/** Connects to the relay that has started this process, and returns its settings. Returns null if there is none. */
export function connectToRelay(): RelaySettings | null {
  const text = process.env[RELAY_ENV];
  delete process.env[RELAY_ENV];
  if (text === undefined || tryOrNull(() => fstatSync(RELAY_FD).isSocket()) !== true) return null;
  const settings = JSON.parse(text) as RelaySettings;
  const socket = new Socket({ fd: RELAY_FD }).unref();
  // The relay was killed. As after a lost terminal, an operation stops cleanly and a command that follows exits.
  socket.on("error", () => {}).once("close", () => process.kill(0, "SIGHUP"));
  const setRawMode = (isOn: boolean) => {
    socket.write(isOn ? RAW_MODE_ON : RAW_MODE_OFF);
    return isOn ? socket.ref() : socket.unref();
  };
  if (settings.relaysPrompts) promptInput = Object.assign(socket, { isTTY: true, setRawMode });
  return settings;
}

/** Returns the stream from which a prompt reads its keys. */
export function getPromptInput(): Readable {
  return promptInput ?? process.stdin;
}
