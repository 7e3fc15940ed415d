import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../errors.ts";
import type { ContainerShell } from "../shell-data.ts";
import type { ExecInput } from "./exec.ts";
import { tryParseJson } from "../file-reads.ts";

/** The service account files that Kubernetes gives a container that may ask it: kubernetes.io/docs, "Accessing the Kubernetes API from a Pod". */
const SERVICE_ACCOUNT_DIR = "/var/run/secrets/kubernetes.io/serviceaccount";

const REQUEST_TIMEOUT_MS = 10_000;

interface ApiRequestOptions {
  /** For errors: what this is part of. */
  action: string;
  query?: Record<string, string>;
  signal?: AbortSignal;
  /** Without a word for so long nobody answers: ms. */
  timeoutMs?: number;
  /** With its version; absent for pods, ConfigMaps and the others of the core. */
  group?: string;
  /** GET unless it is given. APPLY is a PATCH that makes what is not there. */
  method?: keyof typeof CONTENT_TYPES;
  /** The body that is sent: JSON. */
  body?: object;
}

const CONTENT_TYPES = {
  DELETE: "application/json",
  PUT: "application/json",
  PATCH: "application/merge-patch+json",
  APPLY: "application/apply-patch+yaml",
};

/** An answer of Kubernetes other than success. */
export class KubernetesApiError extends VedetteError {
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** For `catch`: answers with one of these HTTP codes are none. */
export function nullOnStatus(...statuses: number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof KubernetesApiError && statuses.includes(error.status)) return null;
    throw error;
  };
}

/** The interface of the Kubernetes in which we run, for objects of one namespace. */
export class KubernetesApi {
  constructor(private readonly namespace: string) {}

  async json(path: string, options: ApiRequestOptions): Promise<unknown> {
    return JSON.parse(await this.text(path, options));
  }

  async text(path: string, options: ApiRequestOptions): Promise<string> {
    return text(await this.stream(path, options));
  }

  /** The body of a successful answer. @throws VedetteError for any other, and when nobody answers */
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
      // A watch says nothing for as long as nothing happens.
      if (query["watch"] === undefined)
        httpRequest.once("timeout", () => httpRequest.destroy(new Error("it does not answer")));
      httpRequest.once("error", (cause) =>
        reject(new VedetteError(`${action}: asking Kubernetes`, { cause })),
      );
      httpRequest.end(body && JSON.stringify(body));
    });
    const status = response.statusCode ?? 500;
    if (status < 400) return response;
    throw new KubernetesApiError(
      `${action}: Kubernetes refuses: ${parseErrorMessage(await text(response))}`,
      status,
    );
  }

  /** A shell in a container of a pod. */
  createShell(pod: string, container: string): PodShell {
    return async (action, script, args, input) => {
      const query = new URLSearchParams({ container, stdout: "true", stderr: "true" });
      if (input !== undefined) query.set("stdin", "true");
      for (const arg of ["sh", "-c", script, "vedette", ...args]) query.append("command", arg);
      const url = this.buildUrl("wss", `pods/${pod}/exec`, query);
      const { streamPodExec } = await import("./exec.ts"); // most commands know no Kubernetes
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

  /** Read each time: Kubernetes replaces the token before it ends. */
  private readCredentials(headers: Record<string, string> = {}) {
    const token = readFileSync(`${SERVICE_ACCOUNT_DIR}/token`, "utf8").trim();
    return {
      ca: readFileSync(`${SERVICE_ACCOUNT_DIR}/ca.crt`),
      headers: { ...headers, authorization: `Bearer ${token}` },
    };
  }
}

/**
 * As `Shell`; what it is to read comes behind. It has to know where that ends: an end cannot be told before version 5 of the protocol, which is
 * of Kubernetes 1.29. Nothing secret may be among `args`, which Kubernetes writes down.
 */
export type PodShell = (
  ...args: [...Parameters<ContainerShell>, input?: ExecInput]
) => ReturnType<ContainerShell>;

function parseErrorMessage(responseText: string): string {
  return (tryParseJson(responseText) as { message?: string } | null)?.message ?? responseText;
}
