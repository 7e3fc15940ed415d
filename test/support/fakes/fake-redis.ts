import { createServer, type AddressInfo, type Socket } from "node:net";

type Reply = string | number | null | Error | Reply[];

/**
 * A minimal RESP server that simulates a data node or a Sentinel. The test supplies the reply to each
 * command.
 */
export class FakeRedis {
  private readonly sockets = new Set<Socket>();
  /** Maps each subscribed socket to its pattern, or to null if it subscribed to a channel. */
  private readonly subscribers = new Map<Socket, string | null>();
  private readonly server = createServer((socket) => this.serve(socket));

  private constructor(private readonly handleCommand: (command: string, args: string[]) => Reply) {}

  static async start(handleCommand: (command: string, args: string[]) => Reply): Promise<FakeRedis> {
    const fake = new FakeRedis(handleCommand);
    await new Promise<void>((resolve) => fake.server.listen(0, "127.0.0.1", resolve));
    return fake;
  }

  get address(): { host: string; port: number } {
    const { port } = this.server.address() as AddressInfo;
    return { host: "127.0.0.1", port };
  }

  get subscriberCount(): number {
    return this.subscribers.size;
  }

  publish(channel: string, message: string): void {
    for (const [socket, pattern] of this.subscribers)
      socket.write(
        encodeReply(
          pattern === null ? ["message", channel, message] : ["pmessage", pattern, channel, message],
        ),
      );
  }

  /** Closes all connections but keeps accepting new ones. */
  disconnect(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.server.close(resolve));
    this.disconnect();
    await closed;
  }

  private serve(socket: Socket): void {
    this.sockets.add(socket);
    let pending = "";
    socket.setEncoding("utf8").on("error", () => {});
    socket.on("close", () => {
      this.sockets.delete(socket);
      this.subscribers.delete(socket);
    });
    socket.on("data", (chunk: string) => {
      pending += chunk;
      for (let command = parseCommand(pending); command !== null; command = parseCommand(pending)) {
        pending = command.rest;
        socket.write(encodeReply(this.reply(socket, command.args)));
        if (command.args[0]?.toUpperCase() === "QUIT") socket.end();
      }
    });
  }

  private reply(socket: Socket, [name = "", ...args]: string[]): Reply {
    const command = name.toUpperCase();
    if (command === "SUBSCRIBE" || command === "PSUBSCRIBE") {
      const [channel = ""] = args;
      this.subscribers.set(socket, command === "PSUBSCRIBE" ? channel : null);
      return [command.toLowerCase(), channel, 1];
    }
    return this.handleCommand(command, args);
  }
}

/**
 * Parses the first RESP command in `text` and returns it with the remaining text, or null if the command is
 * incomplete.
 */
function parseCommand(text: string): { args: string[]; rest: string } | null {
  const head = /^\*(\d+)\r\n/.exec(text);
  if (head === null) return null;
  const args: string[] = [];
  let offset = head[0].length;
  for (let left = Number(head[1]); left > 0; left--) {
    const size = /^\$(\d+)\r\n/.exec(text.slice(offset));
    if (size === null) return null;
    const start = offset + size[0].length;
    offset = start + Number(size[1]) + 2;
    if (text.length < offset) return null;
    args.push(text.slice(start, offset - 2));
  }
  return { args, rest: text.slice(offset) };
}

function encodeReply(reply: Reply): string {
  if (reply === null) return "$-1\r\n";
  if (reply instanceof Error) return `-${reply.message}\r\n`;
  if (typeof reply === "number") return `:${reply}\r\n`;
  if (typeof reply === "string") return `$${Buffer.byteLength(reply)}\r\n${reply}\r\n`;
  return `*${reply.length}\r\n${reply.map(encodeReply).join("")}`;
}
