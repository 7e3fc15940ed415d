import { once } from "node:events";
import { connect, type Socket } from "node:net";

/** A loopback TCP connection that records everything the server sends. */
export interface RawClient {
  socket: Socket;
  received: string;
}

/** Connects to a loopback port. Later socket errors are ignored, because servers reset abusive clients. */
export async function connectRawClient(port: number): Promise<RawClient> {
  const socket = connect({ host: "127.0.0.1", port });
  const client = { socket, received: "" };
  socket.setEncoding("latin1").on("data", (text: string) => (client.received += text));
  await once(socket, "connect");
  socket.on("error", () => {});
  return client;
}

/** Opens `count` connections to a loopback port sequentially. */
export async function connectRawClients(port: number, count: number): Promise<RawClient[]> {
  const clients: RawClient[] = [];
  while (clients.length < count) clients.push(await connectRawClient(port));
  return clients;
}

/** Returns the text of an HTTP/1.1 GET request. */
export const formatGetRequest = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

/** Counts the connections that the server has not closed. */
export const countOpenClients = (clients: readonly RawClient[]): number =>
  clients.filter(({ socket }) => !socket.destroyed).length;

/** Closes the connections. */
export function closeRawClients(clients: readonly RawClient[]): void {
  for (const { socket } of clients) socket.destroy();
}
