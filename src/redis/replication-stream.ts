import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { VedetteError } from "../errors.ts";
import type { ConnectOptions } from "./client.ts";
import { assertOurs } from "./peer.ts";

/** Of an answer to what comes before the history: bytes. */
const LONGEST_LINE = 64 * 1024;

/** A part of a history of writes, as replicas get it: offsets of its first byte and of the one behind its last. */
export interface HistoryPart {
  replId: string;
  from: number;
  until: number;
}

/**
 * Reads from a server's backlog what a replica would get that has all before `from`. It needs no copy of the data, and the
 * server counts the reader among its replicas for as long as it reads.
 *
 * @param announced the address under which the server lists the reader in `INFO replication`; null lists it at port 0
 * @throws VedetteError when the server has that part no more, or never had it
 */
export async function* readHistory(
  options: ConnectOptions,
  { replId, from, until }: HistoryPart,
  announced: { host: string; port: number } | null = null,
): AsyncGenerator<Buffer> {
  if (until <= from) return;
  const doing = `reading the writes of ${options.host}:${options.port} from offset ${from}`;
  const socket = open(options);
  // Each wait here hears of an error by itself; between two waits nobody does, and it would end the process.
  socket.on("error", () => {});
  socket.setTimeout(options.deadlineMs, () => socket.destroy(new Error("it does not answer")));
  // One after the other: PSYNC is refused while an answer is on its way (syncCommand).
  const address =
    announced === null ? [] : ["ip-address", announced.host, "listening-port", String(announced.port)];
  const questions = [
    ...login(options),
    ["REPLCONF", ...address, "capa", "psync2"],
    ["PSYNC", replId, String(from)],
  ];
  const ask = () => socket.write(encoded(questions[0] ?? []));
  let answer = Buffer.alloc(0);
  let left = until - from;
  try {
    await once(socket, options.tls ? "secureConnect" : "connect");
    if (options.password) await assertOurs(socket, options);
    ask();
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      let rest = chunk;
      if (questions.length > 0) {
        answer = Buffer.concat([answer, chunk]);
        const end = answer.indexOf("\n");
        if (end === -1 && answer.length > LONGEST_LINE)
          throw new Error("the server that answers there is not Redis");
        if (end === -1) continue;
        refuse(doing, answer.toString("latin1", 0, end).trim(), questions.length === 1);
        rest = answer.subarray(end + 1);
        answer = Buffer.alloc(0);
        questions.shift();
        if (questions.length > 0) ask();
      }
      if (rest.length === 0) continue;
      yield rest.subarray(0, left);
      left -= rest.length;
      if (left <= 0) return;
    }
    throw new VedetteError(`${doing}: it hung up`);
  } catch (cause) {
    throw cause instanceof VedetteError ? cause : new VedetteError(doing, { cause });
  } finally {
    socket.destroy();
  }
}

function login({ username, password }: ConnectOptions): string[][] {
  return password ? [["AUTH", ...(username ? [username] : []), password]] : [];
}

function open({ host, port, via, tls }: ConnectOptions): Socket {
  const at = via ?? { host, port };
  return tls ? connectTls({ ...at, ...tls }) : connectPlain(at);
}

/** A server without a password says so, and lets us in; one that would send a copy of all data is asked for none. */
function refuse(doing: string, answer: string, isLast: boolean): void {
  const fine = isLast ? answer.startsWith("+CONTINUE") : !/^-(?!ERR .*without any password)/.test(answer);
  if (fine) return;
  const why = answer.startsWith("+FULLRESYNC") ? "it has that part no more" : answer.slice(1);
  throw new VedetteError(`${doing}: ${why}`);
}

/** A command as it goes over the wire, and as an append-only file has it. */
export function encoded(words: readonly (string | Buffer)[]): Buffer {
  const parts = words.flatMap((word) => [`$${Buffer.byteLength(word)}\r\n`, word, "\r\n"]);
  const all = [`*${words.length}\r\n`, ...parts];
  return Buffer.concat(all.map((part) => (typeof part === "string" ? Buffer.from(part) : part)));
}
