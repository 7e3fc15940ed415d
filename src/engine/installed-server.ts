import type { InstalledServerBuild } from "../cluster/versions/server-build.ts";
import type { Context } from "./context.ts";
import { runBinary } from "./run-binary.ts";

/**
 * Returns the product, version and build of the server that nodes would start with: the one in the image, or
 * the one installed on this host.
 */
export async function detectInstalledServerBuild(
  { runtime }: Context,
  action?: string,
): Promise<InstalledServerBuild> {
  const step = "checking the server version";
  const binary = await runtime.binaries.resolve("redis-server");
  const output = await runBinary(action === undefined ? step : `${action}: ${step}`, binary, ["--version"]);
  return parseServerVersion(output);
}

/** Returns the installed server of each host, by host name. Empty if all nodes use the same installation. */
export async function detectServerBuildsByHost({
  runtime,
}: Context): Promise<Map<string, InstalledServerBuild>> {
  const outputs = (await runtime.binaries.getVersionsByHost?.()) ?? [];
  return new Map([...outputs].map(([hostName, output]) => [hostName, parseServerVersion(output)]));
}

function parseServerVersion(output: string): InstalledServerBuild {
  const getField = (name: string) => new RegExp(`\\b${name}=(\\S+)`).exec(output)?.[1] ?? null;
  const name = /^\w+/.exec(output)?.[0] ?? "Redis";
  // Valkey 7.2 prints "Server v=7.2.5".
  return { product: name === "Server" ? "Valkey" : name, version: getField("v"), build: getField("build") };
}
