import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { connect } from "./connection.ts";
import { RedisError } from "./redis-error.ts";
import { SocketConnector } from "./socket-connector.ts";

/** Returns the fake server's raw RESP reply to a command's arguments, or null to send no reply. */
type CommandHandler = (args: string[], socket: Socket) => string | null;

const servers: Server[] = [];
const sockets = new Set<Socket>();

async function startFakeServer(handler: CommandHandler): Promise<number> {
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("data", (data) => {
      for (const command of parseCommands(data.toString())) {
        const reply = handler(command, socket);
        if (reply !== null && socket.writable) socket.write(reply);
      }
    });
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

function parseCommands(text: string): string[][] {
  return text
    .split(/(?:^|\r\n)\*\d+\r\n/)
    .filter((part) => part !== "")
    .map((part) => part.split("\r\n").filter((line) => line !== "" && !line.startsWith("$")));
}

afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  sockets.clear();
  await Promise.all(servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve))));
});

const host = "127.0.0.1";

async function captureRedisError(promise: Promise<unknown>): Promise<RedisError> {
  const error: unknown = await promise.then(
    () => null,
    (error: unknown) => error,
  );
  if (!(error instanceof RedisError)) throw new Error(`expected a RedisError, got ${String(error)}`);
  return error;
}

describe("connect", () => {
  it("handles every socket error, not only the first", async () => {
    const socket = await new SocketConnector({ host, port: await startFakeServer(() => null) }, 20).connect();
    const errors = ["certificate has expired", "tlsv1 alert decode error"];
    // Throws without a listener.
    for (const message of errors) expect(socket.emit("error", new Error(message)), message).toBe(true);
    socket.destroy();
  });

  it("disconnects from a server that sends an endless reply before buffering all of it", async () => {
    let sent = 0;
    const streamEndlessly = (socket: Socket) => {
      const blanks = Buffer.alloc(1024 * 1024, " ");
      const writeMore = () => {
        while (sent < 1024 && socket.writable && socket.write(blanks)) sent += 1;
      };
      socket.on("drain", writeMore);
      writeMore();
    };
    const port = await startFakeServer(([name = ""], socket) => {
      if (name === "INFO") setImmediate(streamEndlessly, socket);
      return name === "INFO" ? `$${2 ** 31}\r\n` : "+a\nb\r\n";
    });
    const redis = await connect({ host, port, timeoutMs: 30_000 });
    expect(await redis.call("PING")).toBe("a\nb");
    expect((await captureRedisError(redis.call("INFO"))).message).toContain(
      "the reply exceeds the size limit",
    );
    expect(sent).toBeLessThan(512);
  });

  it("reports a refused connection with its address", async () => {
    const port = await startFakeServer(() => null);
    await new Promise((resolve) => servers.pop()?.close(resolve));
    const error = await captureRedisError(connect({ host, port, timeoutMs: 1000 }));
    expect(error.kind).toBe("refused");
    expect(error.message).toBe(`connecting to 127.0.0.1:${port}: connection refused`);
  });

  // Redis sends this error without waiting for a command (networking.c, acceptCommonHandler).
  it.each(["immediately", "after the first command"])(
    "reports why the server rejected the client (error sent %s)",
    async (when) => {
      const refuse = (socket: Socket) => socket.end("-ERR max number of clients reached\r\n");
      const port = await startFakeServer((_, socket) => (refuse(socket), null));
      if (when === "immediately") servers[0]?.on("connection", refuse);
      const request = (async () => {
        const redis = await connect({ host, port, timeoutMs: 1000 });
        if (when === "immediately") await new Promise<void>((resolve) => redis.onClose(resolve));
        return redis.callPipelined([["INFO"], ["CONFIG", "GET", "maxmemory"]]);
      })();
      const error = await captureRedisError(request);
      expect(error.kind).toBe("reply");
      expect(error.message).toContain("max number of clients reached");
    },
  );

  it("fails on a protected mode error and reports only its first sentence", async () => {
    const denied = "-DENIED Redis is running in protected mode and no password is set for the default user.";
    const port = await startFakeServer(
      (_, socket) => (socket.end(`${denied} ${"In this mode … ".repeat(30)}\r\n`), null),
    );
    const error = await captureRedisError(connect({ host, port, password: "secret", timeoutMs: 1000 }));
    expect(error.message).toBe(`AUTH 127.0.0.1:${port}: ${denied.slice(1)}`);
  });

  it("sends AUTH first and no other implicit command", async () => {
    const received: string[][] = [];
    const port = await startFakeServer((args) => {
      received.push(args);
      return "+OK\r\n";
    });
    const connection = await connect({ host, port, password: "s3cret", timeoutMs: 1000 });
    await connection.call("PING");
    connection.close();
    expect(received).toEqual([["AUTH", "s3cret"], ["PING"]]);
  });

  it("rejects on a wrong password without including it in the error", async () => {
    const port = await startFakeServer(
      () => "-WRONGPASS invalid username-password pair or user is disabled.\r\n",
    );
    const error = await captureRedisError(connect({ host, port, password: "s3cret", timeoutMs: 1000 }));
    expect(error).toMatchObject({ kind: "auth", reply: "WRONGPASS" });
    expect(error.message).toContain(`AUTH 127.0.0.1:${port}: WRONGPASS`);
    expect(error.message).not.toContain("s3cret");
  });

  it("connects to a server that does not require the given password", async () => {
    const port = await startFakeServer(([command]) =>
      command === "AUTH"
        ? "-ERR AUTH <password> called without any password configured for the default user. Are you sure?\r\n"
        : "+PONG\r\n",
    );
    const connection = await connect({ host, port, password: "s3cret", timeoutMs: 1000 });
    expect(await connection.call("PING")).toBe("PONG");
    connection.close();
  });
});

