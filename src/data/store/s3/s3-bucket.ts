import { createHash, getFips } from "node:crypto";
import { Readable } from "node:stream";
import { Agent, type AgentOptions } from "node:https";
import { S3Client } from "@aws-sdk/client-s3";
import { HttpsProxyAgent } from "hpagent";
import { formatS3Url, type S3Settings } from "../../../config/s3-url.ts";
import { ChecksumStream, pipeWithCleanup } from "../encoding/checksum-stream.ts";
import { createS3Error } from "./s3-errors.ts";
import { getHttpProxyForUrl } from "../../../config/http-proxy-env.ts";

const CONNECT_TIMEOUT_MS = 4_000;
/** How long a connection may be idle, in ms. A transfer as a whole has no time limit. */
const SOCKET_IDLE_TIMEOUT_MS = 60_000;

/** The maximum size of a response that is not a file, such as a listing page of 1,000 names, in bytes. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

/** The options for sending an S3 request. */
export interface S3SendOptions {
  abortSignal?: AbortSignal;
}

/** A long-lived access key. */
export interface S3Credentials {
  accessKeyId: string;
  secretAccessKey: string;
}

/** An S3 bucket, or a folder in it, together with its client. */
export class S3Bucket {
  readonly name: string;
  /** The `s3://` URL for display. */
  readonly location: string;
  /** The key prefix of all files. */
  readonly prefix: string;

  private constructor(
    private readonly client: S3Client,
    private readonly settings: S3Settings,
    /** The timeout for a request that transfers no file, including retries. */
    private readonly requestTimeoutMs: number,
  ) {
    this.name = settings.bucket;
    this.prefix = settings.prefix === "" ? "" : `${settings.prefix}/`;
    this.location = formatS3Url(settings);
  }

  static async open(
    settings: S3Settings,
    requestTimeoutMs: number,
    credentials?: S3Credentials,
  ): Promise<S3Bucket> {
    const client = createS3Client(settings, settings.region, credentials);
    if (await hasRegion(client)) return new S3Bucket(client, settings, requestTimeoutMs);
    client.destroy();
    // The AWS CLI reads `AWS_DEFAULT_REGION`, but this client does not. Servers without regions expect
    // `us-east-1`.
    const region = process.env["AWS_DEFAULT_REGION"] ?? "us-east-1";
    return new S3Bucket(createS3Client(settings, region, credentials), settings, requestTimeoutMs);
  }

  /** Returns the request parameters that identify a file. */
  getObjectParams(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.name, Key: this.prefix + name };
  }

  /**
   * Sends a short request with a timeout. On failure, throws a VedetteError whose message starts with
   * `action`.
   */
  sendWithTimeout<T>(
    action: string,
    request: (client: S3Client, options: S3SendOptions) => Promise<T>,
  ): Promise<T> {
    return this.send(action, (client) =>
      request(client, { abortSignal: AbortSignal.timeout(this.requestTimeoutMs) }),
    );
  }

  /** Like `S3Bucket.sendWithTimeout`, but returns null for an expected error, such as a missing file. */
  sendOrNull<T>(
    action: string,
    isExpectedError: (error: unknown) => boolean,
    request: (client: S3Client, options: S3SendOptions) => Promise<T>,
  ): Promise<T | null> {
    return this.sendWithTimeout(action, (client, options) =>
      request(client, options).catch((error: unknown) => {
        if (isExpectedError(error)) return null;
        throw error;
      }),
    );
  }

  /** Sends a request that has no time limit as long as data is being transferred. */
  async send<T>(action: string, request: (client: S3Client) => Promise<T>): Promise<T> {
    try {
      return await request(this.client);
    } catch (error) {
      throw this.createError(action, error);
    }
  }

  createError(action: string, error: unknown): Error {
    return createS3Error(`${action} (${this.location})`, this.settings, error);
  }
}

/**
 * Returns the `Content-MD5` parameter for a request body, or nothing in FIPS mode, where MD5 is unavailable.
 *
 * Buckets with Object Lock require a checksum, and this is the one that non-AWS servers also support.
 */
