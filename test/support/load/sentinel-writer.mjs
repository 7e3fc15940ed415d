// A Sentinel client that runs in a pod or on a host, and adds numbers to a set until its standard input closes. It
// prints one JSON line per acknowledged write, `{ n, at, master, confirmed, announcedAt }`, so that the test knows the writes even
// if the client's machine fails.
//
// Arguments: CLUSTER KEY REPLICAS SENTINEL... (each HOST:PORT). A write is confirmed when REPLICAS replicas have it.
// The client authenticates if PASSWORD_FILE exists, and uses TLS if CA_FILE exists. If PROXY (HOST:PORT) is set, the
// client connects to it instead of asking the Sentinels. With STAY_ON_READONLY, it keeps its connection after a READONLY
// error, as most clients without Sentinel support do.
import { existsSync, readFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { connect, createSecureContext } from "node:tls";

const [cluster, key, replicas, ...sentinels] = process.argv.slice(1);
const {
  PASSWORD_FILE = "/secrets/app",
  CA_FILE = "/tls/ca.crt",
  FIRST_NUMBER = "0",
  WAIT_MS = "20",
  TIMEOUT_MS = "500",
} = process.env;

/** The address of each open connection. */
const addressBySocket = new Map();
/** The new master from the last `+switch-master` event. Cleared on the next connection attempt. */
let announced = null;
/** When the first Sentinel announced the last new master. */
let announcement;
/** The TLS context for each CA. Creating one for every attempt would take CPU time from the failover under test. */
const contextByCa = new Map();

/** Opens a connection. Its `call` sends one command at a time and returns the first `lines` lines of the reply. */
async function open(address) {
  const at = address.lastIndexOf(":");
  // Read the files for each connection, because a test may rotate them.
  const [password, ca] = [PASSWORD_FILE, CA_FILE].map((file) =>
    existsSync(file) ? readFileSync(file, "utf8").trim() : null,
  );
  if (ca !== null && !contextByCa.has(ca)) contextByCa.set(ca, createSecureContext({ ca }));
  const socket = (ca === null ? connectPlain : connect)({
    host: address.slice(0, at),
    port: Number(address.slice(at + 1)),
    secureContext: contextByCa.get(ca),
    checkServerIdentity: () => undefined, // the test may know a host by a name that the certificate does not list
  });
  socket.on("error", () => {});
  addressBySocket.set(socket, address);
  socket.once("close", () => addressBySocket.delete(socket));
  let text = "";
  let onData = () => {};
  socket.on("data", (data) => onData((text += data)));
  const call = (command, lines = 1) =>
    new Promise((resolve, reject) => {
      if (socket.destroyed) return reject(new Error("closed"));
      const end = setTimeout(() => reject(new Error("timed out")), Number(TIMEOUT_MS));
      const closed = () => reject(new Error("closed"));
      socket.once("close", closed);
      text = "";
      onData = () => {
        const replyLines = text.split("\r\n").slice(0, -1);
        if (replyLines.length < lines && !replyLines[0]?.startsWith("-")) return;
        clearTimeout(end);
        socket.off("close", closed);
        if (replyLines[0].startsWith("-")) reject(new Error(replyLines[0]));
        else resolve(replyLines);
      };
      socket.write(`${command}\r\n`);
    });
  try {
    await call(password === null ? "PING" : `AUTH app ${password}`);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return { address, socket, call, close: () => socket.destroy() };
}

/** Subscribes to `+switch-master` and closes connections to the old master, as Jedis does, instead of waiting for a timeout. */
async function subscribe(sentinel) {
  const resubscribe = () => setTimeout(() => void subscribe(sentinel), 1_000);
  const { socket } = (await open(sentinel).catch(() => null)) ?? {};
  if (socket === undefined) return resubscribe();
  socket.once("close", resubscribe).on("data", (data) => {
    const [, from, fromPort, to, port] =
      new RegExp(`${cluster} (\\S+) (\\d+) (\\S+) (\\d+)`).exec(data) ?? [];
    if (to === undefined) return;
    announced = `${to}:${port}`;
    if (announcement?.master !== announced) announcement = { master: announced, at: Date.now() };
    for (const [each, address] of addressBySocket) if (address === `${from}:${fromPort}`) each.destroy();
  });
  socket.write("SUBSCRIBE +switch-master\r\n");
}

/** Connects to the current master. Keeps using the same Sentinel until it fails, as client libraries do. */
async function connectToMaster() {
  const address = process.env.PROXY || announced;
  announced = null;
  if (address !== null) return open(address);
  const sentinel = await open(sentinels[0]).catch(() => null);
  const reply = await sentinel?.call(`SENTINEL GET-MASTER-ADDR-BY-NAME ${cluster}`, 5).catch(() => null);
  sentinel?.close();
  if (reply) return open(`${reply[2]}:${reply[4]}`);
  sentinels.push(sentinels.shift());
  throw new Error("the Sentinel is not responding");
}

process.stdin.resume().on("end", () => process.exit());
for (const sentinel of sentinels) void subscribe(sentinel);
let connection = null;
for (let n = Number(FIRST_NUMBER); ; n++) {
  try {
    connection ??= await connectToMaster();
    await connection.call(`SADD ${key} ${n}`);
    if (announced === connection.address) announced = null;
    const write = { n, at: Date.now(), master: connection.address, confirmed: false };
    if (announcement?.master === write.master) write.announcedAt = announcement.at;
    try {
      const [acknowledged] = await connection.call(`WAIT ${replicas} ${WAIT_MS}`);
      write.confirmed = Number(acknowledged.slice(1)) >= Number(replicas);
    } finally {
      process.stdout.write(`${JSON.stringify(write)}\n`);
    }
  } catch (error) {
    if (!process.env.STAY_ON_READONLY || !error.message.startsWith("-READONLY")) {
      connection?.close();
      connection = null;
    }
  }
  await delay(10);
}