describe("an open connection", () => {
  it("times out with an error that includes the command, address and timeout", async () => {
    const port = await startFakeServer(() => null);
    // The timeout is long enough to connect on a busy host.
    const connection = await connect({ host, port, timeoutMs: 400 });
    const started = performance.now();
    const error = await captureRedisError(connection.call("SENTINEL", "CKQUORUM", "mymaster"));
    expect(error.kind).toBe("timeout");
    expect(error.message).toBe(`SENTINEL CKQUORUM 127.0.0.1:${port}: timed out after 400 ms`);
    expect(performance.now() - started).toBeLessThan(4000);
    connection.close();
  });

  it("applies a custom timeout to a single command", async () => {
    let sendReply = () => {};
    const port = await startFakeServer(([command], socket) => {
      if (command === "WAIT") sendReply = () => socket.write(":2\r\n");
      return null;
    });
    const connection = await connect({ host, port, timeoutMs: 400 });
    const slow = connection.callWithTimeout(5000, "WAIT", 2, 4000);
    expect((await captureRedisError(connection.call("GET", "a"))).kind).toBe("timeout");
    sendReply();
    expect(await slow).toBe(2);
    connection.close();
  });

  it("returns the error replies of a pipeline as values at their indexes", async () => {
    const port = await startFakeServer(([command]) =>
      command === "GET" ? "$1\r\nv\r\n" : "-NOGOODSLAVE No suitable replica\r\n",
    );
    const connection = await connect({ host, port, timeoutMs: 1000 });
    const [value, refusal, again] = await connection.callPipelined([
      ["GET", "a"],
      ["SENTINEL", "FAILOVER", "m"],
      ["GET", "b"],
    ]);
    expect([value, again]).toEqual(["v", "v"]);
    expect(refusal).toMatchObject({ kind: "reply", reply: "NOGOODSLAVE" });
    connection.close();
  });

  it("distinguishes LOADING from other error replies", async () => {
    const port = await startFakeServer(() => "-LOADING Redis is loading the dataset in memory\r\n");
    const connection = await connect({ host, port, timeoutMs: 1000 });
    expect((await captureRedisError(connection.call("GET", "a"))).kind).toBe("loading");
    connection.close();
  });

  it("rejects pending commands, calls onClose and does not reconnect when the server disconnects", async () => {
    const connections = new Set<Socket>();
    const port = await startFakeServer((_, socket) => {
      connections.add(socket);
      socket.destroy();
      return null;
    });
    const connection = await connect({ host, port, timeoutMs: 1000 });
    const closed = new Promise<void>((resolve) => {
      connection.onClose(resolve);
    });
    const errors = await Promise.all([
      captureRedisError(connection.call("GET", "a")),
      captureRedisError(
        connection.callPipelined([
          ["GET", "a"],
          ["GET", "b"],
        ]),
      ),
    ]);
    expect(errors.map((error) => error.kind)).toEqual(["closed", "closed"]);
    await closed;
    expect((await captureRedisError(connection.call("GET", "a"))).kind).toBe("closed");
    expect((await captureRedisError(connection.callPipelined([["GET", "a"]]))).kind).toBe("closed");
    expect(connections.size).toBe(1);
  });

  it("delivers messages that match a subscribed pattern", async () => {
    const port = await startFakeServer(([command, pattern = ""], socket) => {
      if (command?.toUpperCase() !== "PSUBSCRIBE") return null;
      socket.write(`*3\r\n$10\r\npsubscribe\r\n$${pattern.length}\r\n${pattern}\r\n:1\r\n`);
      return `*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$6\r\n+sdown\r\n$2\r\nhi\r\n`;
    });
    const connection = await connect({ host, port, timeoutMs: 1000 });
    const message = new Promise((resolve) => {
      void connection.psubscribe("*", (text, channel) => {
        resolve([channel, text]);
      });
    });
    expect(await message).toEqual(["+sdown", "hi"]);
    connection.close();
  });
});
