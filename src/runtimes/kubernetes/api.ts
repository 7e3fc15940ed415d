import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../errors.ts";
import type { Shell } from "../shell-data.ts";
import type { Input } from "./exec.ts";
import { jsonOrNull } from "../file-reads.ts";

/** The service account files that Kubernetes gives a container that may ask it: kubernetes.io/docs, "Accessing the Kubernetes API from a Pod". */
const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

const DEADLINE_MS = 10_000;

interface Ask {
  /** For errors: what this is part of. */
  doing: string;
  query?: Record<string, string>;
  signal?: AbortSignal;
  /** Without a word for so long nobody answers: ms. */
  deadlineMs?: number;
  /** With its version; absent for pods, ConfigMaps and the others of the core. */
  group?: string;
  /** GET unless it is given. APPLY is a PATCH that makes what is not there. */
  method?: keyof typeof BODIES;
  /** The body that is sent: JSON. */
  change?: object;
}

const BODIES = {
  DELETE: "application/json",
  PUT: "application/json",
  PATCH: "application/merge-patch+json",
  APPLY: "application/apply-patch+yaml",
};

/** An answer of Kubernetes other than success. */
export class Refused extends VedetteError {
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** For `catch`: answers with one of these HTTP codes are none. */
export function orNull(...statuses: number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof Refused && statuses.includes(error.status)) return null;
    throw error;
  };
}

/** The interface of the Kubernetes in which we run, for objects of one namespace. */
export class KubernetesApi {
  constructor(private readonly namespace: string) {}

  async json(path: string, ask: Ask): Promise<unknown> {
    return JSON.parse(await this.text(path, ask));
  }

  async text(path: string, ask: Ask): Promise<string> {
    return text(await this.stream(path, ask));
  }

  /** The body of a successful answer. @throws VedetteError for any other, and when nobody answers */
  async stream(
    path: string,
    { doing, query = {}, signal, group, method, change, deadlineMs = DEADLINE_MS }: Ask,
  ): Promise<IncomingMessage> {
    const applied = method === "APPLY" && { fieldManager: "vedette", force: "true" };
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(
        this.url("https", path, new URLSearchParams({ ...query, ...applied }), group),
        {
          ...this.account(method && { "content-type": BODIES[method] }),
          timeout: deadlineMs,
          ...(signal && { signal }),
          ...(method && { method: applied ? "PATCH" : method }),
        },
        resolve,
      );
      // A watch says nothing for as long as nothing happens.
      if (query["watch"] === undefined)
        sent.once("timeout", () => sent.destroy(new Error("it does not answer")));
      sent.once("error", (cause) => reject(new VedetteError(`${doing}: asking Kubernetes`, { cause })));
      sent.end(change && JSON.stringify(change));
    });
    const status = answer.statusCode ?? 500;
    if (status < 400) return answer;
    throw new Refused(`${doing}: Kubernetes refuses: ${messageOf(await text(answer))}`, status);
  }

  /** A shell in a container of a pod. */
  shellIn(pod: string, container: string): PodShell {
    return async (what, script, args, input) => {
      const query = new URLSearchParams({ container, stdout: "true", stderr: "true" });
      if (input !== undefined) query.set("stdin", "true");
      for (const word of ["sh", "-c", script, "vedette", ...args]) query.append("command", word);
      const url = this.url("wss", `pods/${pod}/exec`, query);
      const { outputOf } = await import("./exec.ts"); // most commands know no Kubernetes
      const output = outputOf(url, this.account(), `${what} in ${pod}`, input);
      return Readable.from(output, { objectMode: false });
    };
  }

  private url(protocol: "https" | "wss", path: string, query: URLSearchParams, group?: string): URL {
    const root = group === undefined ? "api/v1" : `apis/${group}`;
    const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
    const at = host.includes(":") ? `[${host}]` : host;
    return new URL(
      `${protocol}://${at}:${port}/${root}/namespaces/${this.namespace}/${path}?${query.toString()}`,
    );
  }

  /** Read each time: Kubernetes replaces the token before it ends. */
  private account(headers: Record<string, string> = {}) {
    const token = readFileSync(`${ACCOUNT}/token`, "utf8").trim();
    return {
      ca: readFileSync(`${ACCOUNT}/ca.crt`),
      headers: { ...headers, authorization: `Bearer ${token}` },
    };
  }
}

/**
 * As `Shell`; what it is to read comes behind. It has to know where that ends: an end cannot be told before version 5 of the protocol, which is
 * of Kubernetes 1.29. Nothing secret may be among `args`, which Kubernetes writes down.
 */
export type PodShell = (...asked: [...Parameters<Shell>, input?: Input]) => ReturnType<Shell>;

function messageOf(said: string): string {
  return (jsonOrNull(said) as { message?: string } | null)?.message ?? said;
}
