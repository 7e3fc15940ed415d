import type { Installed } from "../../cluster/build.ts";
import type { Context } from "../context.ts";
import { runProgram } from "../programs.ts";

/** The server with which nodes would start now: that of the image, or the one that is installed here. */
export async function installedServer({ runtime }: Context, doing?: string): Promise<Installed> {
  const asking = "asking the server for its version";
  const program = await runtime.program("redis-server");
  const said = await runProgram(doing === undefined ? asking : `${doing}: ${asking}`, program, ["--version"]);
  const word = (name: string) => new RegExp(`\\b${name}=(\\S+)`).exec(said)?.[1] ?? null;
  const name = /^\w+/.exec(said)?.[0] ?? "Redis";
  // Valkey 7.2 prints "Server v=7.2.5".
  return { product: name === "Server" ? "Valkey" : name, version: word("v"), build: word("build") };
}
