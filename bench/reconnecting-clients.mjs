// Keeps TLS connections open to the current master, and reconnects them with the timing of ioredis:
// `node bench/reconnecting-clients.mjs COUNT CA_FILE`.
//
// Each line of its standard input is the master's port, so the clients do not load the Sentinels. It prints the number of
// open connections whenever that changes, and exits when its standard input closes.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { connect, createSecureContext } from "node:tls";

const CONNECT_TIMEOUT_MS = 10_000;
/** The first connections are spread out, as those of an application that has started over time. */
const START_INTERVAL_MS = 15;

const [count, caFile] = process.argv.slice(2);
const secureContext = createSecureContext({ ca: readFileSync(caFile) });
const lines = createInterface({ input: process.stdin }).on("close", () => process.exit(0));
let [port, openCount] = [0, 0];
await new Promise((resolve) => lines.on("line", (line) => resolve((port = Number(line)))));

function openConnection(attempt) {
  const socket = connect({ host: "127.0.0.1", port, secureContext });
  const timer = setTimeout(() => socket.destroy(), CONNECT_TIMEOUT_MS);
  let isOpen = false;
  socket.on("error", () => {});
  socket.once("secureConnect", () => socket.write("PING\r\n"));
  socket.once("data", () => {
    clearTimeout(timer);
    isOpen = true;
    console.log(++openCount);
  });
  socket.once("close", () => {
    clearTimeout(timer);
    if (isOpen) console.log(--openCount);
    const next = isOpen ? 1 : attempt + 1;
    setTimeout(() => openConnection(next), Math.min(50 * next, 2_000));
  });
}

for (let started = 0; started < Number(count); started++) {
  openConnection(0);
  await delay(START_INTERVAL_MS);
}
