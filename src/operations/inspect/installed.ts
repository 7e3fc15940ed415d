import type { InstalledServer } from "../../cluster/build.ts";
import type { Context } from "../context.ts";
import { runBinary } from "../programs.ts";

/** The server with which nodes would start now: that of the image, or the one that is installed here. */
export async function detectInstalledServer({ runtime }: Context, action?: string): Promise<InstalledServer> {
  const step = "asking the server for its version";
  const binary = await runtime.resolveBinary("redis-server");
  const output = await runBinary(action === undefined ? step : `${action}: ${step}`, binary, ["--version"]);
  const getField = (name: string) => new RegExp(`\\b${name}=(\\S+)`).exec(output)?.[1] ?? null;
  const name = /^\w+/.exec(output)?.[0] ?? "Redis";
  // Valkey 7.2 prints "Server v=7.2.5".
  return { product: name === "Server" ? "Valkey" : name, version: getField("v"), build: getField("build") };
}
