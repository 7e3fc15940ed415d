import { createServer as createHttpServer } from "node:http";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";

/** The messages that arrived, each as one text; `end` closes the server. */
export interface Mailbox {
  port: number;
  received: string[];
  end(): void;
}

/** Takes whatever is posted to it. */
export async function webhook(): Promise<Mailbox> {
  const received: string[] = [];
  const server = createHttpServer((request, response) => {
    let text = "";
    request.on("data", (chunk) => (text += String(chunk)));
    request.on("end", () => {
      received.push(text);
      response.end("ok");
    });
  });
  return opened(server, received);
}

/** As much of SMTP (RFC 5321) as a client without TLS needs to hand a message over. */
export async function smtpServer(): Promise<Mailbox> {
  const received: string[] = [];
  return opened(
    createServer((socket) => converse(socket, received)),
    received,
  );
}

async function opened(server: Server, received: string[]): Promise<Mailbox> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { port: (server.address() as AddressInfo).port, received, end: () => server.close() };
}

function converse(socket: Socket, received: string[]): void {
  const say = (line: string) => socket.write(`${line}\r\n`);
  let letter: string[] | null = null;
  // A client that is killed resets its connection, which the reader of lines tells as an error of its own.
  const lines = createInterface({ input: socket }).on("error", () => {});
  say("220 here");
  lines.on("line", (line) => {
    if (letter !== null) {
      if (line !== ".") return void letter.push(line);
      received.push(letter.join("\n"));
      letter = null;
      return void say("250 taken");
    }
    if (/^DATA/i.test(line)) {
      letter = [];
      return void say("354 go on");
    }
    if (/^QUIT/i.test(line)) return void socket.end("221 bye\r\n");
    say("250 well");
  });
}
