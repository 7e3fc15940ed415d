import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import * as z from "zod";
import type { House } from "../console/app.ts";
import type { Desk, Order, Proposed } from "../console/orders.ts";
import { VedetteError } from "../errors.ts";
import { consolePassword } from "../runtimes/state/companion-files.ts";
import { OrderFiles } from "../runtimes/order-files.ts";
import { readText } from "../runtimes/state/files.ts";
import { ownIdentity, type ProcessIdentity } from "../runtimes/state/identity.ts";
import { packageFile } from "../runtimes/state/package-root.ts";
import { CONSOLE, isPrivate, type ConsoleSettings } from "../topology/console.ts";
import type { Topology } from "../topology/model.ts";
import { tlsFilesOf } from "../topology/security.ts";
import { askVedette, commandLine } from "./steward-child.ts";

/** The surroundings that a console of this cluster works with, wherever it listens. */
export function houseOf(topology: Topology, place: ConsoleSettings): House {
  const password = passwordOf(topology);
  return {
    place,
    tls: isPrivate(place) ? null : () => certificateOf(topology),
    password,
    linkToken: () => deriveLinkToken(password(), ownIdentity()),
    desk: new OrderDesk(topology),
    ask: (...words) => askVedette(topology, ...words),
    findings: () => readFileSync(packageFile("docs/findings.md"), "utf8"),
  };
}

/**
 * Derives the token of the read-only share link. It is valid for one password and one console process, because a
 * browser that opens the link while the console is down sends the token to any process that has bound the port.
 */
export function deriveLinkToken(password: string, { pid, start, boot }: ProcessIdentity): string {
  return createHmac("sha256", password).update(`look ${pid} ${start} ${boot}`).digest("base64url");
}

/** Made where there is none; but a cluster that was deleted must not come back because somebody asks its console. */
function passwordOf({ stateDir }: Topology): House["password"] {
  let known = consolePassword(stateDir);
  return () => (known = existsSync(stateDir) ? consolePassword(stateDir) : known);
}

function certificateOf({ name, security: { tls } }: Topology): { cert: string; key: string } {
  const files = tls === null ? null : tlsFilesOf(tls, CONSOLE);
  const [cert, key] = files === null ? [null, null] : [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  throw new VedetteError(`serving the console of ${name} to other machines: it has no certificate`, {
    next: "vedette up makes one where vedette.yaml says `security: on`",
  });
}

const Answer = z.object({
  words: z.string(),
  question: z.object({ text: z.string(), answer: z.enum(["yes", "name", "name-by-hand"]) }).nullable(),
});

/** Has `vedette` itself propose and carry out what a page orders. */
export class OrderDesk extends OrderFiles implements Desk {
  async propose({ words }: Order): Promise<Proposed> {
    const { topology } = this;
    const command = commandLine(topology, [...words, "--dry-run", "--json"]);
    try {
      const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: topology.baseDir });
      return Answer.parse(JSON.parse(stdout));
    } catch (cause) {
      const said = (cause as { stderr?: unknown }).stderr;
      if (typeof said !== "string" || !said.includes("vedette: ")) throw cause;
      // Not as the cause: it has the whole command line.
      throw new VedetteError(said.slice(said.indexOf("vedette: ") + "vedette: ".length).trim());
    }
  }

  begin({ words, reason }: Order, by: string, isSure: boolean): string {
    const command = commandLine(this.topology, [...words, ...(isSure ? ["--yes"] : [])]);
    const isTold = words.some((word) => word.startsWith("--reason="));
    const env = { VEDETTE_FOR: by, ...(!isTold && reason !== "" && { VEDETTE_REASON: reason }) };
    return this.spawn({ words, by, reason }, command, env);
  }
}
