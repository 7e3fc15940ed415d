// Keeps idle connections open to the current master, like the connection pools of many application servers:
// `node bench/idle-clients.mjs COUNT MASTER_NAME SENTINEL_PORT`.
//
// This is a separate process, so that thousands of reconnects do not stall the clients whose write gap is measured.
// It exits when its standard input closes.
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";

const CHECK_INTERVAL_MS = 100;
/** Stays below the default `tcp-backlog` of 511. */
const MAX_CONNECTS_PER_CHECK = 500;

const [count, masterName, sentinelPort] = process.argv.slice(2);
const sentinel = new Redis({
  host: "127.0.0.1",
  port: Number(sentinelPort),
  enableReadyCheck: false,
  protocol: 2,
});
sentinel.on("error", () => {}); // ioredis reconnects
process.stdin.on("end", () => process.exit(0)).resume();

const sockets = new Set();
let masterPort = null;
/** False after a refused connection, so that one client probes a dead master instead of all of them. */
let isReachable = true;

function openConnection() {
  const socket = connect(masterPort, "127.0.0.1", () => {
    isReachable = true;
    socket.write("PING\r\n");
  });
  socket.on("error", ({ code }) => (isReachable &&= code !== "ECONNREFUSED"));
  socket.on("close", () => sockets.delete(socket));
  sockets.add(socket.resume());
}

for (;;) {
  const address = await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName).catch(() => null);
  if (address !== null) {
    if (Number(address[1]) !== masterPort) for (const socket of sockets) socket.destroy();
    masterPort = Number(address[1]);
    const connects = Math.min(Number(count) - sockets.size, isReachable ? MAX_CONNECTS_PER_CHECK : 1);
    for (let i = 0; i < connects; i++) openConnection();
  }
  await delay(CHECK_INTERVAL_MS);
}
