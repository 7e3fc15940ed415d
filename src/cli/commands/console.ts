import { serveConsole } from "../../console/serve.ts";
import { UsageError } from "../../errors.ts";
import { renewConsolePassword } from "../../runtimes/state/companion-files.ts";
import { ownAddresses } from "../../runtimes/own-addresses.ts";
import { identify } from "../../runtimes/state/identity.ts";
import { CONSOLE, consoleUrl, isLoginRequired, type ConsoleSettings } from "../../topology/console.ts";
import { isWildcard } from "../../topology/names.ts";
import type { Invocation } from "../command.ts";
import { deriveLinkToken, houseOf } from "../console-house.ts";
import { untilInterrupted, type Io } from "../io.ts";
import { openAnyway } from "../open.ts";
import { openInBrowser } from "../open-in-browser.ts";

/** Where there is none beside the cluster. */
const HERE: ConsoleSettings = { bind: "127.0.0.1", port: 6500 };

/** Leads to the console that runs beside the cluster; where none does, or another port is asked for, it is served until Ctrl-C. */
export async function run({ io, options }: Invocation): Promise<number> {
  const ctx = openAnyway(io, options);
  const { topology, runtime } = ctx;
  if (options.newPassword === true) {
    renewConsolePassword(topology.stateDir);
    io.note("  all who were logged in have to do it again, and links to look are over");
  }
  const place = topology.console ?? HERE;
  const beside = (await runtime.companions.inspect()).find(
    ({ node, pid }) => node === CONSOLE && pid !== null,
  );
  const running = beside?.pid == null ? null : identify(beside.pid);
  const needsLogin = isLoginRequired(place, topology.security);
  if (options.port === undefined && beside !== undefined && running !== null) {
    const password = houseOf(topology, place).password();
    tell(io, beside.url, place, password, needsLogin ? deriveLinkToken(password, running) : null);
    if (io.terminal) openInBrowser(beside.url);
    return 0;
  }
  const port = options.port === undefined ? place.port : Number(options.port);
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new UsageError(`reading --port ${options.port}: it takes a number from 0 to 65535`);
  const house = houseOf(topology, { ...place, port });
  await serveConsole(ctx, house, untilInterrupted(), (url) => {
    // A cluster that was never started has no place for it yet.
    if (runtime.wasStarted()) tell(io, url, place, house.password(), needsLogin ? house.linkToken() : null);
    else io.out(url);
    io.note("  Ctrl-C ends the console, and nothing else");
  });
  return 0;
}

function tell(io: Io, url: string, place: ConsoleSettings, password: string, linkToken: string | null): void {
  io.out(url);
  io.note(`  password   ${password}`);
  // The address of one that listens on all is this machine's own.
  const [own] = isWildcard(place.bind) ? ownAddresses() : [];
  const elsewhere = own === undefined ? url : consoleUrl({ bind: own, port: Number(new URL(url).port) });
  io.note(
    linkToken === null
      ? `  to give orders; everybody on this machine may look, and ${url}/wall is for a screen on the wall`
      : `  read-only link, valid until the console restarts: ${elsewhere}/look/${linkToken}`,
  );
}
