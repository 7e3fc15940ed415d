import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { Address } from "../../../src/cluster/snapshot.ts";

/** The start of a full resync from disk: the reply to PSYNC, keepalive newlines, and the size of the RDB file. */
const RESYNC_HEADER = /^(\n*\+FULLRESYNC \w+ \d+\r\n\n*)\$(\d+)\r\n/;

/**
 * Starts a proxy that makes a real server act as a malicious master: it appends `tail` to the RDB file of every full
 * resync. The server needs `repl-diskless-sync no`. The proxy stops with `signal`, or when the test finishes.
 */
export async function startTamperingProxy(
  target: Address,
  tail: Buffer,
  signal?: AbortSignal,
): Promise<Address> {
  const server = createServer((client) => {
    const upstream = connect(target);
    onTestFinished(() => void client.destroy());
    for (const side of [client, upstream])
      side.on("error", () => {}).on("close", () => [client, upstream].forEach((each) => each.destroy()));
    client.pipe(upstream);
    let held = "";
    upstream.setEncoding("latin1").on("data", (chunk: string) => {
      held += chunk;
      if (/^\n*\+FULLRESYNC/.test(held)) {
        const [header = "", reply = "", size = "Infinity"] = RESYNC_HEADER.exec(held) ?? [];
        const end = header.length + Number(size);
        if (held.length < end) return;
        const rdb = held.slice(header.length, end) + tail.toString("latin1");
        held = `${reply}$${rdb.length}\r\n${rdb}${held.slice(end)}`;
      }
      client.write(held, "latin1");
      held = "";
    });
  }).listen({ port: 0, host: "127.0.0.1", ...(signal && { signal }) });
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}
