import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";

type Command = readonly (string | number)[];
type Target = { host: string; port: number } & Partial<ConnectionCredentials>;

/** The reply to `PING` with this text ends a batch. */
const END_MARK = "~end~";

const encode = (commands: readonly Command[]) =>
  commands
    .map(
      (words) => `*${words.length}\r\n${words.map((each) => `$${`${each}`.length}\r\n${each}\r\n`).join("")}`,
    )
    .join("");

/** Returns `count` values, such as names or commands. */
export const createMany = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => create(index));

/** Named clients that parse no reply, so that they take less CPU time than the server that they load. */
export class LoadClients {
  private readonly sockets = new Map<Socket, string>();
  private readonly stopped = new Set<string>();

  private readonly target: Target;

  constructor(target: Target) {
    this.target = target;
  }

  /**
   * Opens a connection, and waits until the server has run `commands`.
   * @param last a command such as `MONITOR` or `BLPOP`, which is sent afterward and not awaited
   */
  async open(name: string, commands: readonly Command[] = [], last?: Command): Promise<Socket> {
    const { host, port, username, password, tls } = this.target;
    const socket = tls == null ? connect(port, host) : connectSecurely({ ...tls, host, port });
    this.sockets.set(socket, name);
    socket.setNoDelay().on("error", () => {});
    socket.on("close", () => this.sockets.delete(socket));
    const auth = password == null ? [] : [["AUTH", username ?? "default", password]];
    socket.write(encode([...auth, ["CLIENT", "SETNAME", name], ...commands, ["PING", END_MARK]]));
    await new Promise<void>((resolve, reject) => {
      socket.once("close", () => reject(new Error(`the server closed the connection of ${name}`)));
      onBatchEnd(socket, resolve);
    });
    socket.removeAllListeners("data").resume();
    if (last !== undefined) socket.write(encode([last]));
    return socket;
  }

  /** Opens `count` connections, named `NAME-1` and so on. */
  async openMany(count: number, name: string, commands: readonly Command[], last?: Command): Promise<void> {
    for (let index = 0; index < count; index++) await this.open(`${name}-${index}`, commands, last);
  }

  /** Opens a connection that sends a batch again as soon as it has all replies, or after `pauseMs`. */
  async repeat(
    name: string,
    batch: readonly Command[] | (() => Command[]),
    { setup = [], pauseMs = 0 }: { setup?: readonly Command[]; pauseMs?: number } = {},
  ): Promise<void> {
    const socket = await this.open(name, setup);
    const toBytes = (commands: readonly Command[]) => Buffer.from(encode([...commands, ["PING", END_MARK]]));
    const fixed = typeof batch === "function" ? null : toBytes(batch);
    const send = () => socket.write(fixed ?? toBytes(typeof batch === "function" ? batch() : batch));
    onBatchEnd(socket, pauseMs === 0 ? send : () => setTimeout(send, pauseMs));
    send();
  }

  /** Opens a new connection for each command. */
  churn(name: string, command: Command): void {
    const run = async () => {
      while (!this.stopped.has(name) && !this.stopped.has("")) {
        const socket = await this.open(name, [command]);
        // A reset leaves no port in TIME_WAIT.
        await once(this.target.tls == null ? socket.resetAndDestroy() : socket.destroy(), "close");
      }
    };
    run().catch(() => {});
  }

  /** Closes the connections whose names start with `prefix`, or all. */
  stop(prefix = ""): void {
    this.stopped.add(prefix);
    for (const [socket, name] of this.sockets) if (name.startsWith(prefix)) socket.destroy();
  }
}

function onBatchEnd(socket: Socket, callback: () => void): void {
  let tail = "";
  socket.on("data", (chunk: Buffer) => {
    tail = (tail + chunk.toString("latin1", Math.max(0, chunk.length - 16))).slice(-16);
    if (!tail.endsWith(`${END_MARK}\r\n`)) return;
    tail = "";
    callback();
  });
}
