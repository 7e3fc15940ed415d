import { request, type IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { createHash } from "node:crypto";
import { homedir } from "node:os";
import { join } from "node:path";
import * as z from "zod";
import { getErrorCode, VedetteError, UsageError } from "../../base/errors.ts";
import { advise, shell, type Advice } from "../../base/remedy.ts";
import { tryParseJson, tryReadText } from "../../base/file-reads.ts";

/** An error response from the Docker engine. */
export class DockerEngineError extends VedetteError {
  constructor(
    action: string,
    /** The HTTP status code. */
    readonly status: number,
    message: string,
  ) {
    super(`${action}: ${message}`);
  }
}

/** Returns the result of a Docker request, or null if the object does not exist (HTTP 404). */
export async function nullIfNotFound<T>(pending: Promise<T>): Promise<T | null> {
  try {
    return await pending;
  } catch (error) {
    if (error instanceof DockerEngineError && error.status === 404) return null;
    throw error;
  }
}

/** Deletes a container, even a running one, or an unused volume or network. */
export async function removeDockerResource(
  engine: Pick<DockerEngine, "json">,
  kind: "container" | "volume" | "network",
  name: string,
): Promise<void> {
  const forced = kind === "container" && { query: { force: true } };
  await engine.json("DELETE", `/${kind}s/${name}`, { action: `deleting ${kind} ${name}`, ...forced });
}

/** The engine's response to a create request. */
export const dockerCreateResponseSchema = z.object({ Id: z.string() });

interface EngineRequestOptions {
  /** The action that the request is part of, for error messages. */
  action: string;
  query?: Record<string, string | number | boolean>;
  body?: unknown;
  /** A tar archive to send instead of a JSON body. */
  archive?: Buffer | Readable;
  signal?: AbortSignal;
  /** The inactivity timeout, in ms. */
  timeoutMs?: number;
}

/** The oldest supported Docker Engine, which every maintained distribution provides. */
export const MIN_DOCKER_VERSION = "20.10";
/** The API version of `MIN_DOCKER_VERSION`. */
const MIN_API_VERSION = "1.41";
/**
 * The newest API version whose responses this client knows. If an engine has dropped it, the engine's oldest
 * supported version is used.
 */
const MAX_API_VERSION = "1.47";

const REQUEST_TIMEOUT_MS = 30_000;

/** A client for the Docker Engine HTTP API on a Unix socket. */
export class DockerEngine {
  private version: Promise<string> | null = null;

  constructor(readonly socket: string) {}

  async json(
    method: "GET" | "POST" | "DELETE",
    path: string,
    options: EngineRequestOptions,
  ): Promise<unknown> {
    const text = (await buffer(await this.stream(method, path, options))).toString("utf8");
    return text.trim() === "" ? null : JSON.parse(text);
  }

  /**
   * Sends a request and returns the response stream.
   *
   * @throws `DockerEngineError` for an error response, or `VedetteError` if the engine is unreachable
   */
  async stream(
    method: "GET" | "POST" | "PUT" | "DELETE",
    path: string,
    options: EngineRequestOptions,
  ): Promise<IncomingMessage> {
    this.version ??= this.negotiateVersion(options.timeoutMs || REQUEST_TIMEOUT_MS).catch(
      (error: unknown) => {
        this.version = null; // retry next time, because the engine may be up by then
        throw error;
      },
    );
    return this.send(method, `/v${await this.version}${path}`, options);
  }

  private async negotiateVersion(timeoutMs: number): Promise<string> {
    const action = "checking the Docker version";
    const body = await buffer(await this.send("GET", "/version", { action, timeoutMs }));
    const response = JSON.parse(body.toString("utf8")) as {
      ApiVersion?: string;
      MinAPIVersion?: string;
      Version?: string;
    };
    const newest = response.ApiVersion ?? "0";
    if (isOlder(newest, MIN_API_VERSION)) {
      throw new VedetteError(
        `${action}: Docker Engine ${response.Version ?? "?"} supports API version ${newest}, but ${MIN_API_VERSION} or newer is required`,
        {
          next: `upgrade Docker to ${MIN_DOCKER_VERSION} or newer`,
        },
      );
    }
    const preferred = isOlder(newest, MAX_API_VERSION) ? newest : MAX_API_VERSION;
    const oldest = response.MinAPIVersion ?? preferred;
    return isOlder(preferred, oldest) ? oldest : preferred;
  }

  private send(method: string, path: string, options: EngineRequestOptions): Promise<IncomingMessage> {
    const query = new URLSearchParams(
      Object.entries(options.query ?? {}).map(([name, value]): [string, string] => [name, String(value)]),
    );
    return new Promise((resolve, reject) => {
      const httpRequest = request(
        {
          socketPath: this.socket,
          method,
          path: options.query === undefined ? path : `${path}?${query.toString()}`,
          headers: buildHeaders(options),
          timeout: options.timeoutMs ?? REQUEST_TIMEOUT_MS,
          ...(options.signal && { signal: options.signal }),
        },
        (response) => {
          if ((response.statusCode ?? 500) < 400) resolve(response);
          else readEngineError(options.action, response).then(reject, reject);
        },
      );
      httpRequest.once("timeout", () => httpRequest.destroy(new Error("the request timed out")));
      httpRequest.once("error", (error) =>
        reject(createUnreachableError(options.action, this.socket, error)),
      );
      if (options.archive instanceof Readable) {
        options.archive.once("error", (error) => httpRequest.destroy(error));
        options.archive.pipe(httpRequest);
      } else
        httpRequest.end(
          options.archive ?? (options.body === undefined ? undefined : JSON.stringify(options.body)),
        );
    });
  }
}

function buildHeaders({ archive, body }: EngineRequestOptions): Record<string, string> {
  if (archive !== undefined) return { host: "docker", "content-type": "application/x-tar" };
  return body === undefined ? { host: "docker" } : { host: "docker", "content-type": "application/json" };
}

const errorResponseSchema = z.object({ message: z.string() });

async function readEngineError(action: string, response: IncomingMessage): Promise<DockerEngineError> {
  const text = (await buffer(response)).toString("utf8");
  const message = errorResponseSchema.safeParse(tryParseJson(text)).data?.message ?? text;
  return new DockerEngineError(action, response.statusCode ?? 500, message.trim());
}

const SOCKET_ERROR_HINTS: Record<string, Advice> = {
  ENOENT: advise`install Docker (${shell`sudo apt-get install docker.io docker-compose`}) and start it, or use --runtime local`,
  ECONNREFUSED: advise`start Docker with ${shell`sudo systemctl start docker`}`,
  EACCES: advise`join the docker group with ${shell`sudo usermod -aG docker "$USER"`} and start a new login session, or run Vedette as root in a directory that root owns`,
};

function createUnreachableError(action: string, socket: string, cause: Error): VedetteError {
  const code = getErrorCode(cause) ?? "";
  const reason =
    code === "EACCES"
      ? `you do not have permission to use the Docker socket ${socket}`
      : code === "ENOENT" || code === "ECONNREFUSED"
        ? `cannot connect to the Docker engine at ${socket}`
        : `the request to Docker at ${socket} failed`;
  const next = SOCKET_ERROR_HINTS[code];
  return new VedetteError(`${action}: ${reason}`, { cause, ...(next !== undefined && { next }) });
}

function isOlder(version: string, than: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [otherMajor = 0, otherMinor = 0] = than.split(".").map(Number);
  return major < otherMajor || (major === otherMajor && minor < otherMinor);
}

const DEFAULT_SOCKET = "/var/run/docker.sock";

/**
 * Returns the socket that the `docker` CLI would use: `DOCKER_HOST`, then the context from `DOCKER_CONTEXT`
 * or the client configuration, then the system default.
 *
 * @throws {UsageError} if the engine is remote, because it could not see the local configuration files
 */
export function resolveDockerSocket(env: NodeJS.ProcessEnv): string {
  const host = env["DOCKER_HOST"] || readContextHost(env) || `unix://${DEFAULT_SOCKET}`;
  if (host.startsWith("unix://")) return host.slice("unix://".length);
  throw new UsageError(
    `connecting to Docker: the engine is at ${host}, but Vedette supports only a local engine on a Unix socket`,
    {
      next: advise`unset DOCKER_HOST, switch to the local context with ${shell`docker context use default`}, or run Vedette on the host of that engine`,
    },
  );
}

const clientConfigSchema = z.object({ currentContext: z.string() });
const contextMetaSchema = z.object({ Endpoints: z.object({ docker: z.object({ Host: z.string() }) }) });

/**
 * Returns the engine address of the current Docker context, or null for the default context, which has none.
 */
function readContextHost(env: NodeJS.ProcessEnv): string | null {
  const dir = env["DOCKER_CONFIG"] || join(homedir(), ".docker");
  // These files do not exist if the client was never configured.
  const readConfigFile = (...path: string[]) => tryParseJson(tryReadText(join(dir, ...path)));
  const name =
    env["DOCKER_CONTEXT"] || clientConfigSchema.safeParse(readConfigFile("config.json")).data?.currentContext;
  if (!name || name === "default") return null;
  const id = createHash("sha256").update(name).digest("hex");
  const context = contextMetaSchema.safeParse(readConfigFile("contexts", "meta", id, "meta.json"));
  if (context.success) return context.data.Endpoints.docker.Host;
  throw new UsageError(`connecting to Docker: the Docker context ${name} has no endpoint`, {
    next: advise`switch to another context, for example with ${shell`docker context use default`}`,
  });
}
