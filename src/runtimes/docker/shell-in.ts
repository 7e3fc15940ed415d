import { Readable } from "node:stream";
import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import type { Shell } from "../shell-data.ts";
import { SERVER } from "./archive.ts";
import type { Engine } from "./engine.ts";
import { frames } from "./multiplexed.ts";

const Created = z.object({ Id: z.string() });
const Ended = z.object({ ExitCode: z.number().nullable() });

/** A shell in a container that runs. */
export function shellIn(engine: Engine, container: string): Shell {
  return async (what, script, args) => {
  const doing = `${what} in ${container}`;
  const body = {
    AttachStdout: true,
    AttachStderr: true,
    User: `${SERVER.uid}:${SERVER.gid}`,
    Cmd: ["sh", "-c", script, "vedette", ...args],
  };
  const created = await engine.json("POST", `/containers/${container}/exec`, { doing, body });
  const { Id } = Created.parse(created);
  const output = await engine.stream("POST", `/exec/${Id}/start`, {
    doing,
    body: { Detach: false, Tty: false },
  });
  return Readable.from(stdoutOf(engine, Id, doing, output), { objectMode: false });
};
}

async function* stdoutOf(
  engine: Engine,
  id: string,
  doing: string,
  output: Readable,
): AsyncGenerator<Buffer> {
  let complaints = "";
  for await (const { source, bytes } of frames(output)) {
    if (source === "stdout") yield bytes;
    else complaints = (complaints + bytes.toString("utf8")).slice(-2_000);
  }
  const { ExitCode } = Ended.parse(await engine.json("GET", `/exec/${id}/json`, { doing }));
  if (ExitCode !== 0) throw new VedetteError(`${doing}: ${complaints.trim() || `it ended with ${ExitCode}`}`);
}
