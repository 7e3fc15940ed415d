import {
  Agent,
  createServer,
  request,
  type IncomingMessage,
  type RequestOptions,
  type Server,
} from "node:http";
import { Readable } from "node:stream";
import { json } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import * as z from "zod";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import {
  classifyError,
  describeError,
  ERROR_CODES,
  getErrorCode,
  UsageError,
  VedetteError,
} from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { isPlainFileName, isPlainRelativePath } from "../../base/paths.ts";
import { advise, shell } from "../../base/remedy.ts";
import { sanitizeRemoteText } from "../../base/remedy-schema.ts";
import { truncateStream } from "../../base/truncate-stream.ts";
import type { ServerAccess } from "../local/server-access.ts";
import { MAX_OUTPUT_CHARS, type WorkspaceService } from "./workspace-service.ts";
import { FILE_SYSTEM_FEATURES } from "../../state/file-system-features.ts";

// The calls from a host's agent to its server agent: `POST /PART/METHOD` over a Unix socket, with the arguments as
// JSON. If the first one is a stream, the others are in a header.
// A compromised server controls the server agent, so every reply is untrusted input.

/** The methods of the server agent. */
export type ServerAgentApi = ServerAccess & { workspaces: WorkspaceService };

type ReplySchemas = {
  [Part in keyof ServerAgentApi]: {
    [Name in keyof ServerAgentApi[Part]]: ServerAgentApi[Part][Name] extends (
      ...args: never[]
    ) => Promise<infer Result>
      ? z.ZodType<Result>
      : never;
  };
};

const NOTHING = z.void();
const TEXT = z.string();
/** Text that becomes part of a message, where it must not pass for another line or for a suggested command. */
const PHRASE = TEXT.transform(sanitizeRemoteText);
/** The result of `formatLogTail`: a heading, and lines that stay indented below it. */
const LOG_TAIL = TEXT.regex(/^(?:\n {2}last log lines:(?:\n {4}[^\n]*)+)?$/);
const FLAG = z.boolean();
const NUMBER = z.number();
const STREAM = z.instanceof(Readable);

/** The methods of the server agent, each with the only replies that the agent accepts. */
const REPLIES: ReplySchemas = {
  files: {
    read: TEXT.nullable(),
    exists: FLAG,
    replace: NOTHING,
    remove: NOTHING,
    rename: NOTHING,
    createDir: NOTHING,
    getDiskSpace: z.object({ freeBytes: NUMBER, totalBytes: NUMBER }).nullable(),
    getSize: NUMBER,
    resolvePath: TEXT,
    readHead: TEXT,
    containsCommand: FLAG,
  },
  processes: {
    inspect: z.object({
      pid: z.int().min(2).nullable(),
      startedAt: NUMBER.nullable(),
      waitText: PHRASE.nullable(),
      hasFailedToStart: FLAG,
      isUnitStopped: FLAG,
    }),
    list: z.array(TEXT).transform((ids) => ids.filter((id) => /^[a-z\d-]+$/.test(id))),
    isRecordedAlive: FLAG,
    signal: NOTHING,
    killGroup: NOTHING,
    getProgress: z
      .object({
        work: z.enum(["load", "save"]),
        done: NUMBER,
        total: NUMBER.nullable(),
        unit: z.literal("bytes"),
      })
      .nullable(),
    isAppendingToAof: FLAG,
    identifyBinary: z
      .union([z.object({ dir: TEXT }), z.object({ deletedHash: TEXT.regex(/^[\da-f]+$/) })])
      .nullable(),
    probeHttp: NUMBER.nullable(),
  },
  logs: {
    ensureDir: NOTHING,
    applySettings: NOTHING,
    list: z.array(
      z.object({
        path: TEXT,
        identity: TEXT.regex(/^\d+-\d+$/),
        bytes: z.int().min(0),
        modifiedAtMs: NUMBER,
      }),
    ),
    read: STREAM,
    formatTail: LOG_TAIL,
    rotate: FLAG,
  },
  data: {
    getDiskUsage: z.object({ disk: TEXT, freeBytes: NUMBER, bytes: NUMBER, asideLocations: z.array(PHRASE) }),
    findMissingFeature: z.enum(FILE_SYSTEM_FEATURES).nullable(),
    listFileSizes: z.record(TEXT.refine(isPlainRelativePath), NUMBER),
    setAside: PHRASE,
    linkAside: PHRASE.nullable(),
    restoreAside: NOTHING,
    addSafetyCopyFiles: NOTHING,
    deleteAside: NOTHING,
    deleteCurrent: NOTHING,
    list: z
      .array(z.object({ name: TEXT, bytes: NUMBER, modifiedAtMs: NUMBER }))
      .transform((files) => files.filter(({ name }) => isPlainFileName(name))),
    read: STREAM,
    pinFile: NOTHING,
    unpinFiles: NOTHING,
    readConfig: TEXT.nullable(),
    install: NOTHING,
  },
  uploads: { create: TEXT, deleteAll: NOTHING },
  workspaces: {
    open: STREAM,
    write: NOTHING,
    read: STREAM,
    run: z.object({
      code: z.int().nullable(),
      exitSignal: TEXT.regex(/^SIG\w+$/).nullable(),
      stdout: TEXT,
      stderr: TEXT,
      isCut: z.boolean().optional(),
    }),
    connect: STREAM,
    close: NOTHING,
  },
};

