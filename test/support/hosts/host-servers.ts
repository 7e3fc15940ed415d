import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname } from "node:path";
import type { CurrentServer } from "../servers/current-servers.ts";
import { spawnOnHost } from "./test-hosts.ts";

const SERVER_INSTALL_DIR = "/opt/test-server";
/** The value of `binaries` that selects the server that `copyServerToHost` has installed. */
export const COPIED_SERVER_BINARIES = `${SERVER_INSTALL_DIR}/bin`;

/** Copies a server and its libraries to a host, and replaces any earlier copy. */
export async function copyServerToHost(server: CurrentServer, host: string): Promise<void> {
  const pack = spawn("sh", ["-c", "tar -c bin lib/*.so*"], { cwd: dirname(server.binDir) });
  const dir = SERVER_INSTALL_DIR;
  const unpack = spawnOnHost(host, [
    "sh",
    "-ec",
    `rm -rf ${dir}; mkdir ${dir}; tar -xoC ${dir}; chmod -R go-w ${dir}; sync -f ${dir}`,
  ]);
  pack.stdout.pipe(unpack.stdin);
  await once(unpack, "exit");
  if (unpack.exitCode !== 0) throw new Error(`copying ${server.binDir} to ${host} failed`);
}