export function getContentMd5Param(body: Buffer): { ContentMD5?: string } {
  return getFips() === 1 ? {} : { ContentMD5: createHash("md5").update(body).digest("base64") };
}

function createS3Client(
  { endpoint, pathStyle }: S3Settings,
  region: string | null,
  credentials?: S3Credentials,
): S3Client {
  const client = new S3Client({
    ...(endpoint !== null && { endpoint }),
    ...(region !== null && { region }),
    ...(credentials !== undefined && { credentials }),
    forcePathStyle: pathStyle,
    // Non-AWS servers do not support the checksums that the client adds by default. Payloads are signed
    // anyway.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    maxAttempts: 3,
    requestHandler: {
      connectionTimeout: CONNECT_TIMEOUT_MS,
      socketTimeout: SOCKET_IDLE_TIMEOUT_MS,
      httpsAgent: new ProxiedAgent(process.env),
    },
  });
  // Limit the response size before the deserializer runs, because it buffers the entire body.
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (input) => {
        const result = await next(input);
        limitResponseSize(result.response, commandName === "GetObjectCommand");
        return result;
      },
    { step: "deserialize", priority: "low", name: "boundAnswers" },
  );
  client.middlewareStack.add(
    (next) => async (input) => {
      const result = await next(input);
      delayThrottledWrite(input.request, result.response);
      return result;
    },
    { step: "deserialize", priority: "low", name: "delayThrottledWrites" },
  );
  return client;
}

/**
 * Makes the client wait more than a second before it retries a throttled write or deletion. Cloudflare R2 and Google Cloud
 * Storage allow one per name and second, and the client's random backoff can use up all attempts within that second.
 *
 * Spacing the writes instead would slow down every other store, and would miss those of other processes.
 */
function delayThrottledWrite(request: unknown, response: unknown): void {
  const { method } = request as { method: string };
  const { statusCode, headers } = response as { statusCode: number; headers: Record<string, string> };
  if (method !== "GET" && method !== "HEAD" && (statusCode === 429 || statusCode === 503))
    headers["retry-after"] ??= "1.1";
}

/** Limits a response body to `MAX_RESPONSE_BYTES`. File downloads are exempt because they are streamed. */
function limitResponseSize(response: unknown, isFile: boolean): void {
  if (typeof response !== "object" || response === null) return;
  const { body, statusCode } = response as { body?: unknown; statusCode?: number };
  if (!(body instanceof Readable) || (isFile && (statusCode ?? 0) < 300)) return;
  Object.assign(response, { body: pipeWithCleanup(body, new ChecksumStream(() => {}, MAX_RESPONSE_BYTES)) });
}

async function hasRegion(client: S3Client): Promise<boolean> {
  try {
    return (await client.config.region()) !== "";
  } catch {
    return false;
  }
}

/** Matches the S3 client's default connection pool. */
const POOL_OPTIONS: AgentOptions = { keepAlive: true, maxSockets: 50 };

/**
 * An HTTPS agent that sends each connection through the proxy that the environment configures for its
 * destination.
 *
 * The bucket and the credential provider are different hosts, and the proxy support of Node.js knows no CIDR ranges in `NO_PROXY`.
 */
class ProxiedAgent extends Agent {
  constructor(private readonly env: NodeJS.ProcessEnv) {
    super(POOL_OPTIONS);
  }

  override createConnection(
    ...[options, callback]: Parameters<Agent["createConnection"]>
  ): ReturnType<Agent["createConnection"]> {
    const host = options.host?.includes(":") ? `[${options.host}]` : options.host;
    const proxy = getHttpProxyForUrl(`https://${host}:${options.port ?? 443}`, this.env);
    if (proxy === null) return super.createConnection(options, callback);
    return new HttpsProxyAgent({ ...POOL_OPTIONS, proxy }).createConnection(options, (error, stream) => {
      // Name the proxy, or the error would suggest that the bucket is unreachable.
      callback?.(
        error &&
          new Error(`connecting through the proxy ${new URL(proxy).host}: ${error.message}`, {
            cause: error,
          }),
        stream,
      );
    });
  }
}