/** An error has no remedy, which Vedette would print as its own advice. */
const ERROR_REPLY = z.object({
  code: z.enum(ERROR_CODES),
  message: TEXT,
  systemCode: TEXT.regex(/^[A-Z\d_]{1,64}$/)
    .nullable()
    .catch(null),
});
/** How much of an error's text is quoted. */
const MAX_QUOTED_CHARS = 1_000;

/** Matches the calls whose duration depends on the amount of data. */
const UNLIMITED_CALL =
  /^\/(?:data\/(?!list$|readConfig$)|uploads\/|workspaces\/(?:write|run|connect)$|files\/containsCommand$|logs\/(?:rotate|applySettings)$)/;
/** How long every other call may take, in ms. */
const CALL_TIMEOUT_MS = 10_000;
const OBSERVE_TIMEOUT_MS = 1_000;
const MAX_REPLY_BYTES = 4 * 1024 * 1024;
/** The limit for the two output streams of a program. JSON needs up to six bytes for a character. */
const MAX_RUN_REPLY_BYTES = 2 * 6 * MAX_OUTPUT_CHARS + 1024;
const ARGS_HEADER = "x-arguments";
const STREAM_TYPE = "application/octet-stream";

type Method = (...args: unknown[]) => Promise<unknown>;

/** Creates the server of the server agent. It has no authentication: the permissions of its socket protect it. */
export function createServerAgentServer(access: ServerAgentApi): Server {
  const invoke = async (call: IncomingMessage) => {
    const [, part = "", name = ""] = (call.url ?? "").split("/");
    const args =
      call.headers["content-type"] === STREAM_TYPE
        ? [call, ...(JSON.parse(decodeURIComponent(String(call.headers[ARGS_HEADER]))) as unknown[])]
        : ((await json(call)) as unknown[]);
    const methods = access[part as keyof ServerAgentApi] as unknown as Record<string, Method>;
    return methods[name]?.(...args);
  };
  const server = createServer({ requestTimeout: 0 }, (call, response) => {
    const sendResult = async (result: unknown) =>
      result instanceof Readable
        ? pipeline(result, response.setHeader("content-type", STREAM_TYPE))
        : void response.end(JSON.stringify({ result }));
    const sendError = (error: unknown) => {
      const next = error instanceof VedetteError ? error.next : null;
      const reply = {
        code: classifyError(error),
        message: next === null ? describeError(error) : `${describeError(error)}; ${next}`,
        systemCode: getErrorCode(error),
      };
      response.end(JSON.stringify({ error: reply }));
    };
    invoke(call)
      .then(sendResult, sendError)
      .catch(() => response.destroy());
  });
  server.keepAliveTimeout = 0; // a call could be sent on a connection that is just closing
  return server;
}

/**
 * Returns the access through the server agent that listens on a Unix socket.
 * @param signal closes all connections when aborted
 */
