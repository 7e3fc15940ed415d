import { randomUUID } from "node:crypto";
import { once, setMaxListeners } from "node:events";
import { createReadStream, lstatSync, readdirSync } from "node:fs";
import { createServer } from "node:net";
import { userInfo } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { tryOrNull } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import { getServerAgentSocket, HOST_USER } from "../../render/systemd/host-layout.ts";
import type { Workspace, WorkspaceOpener, WorkspaceOptions } from "../interface/workspace.ts";
import { connectToServerAgent } from "./server-agent.ts";

/**
 * Returns the function that opens a workspace on this host. Returns undefined unless this process runs as `vedette`:
 * a workstation or a simulated host has no server user. It does not test for the socket, so that a missing server agent
 * is an error and never makes Redis run as `vedette`.
 */
export function findWorkspaceOpener({ name }: Pick<Topology, "name">): WorkspaceOpener | undefined {
  if (tryOrNull(() => userInfo().username) !== HOST_USER) return undefined;
  return (options) => openServerWorkspace(getServerAgentSocket(name), options);
}

/** Opens a workspace through the server agent that listens at `socketPath`. */
export async function openServerWorkspace(
  socketPath: string,
  { holdsData, signal }: WorkspaceOptions,
): Promise<Workspace> {
  signal?.throwIfAborted();
  const id = randomUUID();
  const connection = new AbortController();
  setMaxListeners(0, connection.signal); // each call in progress adds one
  const disconnect = () => {
    signal?.removeEventListener("abort", disconnect);
    connection.abort();
  };
  signal?.addEventListener("abort", disconnect);
  const { workspaces } = connectToServerAgent(socketPath, connection.signal);
  const lifetime = await workspaces.open(id, holdsData).catch((error: unknown) => {
    disconnect();
    throw error;
  });
  lifetime.on("error", () => {}); // if the server agent exits, the calls fail

  const upload = async (dir: string, name: string): Promise<void> => {
    const path = join(dir, name);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isFile() === true) await workspaces.write(createReadStream(path), id, name, stats.size);
    else if (stats?.isDirectory() === true)
      for (const entry of readdirSync(path)) await upload(dir, join(name, entry));
  };
  const close = async (): Promise<void> => {
    await workspaces.close(id).catch(() => {});
    disconnect();
  };
  return {
    upload,
    download: async (dir, name) => writeStreamToFile(await workspaces.read(id, name), join(dir, name)),
    run: (command) => workspaces.run(id, command),
    async forwardSocket(path, name) {
      const server = createServer((client) => {
        workspaces
          .connect(client, id, name)
          .then((replies) => pipeline(replies, client))
          .catch(() => client.destroy());
      });
      connection.signal.throwIfAborted();
      await once(server.listen({ path, signal: connection.signal }), "listening");
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}
