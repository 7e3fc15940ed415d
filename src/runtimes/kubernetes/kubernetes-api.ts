import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../base/errors.ts";
import type { ContainerShell } from "../shared/node-data/shell-node-data.ts";
import type { PodExecStdin } from "./pod-exec.ts";
import { tryParseJson } from "../../base/file-reads.ts";

/**
 * The directory of the service account files that Kubernetes mounts in a container (kubernetes.io/docs,
 * "Accessing the Kubernetes API from a Pod").
 */
const SERVICE_ACCOUNT_DIR = "/var/run/secrets/kubernetes.io/serviceaccount";

const REQUEST_TIMEOUT_MS = 10_000;

interface ApiRequestOptions {
  /** The action that the request is part of, for error messages. */
  action: string;
  query?: Record<string, string>;
  signal?: AbortSignal;
  /** The inactivity timeout, in ms. */
  timeoutMs?: number;
  /** The API group with its version. Omit it for core objects such as pods and ConfigMaps. */
  group?: string;
  /** The default is GET. APPLY is a server-side apply: a PATCH that also creates a missing object. */
  method?: keyof typeof CONTENT_TYPES;
  /** The request body, sent as JSON. */
  body?: object;
}

const CONTENT_TYPES = {
  DELETE: "application/json",
  PUT: "application/json",
  PATCH: "application/merge-patch+json",
  APPLY: "application/apply-patch+yaml",
};

/** An error response from the Kubernetes API. */
export class KubernetesApiError extends VedetteError {
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/**
 * Returns a `catch` handler that turns API errors with these HTTP status codes into null and rethrows all
 * others.
 */
export function nullOnHttpStatus(...statuses: number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof KubernetesApiError && statuses.includes(error.status)) return null;
    throw error;
  };
}

/** A client for the objects of one namespace in the Kubernetes cluster that this process runs in. */
export class KubernetesApi {
  constructor(private readonly namespace: string) {}

  async json(path: string, options: ApiRequestOptions): Promise<unknown> {
    return JSON.parse(await this.text(path, options));
  }

  async text(path: string, options: ApiRequestOptions): Promise<string> {
    return text(await this.stream(path, options));
  }

  /**
   * Sends a request and returns the response stream.
   *
   * @throws {VedetteError} for an error response, or if the API is unreachable
   */
  async stream(
    path: string,
    { action, query = {}, signal, group, method, body, timeoutMs = REQUEST_TIMEOUT_MS }: ApiRequestOptions,
  ): Promise<IncomingMessage> {
    const applyParams = method === "APPLY" && { fieldManager: "vedette", force: "true" };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const httpRequest = request(
        this.buildUrl("https", path, new URLSearchParams({ ...query, ...applyParams }), group),
        {
          ...this.readCredentials(method && { "content-type": CONTENT_TYPES[method] }),
          timeout: timeoutMs,
          ...(signal && { signal }),
          ...(method && { method: applyParams ? "PATCH" : method }),
        },
        resolve,
      );
      // A watch sends no data while nothing changes, so it has no timeout.
      if (query["watch"] === undefined)
        httpRequest.once("timeout", () => httpRequest.destroy(new Error("the request timed out")));
      httpRequest.once("error", (cause) =>
        reject(new VedetteError(`${action}: the Kubernetes API request failed`, { cause })),
      );
      httpRequest.end(body && JSON.stringify(body));
    });
    const status = response.statusCode ?? 500;
    if (status < 400) return response;
    throw new KubernetesApiError(
      `${action}: the Kubernetes API returned an error: ${parseErrorMessage(await text(response))}`,
      status,
    );
  }

  /** Returns a shell that runs scripts in a container of a pod. */
  createShell(pod: string, container: string): PodShell {
    return async (action, script, args, input) => {
      const query = new URLSearchParams({ container, stdout: "true", stderr: "true" });
      if (input !== undefined) query.set("stdin", "true");
      for (const arg of ["sh", "-c", script, "vedette", ...args]) query.append("command", arg);
      const url = this.buildUrl("wss", `pods/${pod}/exec`, query);
      const { streamPodExec } = await import("./pod-exec.ts"); // loaded lazily, because most commands do not use Kubernetes
      const output = streamPodExec(url, this.readCredentials(), `${action} in ${pod}`, input);
      return Readable.from(output, { objectMode: false });
    };
  }

  private buildUrl(protocol: "https" | "wss", path: string, query: URLSearchParams, group?: string): URL {
    const root = group === undefined ? "api/v1" : `apis/${group}`;
    const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
    const urlHost = host.includes(":") ? `[${host}]` : host;
    return new URL(
      `${protocol}://${urlHost}:${port}/${root}/namespaces/${this.namespace}/${path}?${query.toString()}`,
    );
  }

  /**
   * Reads the service account's credentials for each request, because Kubernetes rotates the token before it
   * expires.
   */
  private readCredentials(headers: Record<string, string> = {}) {
    const token = readFileSync(`${SERVICE_ACCOUNT_DIR}/token`, "utf8").trim();
    return {
      ca: readFileSync(`${SERVICE_ACCOUNT_DIR}/ca.crt`),
      headers: { ...headers, authorization: `Bearer ${token}` },
    };
  }
}

/**
 * A `ContainerShell` that takes the script's standard input as an extra argument. The script must know the
 * input's length, because EOF needs version 5 of the exec protocol, which is off by default before 1.30. Do
 * not pass secrets in `args`, which Kubernetes logs.
 */
export type PodShell = (
  ...args: [...Parameters<ContainerShell>, input?: PodExecStdin]
) => ReturnType<ContainerShell>;

function parseErrorMessage(responseText: string): string {
  return (tryParseJson(responseText) as { message?: string } | null)?.message ?? responseText;
}
