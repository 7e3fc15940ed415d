import { once } from "node:events";
import { createServer, request as sendRequest, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/** A request that has reached the proxy. `bytes` is the size of its body. */
export interface ProxiedRequest {
  method: string;
  url: string;
  bytes: number;
}

/** A proxy in front of an S3 server that records each request, and can delay or refuse it. */
export class S3Proxy {
  requests: ProxiedRequest[] = [];
  /** Resolves to an HTTP status to refuse the request, or to nothing to pass it on. */
  intercept: (request: ProxiedRequest) => Promise<number | void> | number | void = () => {};

  private readonly server = createServer((incoming, response) => void this.forward(incoming, response));

  private constructor(private readonly target: string) {}

  private async forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url = "", headers } = incoming;
    const request = { method, url, bytes: Number(headers["content-length"] ?? 0) };
    this.requests.push(request);
    const status = await this.intercept(request);
    if (typeof status === "number") {
      const code = { 403: "InvalidAccessKeyId", 500: "InternalError" }[status] ?? "SlowDown";
      incoming
        .resume()
        .on("end", () => response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`));
      return;
    }
    const upstream = sendRequest(`${this.target}${url}`, { method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    incoming.pipe(upstream).on("error", () => response.destroy());
  }

  static async open(target: string): Promise<S3Proxy> {
    const proxy = new S3Proxy(target);
    await once(proxy.server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server.closeAllConnections();
    this.server.close();
  }
}