export function connectToServerAgent(socketPath: string, signal?: AbortSignal): ServerAgentApi {
  const pool = new Agent({ keepAlive: true, maxFreeSockets: 8 });
  signal?.addEventListener("abort", () => pool.destroy());
  const createMethod =
    (path: string, schema: z.ZodType): Method =>
    async (...args) => {
      const reply = await sendCall({ agent: pool, socketPath, signal }, path, args).catch(
        (cause: unknown) => {
          throw createServerAgentError(`no reply from the server agent (${describeError(cause)})`);
        },
      );
      return parseReply(path, schema, reply);
    };
  const parts = Object.entries(REPLIES).map(([part, schemas]) => {
    const methods = Object.entries<z.ZodType>(schemas).map(([name, schema]) => [
      name,
      createMethod(`/${part}/${name}`, schema),
    ]);
    return [part, Object.fromEntries(methods)];
  });
  const access = Object.fromEntries(parts) as ServerAgentApi;
  const read: ServerAccess["data"]["read"] = async (id, path, start, end) => {
    const content = await access.data.read(id, path, start, end);
    return end === undefined ? content : truncateStream(content, end - start);
  };
  return { ...access, data: { ...access.data, read } };
}

/**
 * Returns a function that fails if `observe` takes more than a second, and then fails at once until that call has
 * ended. The agent keeps its callers waiting while it works, so a hung server agent would delay every supervisor.
 */
export function limitObservation<T>(observe: () => Promise<T>): () => Promise<T> {
  let overdueCount = 0;
  const createError = () => createServerAgentError("its server agent does not reply");
  return async () => {
    if (overdueCount > 0) throw createError();
    const observation = observe();
    const ended = observation.then(
      () => true,
      () => true,
    );
    let timer: NodeJS.Timeout | undefined;
    // Node.js runs timers before I/O callbacks. If this process has stalled, the reply may already be waiting.
    const timeout = new Promise(
      (resolve) => (timer = setTimeout(() => setImmediate(resolve, false), OBSERVE_TIMEOUT_MS)),
    );
    const hasEnded = await Promise.race([ended, timeout]);
    clearTimeout(timer);
    if (hasEnded === true) return observation;
    overdueCount++;
    void ended.then(() => overdueCount--);
    throw createError();
  };
}

function createServerAgentError(message: string): VedetteError {
  return new VedetteError(message, {
    next: advise`check ${shell`systemctl status 'vedette-server-agent@*'`} on that host`,
  });
}

function parseReply(path: string, schema: z.ZodType, reply: unknown): unknown {
  const envelope = z
    .object({ result: z.unknown().optional(), error: ERROR_REPLY.optional() })
    .safeParse(reply).data;
  if (envelope?.error !== undefined) {
    const { code, message, systemCode } = envelope.error;
    const quoted = JSON.stringify(sanitizeRemoteText(message.slice(0, MAX_QUOTED_CHARS)));
    const text = `the server agent reported ${quoted} (unverified)`;
    const error =
      code === "USAGE" || code === "INVALID_CONFIG"
        ? new UsageError(text, { code })
        : new VedetteError(text, { code });
    throw Object.assign(error, { systemCode });
  }
  const result = schema.safeParse(envelope?.result);
  if (envelope !== undefined && result.success) return result.data;
  if (envelope?.result instanceof Readable) envelope.result.destroy();
  throw createServerAgentError(`the server agent sent an invalid reply to ${path}`);
}

async function sendCall(target: RequestOptions, path: string, args: unknown[]): Promise<unknown> {
  const upload = args[0] instanceof Readable ? args[0] : null;
  const headers =
    upload === null
      ? {}
      : { "content-type": STREAM_TYPE, [ARGS_HEADER]: encodeURIComponent(JSON.stringify(args.slice(1))) };
  const call = request({ ...target, path, headers, method: "POST" });
  const abort = () => call.destroy(new Error(`timeout after ${CALL_TIMEOUT_MS / 1000} s`));
  const timer = UNLIMITED_CALL.test(path) ? undefined : setTimeout(abort, stretchTimeout(CALL_TIMEOUT_MS));
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      call.once("response", resolve).on("error", reject);
      // JSON would turn an omitted last argument into null.
      const given = args.slice(0, args.findLastIndex((arg) => arg !== undefined) + 1);
      if (upload === null) call.end(JSON.stringify(given));
      else pipeline(upload, call).catch(reject);
    });
    const isStream = response.headers["content-type"] === STREAM_TYPE;
    const maxBytes = path === "/workspaces/run" ? MAX_RUN_REPLY_BYTES : MAX_REPLY_BYTES;
    return isStream ? { result: response } : await readBoundedJson(response, maxBytes);
  } finally {
    clearTimeout(timer);
  }
}

async function readBoundedJson(response: AsyncIterable<Buffer>, maxBytes: number): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw new Error(`the reply exceeds ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return tryParseJson(Buffer.concat(chunks).toString());
}
