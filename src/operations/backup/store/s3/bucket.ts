import { createHash, getFips } from "node:crypto";
import { Readable } from "node:stream";
import { Agent, type AgentOptions } from "node:https";
import { S3Client } from "@aws-sdk/client-s3";
import { HttpsProxyAgent } from "hpagent";
import { formatS3Url, type S3Settings } from "../../../../topology/s3-url.ts";
import { ChecksumStream, pipeWithCleanup } from "../../packing/meter.ts";
import { createS3Error } from "./failures.ts";
import { getProxyForUrl } from "../../../../runtimes/proxy-for.ts";

const CONNECT_TIMEOUT_MS = 4_000;
/** Nothing comes or goes for so long; how long a file takes as a whole is nobody's business. */
const SOCKET_IDLE_TIMEOUT_MS = 60_000;

/** Of an answer that is no file, such as a page of a thousand names: bytes. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

/** The options that every request is sent with. */
export interface S3SendOptions {
  abortSignal?: AbortSignal;
}

/** A bucket, or a folder in it, and the client that talks to it. */
export class S3Bucket {
  readonly name: string;
  /** For people. */
  readonly location: string;
  /** The prefix of the keys of all files. */
  readonly prefix: string;

  private constructor(
    private readonly client: S3Client,
    private readonly settings: S3Settings,
    /** For a request that moves no file, with its retries. */
    private readonly requestTimeoutMs: number,
  ) {
    this.name = settings.bucket;
    this.prefix = settings.prefix === "" ? "" : `${settings.prefix}/`;
    this.location = formatS3Url(settings);
  }

  static async open(settings: S3Settings, requestTimeoutMs: number): Promise<S3Bucket> {
    // It would tell everybody with Node.js 20 that its versions of 2027 need a newer one: ours is pinned.
    process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
    const client = createS3Client(settings, settings.region);
    if (await hasRegion(client)) return new S3Bucket(client, settings, requestTimeoutMs);
    client.destroy();
    // The first is what the AWS CLI reads and this client does not; the second is what servers without regions expect.
    const region = process.env["AWS_DEFAULT_REGION"] ?? "us-east-1";
    return new S3Bucket(createS3Client(settings, region), settings, requestTimeoutMs);
  }

  /** The parameters that name a file in a request. */
  getObjectParams(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.name, Key: this.prefix + name };
  }

  /** A short request; `doing` is for people. Fails with a VedetteError when the answer takes too long. */
  sendWithTimeout<T>(
    action: string,
    request: (client: S3Client, options: S3SendOptions) => Promise<T>,
  ): Promise<T> {
    return this.send(action, (client) =>
      request(client, { abortSignal: AbortSignal.timeout(this.requestTimeoutMs) }),
    );
  }

  /** As `ask`, but null for an error that `isAnswer`: that a file is missing, say. */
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

  /** A request that may take as long as it does, as long as something moves. */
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
 * The checksum that a body is sent with. Buckets whose files are locked take none without a checksum, and this one is as old as S3: other servers
 * know it, too. A machine that is kept to FIPS has none.
 */
export function getContentMd5Param(body: Buffer): { ContentMD5?: string } {
  return getFips() === 1 ? {} : { ContentMD5: createHash("md5").update(body).digest("base64") };
}

function createS3Client({ endpoint, pathStyle }: S3Settings, region: string | null): S3Client {
  const client = new S3Client({
    ...(endpoint !== null && { endpoint }),
    ...(region !== null && { region }),
    forcePathStyle: pathStyle,
    // Servers other than Amazon's do not know the checksums that the client would add; payloads are signed anyway.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    maxAttempts: 3,
    requestHandler: {
      connectionTimeout: CONNECT_TIMEOUT_MS,
      socketTimeout: SOCKET_IDLE_TIMEOUT_MS,
      httpsAgent: new ProxiedAgent(process.env),
    },
  });
  // Beneath what makes values of an answer, which first reads all of it, however long it is.
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (input) => {
        const result = await next(input);
        limitResponseSize(result.response, commandName === "GetObjectCommand");
        return result;
      },
    { step: "deserialize", priority: "low", name: "boundAnswers" },
  );
  return client;
}

/** Only files may be of any length: they are read as they come. */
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

/** As many as the S3 client opens by itself. */
const POOL_OPTIONS: AgentOptions = { keepAlive: true, maxSockets: 50 };

/**
 * Connections for the S3 client, each through the proxy that the environment has for where it goes: a bucket is a host of its own,
 * and so is who gives credentials. Node.js 20 knows nothing of proxies.
 */
class ProxiedAgent extends Agent {
  constructor(private readonly env: NodeJS.ProcessEnv) {
    super(POOL_OPTIONS);
  }

  override createConnection(
    ...[options, callback]: Parameters<Agent["createConnection"]>
  ): ReturnType<Agent["createConnection"]> {
    const host = options.host?.includes(":") ? `[${options.host}]` : options.host;
    const proxy = getProxyForUrl(`https://${host}:${options.port ?? 443}`, this.env);
    if (proxy === null) return super.createConnection(options, callback);
    return new HttpsProxyAgent({ ...POOL_OPTIONS, proxy }).createConnection(options, (error, stream) => {
      // Else it reads as if the bucket did not answer.
      callback?.(
        error && new Error(`the proxy ${new URL(proxy).host}: ${error.message}`, { cause: error }),
        stream,
      );
    });
  }
}
