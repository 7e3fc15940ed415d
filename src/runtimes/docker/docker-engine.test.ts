import { once } from "node:events";
import { mkdtempSync, symlinkSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createHash } from "node:crypto";
import { afterEach, describe, expect, it } from "vitest";
import { describeError, VedetteError } from "../../base/errors.ts";
import { DockerEngine, DockerEngineError, resolveDockerSocket } from "./docker-engine.ts";

let server: Server | null = null;
afterEach(() => void server?.close());

/**
 * Starts a fake engine that responds to `/version` with `version`, and to all other requests with `status`
 * and `body`.
 */
async function startFakeEngine(
  version: object,
  status = 200,
  body = "{}",
): Promise<{ engine: DockerEngine; requests: string[] }> {
  const socket = join(mkdtempSync(join(tmpdir(), "vedette-engine-")), "sock");
  const requests: string[] = [];
  server = createServer((request: IncomingMessage, response) => {
    requests.push(`${request.method} ${request.url}`);
    if (request.url === "/version") return response.end(JSON.stringify(version));
    response.statusCode = status;
    return response.end(body);
  });
  server.listen(socket);
  await once(server, "listening");
  return { engine: new DockerEngine(socket), requests };
}

const requestOptions = { action: "trying" };

describe("Docker engine client", () => {
  it.each([
    [{ ApiVersion: "1.41", MinAPIVersion: "1.12" }, "1.41"],
    [{ ApiVersion: "1.45", MinAPIVersion: "1.24" }, "1.45"],
    [{ ApiVersion: "1.60", MinAPIVersion: "1.44" }, "1.47"], // newer than the client knows
    [{ ApiVersion: "1.70", MinAPIVersion: "1.50" }, "1.50"], // no longer supports the known versions
  ])("given an engine that supports %o, uses API version %s", async (version, used) => {
    const { engine, requests } = await startFakeEngine(version);
    await engine.json("GET", "/info", requestOptions);
    await engine.json("POST", "/containers/create", { ...requestOptions, query: { name: "a b" }, body: {} });
    expect(requests).toEqual([
      "GET /version",
      `GET /v${used}/info`,
      `POST /v${used}/containers/create?name=a+b`,
    ]);
  });

  it("rejects an engine that is too old and reports its version", async () => {
    const { engine } = await startFakeEngine({ Version: "19.03.5", ApiVersion: "1.40" });
    await expect(engine.json("GET", "/info", requestOptions)).rejects.toThrow(
      /Docker Engine 19\.03\.5 supports API version 1\.40, but 1\.41 or newer is required/,
    );
  });

  it.each([
    [404, '{"message":"No such container: x"}', "trying: No such container: x"],
    [500, "something else", "trying: something else"],
    [502, '{"message":7}', 'trying: {"message":7}'],
  ])("throws the engine's message for HTTP status %i", async (status, body, message) => {
    const { engine } = await startFakeEngine({ ApiVersion: "1.41" }, status, body);
    const error: unknown = await engine
      .json("GET", "/containers/x/json", requestOptions)
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(DockerEngineError);
    expect(error).toMatchObject({ status, message });
  });

  it("suggests a remediation if the socket does not exist", async () => {
    const error: unknown = await new DockerEngine("/nowhere/sock")
      .json("GET", "/info", requestOptions)
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(VedetteError);
    expect(describeError(error)).toMatch(/cannot connect to the Docker engine at \/nowhere\/sock/);
    expect((error as VedetteError).next).toMatch(/--runtime local/);
  });

  it("times out if the engine does not respond", async () => {
    const socket = join(mkdtempSync(join(tmpdir(), "vedette-engine-")), "sock");
    server = createServer(() => {});
    server.listen(socket);
    await once(server, "listening");
    const pending = new DockerEngine(socket).json("GET", "/info", { ...requestOptions, timeoutMs: 50 });
    const error: unknown = await pending.catch((thrown: unknown) => thrown);
    expect(describeError(error)).toMatch(/the request timed out/);
    server.closeAllConnections();
  });

  it("retries an engine that was down at the first request", async () => {
    const { engine } = await startFakeEngine({ ApiVersion: "1.41" });
    const later = new DockerEngine(`${engine.socket}.later`);
    await expect(later.json("GET", "/info", requestOptions)).rejects.toThrow(
      /cannot connect to the Docker engine/,
    );
    symlinkSync(engine.socket, later.socket);
    expect(await later.json("GET", "/info", requestOptions)).toEqual({});
  });
});

/** Creates a `docker` client configuration directory with one context in addition to the default. */
function createClientConfig(current: string | undefined, host: string | null): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-docker-"));
  const id = createHash("sha256").update("desktop").digest("hex");
  const meta = join(dir, "contexts", "meta", id);
  mkdirSync(meta, { recursive: true });
  writeFileSync(join(dir, "config.json"), JSON.stringify({ currentContext: current }));
  const endpoints = host === null ? {} : { docker: { Host: host } };
  writeFileSync(join(meta, "meta.json"), JSON.stringify({ Name: "desktop", Endpoints: endpoints }));
  return dir;
}

describe("Docker socket resolution", () => {
  it("defaults to the system socket", () => {
    expect(resolveDockerSocket({ DOCKER_CONFIG: "/nowhere" })).toBe("/var/run/docker.sock");
    expect(resolveDockerSocket({ DOCKER_CONFIG: createClientConfig("default", null) })).toBe(
      "/var/run/docker.sock",
    );
    expect(resolveDockerSocket({ DOCKER_CONFIG: createClientConfig(undefined, null), DOCKER_HOST: "" })).toBe(
      "/var/run/docker.sock",
    );
  });

  it("prefers DOCKER_HOST over any context", () => {
    const DOCKER_CONFIG = createClientConfig("desktop", "unix:///desktop.sock");
    expect(resolveDockerSocket({ DOCKER_CONFIG, DOCKER_HOST: "unix:///run/user/1000/docker.sock" })).toBe(
      "/run/user/1000/docker.sock",
    );
  });

  it("uses the current context, unless DOCKER_CONTEXT overrides it", () => {
    expect(
      resolveDockerSocket({ DOCKER_CONFIG: createClientConfig("desktop", "unix:///desktop.sock") }),
    ).toBe("/desktop.sock");
    const DOCKER_CONFIG = createClientConfig("default", "unix:///desktop.sock");
    expect(resolveDockerSocket({ DOCKER_CONFIG, DOCKER_CONTEXT: "desktop" })).toBe("/desktop.sock");
  });

  it("rejects a remote engine and a context without an address", () => {
    expect(() => resolveDockerSocket({ DOCKER_HOST: "ssh://db-1" })).toThrow(/the engine is at ssh:\/\/db-1/);
    expect(() => resolveDockerSocket({ DOCKER_CONFIG: createClientConfig("desktop", "tcp://x:1") })).toThrow(
      /tcp:\/\/x:1/,
    );
    expect(() => resolveDockerSocket({ DOCKER_CONFIG: createClientConfig("desktop", null) })).toThrow(
      /context desktop has no endpoint/,
    );
  });
});
