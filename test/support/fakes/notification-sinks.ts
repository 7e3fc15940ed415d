import { createServer as createHttpServer } from "node:http";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";

/** A test server that records each message it receives as a string. */
export interface NotificationSink {
  port: number;
  received: string[];
  close(): void;
}

/** Starts an HTTP server that records the body of every request. */
export async function startWebhookSink(address = "127.0.0.1"): Promise<NotificationSink> {
  const received: string[] = [];
  const server = createHttpServer((request, response) => {
    let text = "";
    request.on("data", (chunk) => (text += String(chunk)));
    request.on("end", () => {
      received.push(text);
      response.end("ok");
    });
  });
  return startListening(server, received, address);
}

/** Starts a minimal SMTP server (RFC 5321, without TLS) that records every message. */
export async function startSmtpSink(): Promise<NotificationSink> {
  const received: string[] = [];
  return startListening(
    createServer((socket) => handleSmtpSession(socket, received)),
    received,
  );
}

async function startListening(
  server: Server,
  received: string[],
  address = "127.0.0.1",
): Promise<NotificationSink> {
  await new Promise<void>((resolve) => server.listen(0, address, resolve));
  return { port: (server.address() as AddressInfo).port, received, close: () => server.close() };
}

function handleSmtpSession(socket: Socket, received: string[]): void {
  const sendLine = (line: string) => socket.write(`${line}\r\n`);
  let messageLines: string[] | null = null;
  // Ignore errors: a killed client resets its connection, and readline re-emits that as its own error.
  const lines = createInterface({ input: socket }).on("error", () => {});
  sendLine("220 here");
  lines.on("line", (line) => {
    if (messageLines !== null) {
      if (line !== ".") return void messageLines.push(line);
      received.push(messageLines.join("\n"));
      messageLines = null;
      return void sendLine("250 taken");
    }
    if (/^DATA/i.test(line)) {
      messageLines = [];
      return void sendLine("354 go on");
    }
    if (/^QUIT/i.test(line)) return void socket.end("221 bye\r\n");
    sendLine("250 well");
  });
}
