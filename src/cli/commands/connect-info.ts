import { UsageError } from "../../errors.ts";
import { connectInfoJson, connectInfo, type ConnectInfo } from "../../operations/inspect/connect-info.ts";
import { CLIENTS } from "../../render/clients/catalog.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openAnyway } from "../open.ts";
import { clientNotes, printConnectInfo } from "../print/connect-info.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const wanted = options.client === undefined ? null : clientNamed(options.client);
  const info: ConnectInfo = await connectInfo(openAnyway(io, options));
  if (options.json) {
    json(io, connectInfoJson(info, wanted));
    return 0;
  }
  // Beside the code, which goes into a file.
  for (const note of clientNotes(info)) io.note(note);
  io.out(wanted === null ? printConnectInfo(info, io.colours) : wanted.render(info.cluster));
  return 0;
}

function clientNamed(name: string) {
  const client = CLIENTS.find((each) => each.name === name);
  if (client !== undefined) return client;
  throw new UsageError(`reading --client ${name}: there is no such client`, {
    next: `it takes ${CLIENTS.map((each) => each.name).join(", ")}`,
  });
}
