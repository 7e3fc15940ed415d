import { createHash } from "node:crypto";
import { homedir } from "node:os";
import { join } from "node:path";
import * as z from "zod";
import { UsageError } from "../../errors.ts";
import { textOrNull, jsonOrNull } from "../file-reads.ts";

const DEFAULT_SOCKET = "/var/run/docker.sock";

/**
 * The socket of the engine that `docker` itself would use: DOCKER_HOST, else the context of DOCKER_CONTEXT or of the
 * client's configuration, else the system's.
 *
 * @throws UsageError for an engine on another machine: it would not see the configuration files that we write here
 */
export function engineSocket(env: NodeJS.ProcessEnv): string {
  const host = env["DOCKER_HOST"] || contextHost(env) || `unix://${DEFAULT_SOCKET}`;
  if (host.startsWith("unix://")) return host.slice("unix://".length);
  throw new UsageError(
    `looking for Docker: its engine is at ${host}, and Vedette works with one of this machine`,
    {
      next: "unset DOCKER_HOST, or choose another context with `docker context use default`; on the other machine run Vedette there",
    },
  );
}

const ClientConfig = z.object({ currentContext: z.string() });
const Context = z.object({ Endpoints: z.object({ docker: z.object({ Host: z.string() }) }) });

/** The address that the current context has; null for the default one, which has none. */
function contextHost(env: NodeJS.ProcessEnv): string | null {
  const dir = env["DOCKER_CONFIG"] || join(homedir(), ".docker");
  // A client that was never configured has no such files.
  const read = (...path: string[]) => jsonOrNull(textOrNull(join(dir, ...path)));
  const name = env["DOCKER_CONTEXT"] || ClientConfig.safeParse(read("config.json")).data?.currentContext;
  if (!name || name === "default") return null;
  const id = createHash("sha256").update(name).digest("hex");
  const context = Context.safeParse(read("contexts", "meta", id, "meta.json"));
  if (context.success) return context.data.Endpoints.docker.Host;
  throw new UsageError(`looking for Docker: its context ${name} has no address`, {
    next: "choose another with `docker context use default`",
  });
}
