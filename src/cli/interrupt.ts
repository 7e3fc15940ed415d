import { VedetteError } from "../errors.ts";
import type { Io } from "./io.ts";

/**
 * A signal that aborts at Ctrl-C, SIGTERM or a closed terminal, for commands that have something to put back
 * before they end. Its reason is the error to end with. Pressing Ctrl-C again changes nothing: all clean-up has
 * deadlines, and a master left frozen is worse than a second of waiting. `first` says what happens before the end.
 */
export function interruptible(io: Io, doing: string, first = "putting things back, a moment"): AbortSignal {
  const end = new AbortController();
  const interrupt = () => {
    if (end.signal.aborted) return;
    io.note(`interrupted: ${first}`);
    end.abort(new VedetteError(`${doing}: interrupted`));
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, interrupt);
  return end.signal;
}

/**
 * Aborts at the first Ctrl-C or SIGTERM, with the terminal, and when nobody reads any more (`vedette logs --follow | head`):
 * for commands that go on until then and end well.
 */
export function untilInterrupted(): AbortSignal {
  const end = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(name, () => end.abort());
  process.stdout.once("error", () => end.abort());
  return end.signal;
}
