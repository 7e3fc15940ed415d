import { UsageError } from "../../base/errors.ts";
import { toConnectInfoJson, fetchConnectInfo, type ConnectInfo } from "./connect-info.ts";
import { CLIENT_SNIPPETS } from "./snippets/client-snippets.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { getConnectInfoWarnings, renderConnectInfo } from "./render-connect-info.ts";

/** Implements `vedette connect-info`: prints client connection settings, or example code with `--client`. */
export async function runConnectInfoCommand({ io, options }: Invocation): Promise<number> {
  const client = options.client === undefined ? null : requireClientGuide(options.client);
  const info: ConnectInfo = await fetchConnectInfo(openPasswordOptionalContext(io, options));
  if (options.json) {
    printJson(io, toConnectInfoJson(info, client));
    return 0;
  }
  // Notes go to stderr, because the code on stdout may be redirected to a file.
  for (const note of getConnectInfoWarnings(info)) io.log(note);
  io.out(client === null ? renderConnectInfo(info, io.colors) : client.render(info.cluster));
  return 0;
}

function requireClientGuide(name: string) {
  const client = CLIENT_SNIPPETS.find((each) => each.name === name);
  if (client !== undefined) return client;
  throw new UsageError(`reading --client ${name}: unknown client`, {
    next: `use one of: ${CLIENT_SNIPPETS.map((each) => each.name).join(", ")}`,
  });
}
