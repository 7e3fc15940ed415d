import { Readable } from "node:stream";
import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import type { ContainerShell } from "../shared/node-data/shell-node-data.ts";
import { SERVER_FILE_OWNER } from "./container-files.ts";
import { dockerCreateResponseSchema, type DockerEngine } from "./docker-engine.ts";
import { decodeDockerFrames } from "./multiplexed-stream.ts";

const execInspectSchema = z.object({ ExitCode: z.number().nullable() });

/** Returns a shell that runs scripts in a running container. */
export function createContainerShell(engine: DockerEngine, container: string): ContainerShell {
  return async (description, script, args) => {
    const action = `${description} in ${container}`;
    const body = {
      AttachStdout: true,
      AttachStderr: true,
      User: `${SERVER_FILE_OWNER.uid}:${SERVER_FILE_OWNER.gid}`,
      Cmd: ["sh", "-c", script, "vedette", ...args],
    };
    const created = await engine.json("POST", `/containers/${container}/exec`, { action, body });
    const { Id } = dockerCreateResponseSchema.parse(created);
    const output = await engine.stream("POST", `/exec/${Id}/start`, {
      action,
      body: { Detach: false, Tty: false },
    });
    return Readable.from(streamExecOutput(engine, Id, action, output), { objectMode: false });
  };
}

async function* streamExecOutput(
  engine: DockerEngine,
  id: string,
  action: string,
  output: Readable,
): AsyncGenerator<Buffer> {
  let stderr = "";
  for await (const { source, bytes } of decodeDockerFrames(output)) {
    if (source === "stdout") yield bytes;
    else stderr = (stderr + bytes.toString("utf8")).slice(-2_000);
  }
  const { ExitCode } = execInspectSchema.parse(await engine.json("GET", `/exec/${id}/json`, { action }));
  if (ExitCode !== 0) throw new VedetteError(`${action}: ${stderr.trim() || `exit code ${ExitCode}`}`);
}
