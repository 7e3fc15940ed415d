// Runs in a pod of its own: a client that follows the Sentinels, and adds numbers to a set until its input ends. It prints a line of JSON for
// each that was acknowledged, so that they are known when its machine dies: { n, at, master, confirmed }.
//
// Arguments: CLUSTER KEY REPLICAS SENTINEL... (each HOST:PORT); a write is confirmed when so many replicas have it.
import { existsSync, readFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "node:tls";

const [cluster, key, replicas, ...sentinels] = process.argv.slice(1);
const password = readFileSync("/secrets/app", "utf8").trim();
/** Addresses are compared: Sentinels tell no names. */
const ca = existsSync("/tls/ca.crt") ? readFileSync("/tls/ca.crt") : null;
const DEADLINE_MS = 500;

/** All connections, with the address of each. */
const inUse = new Map();
/** The master of which a Sentinel has told, until it was tried. */
let announced = null;

/** A connection on which one command at a time is answered with the first line of its reply, or all of `lines`. */
async function open(address) {
  const at = address.lastIndexOf(":");
  const socket = (ca === null ? connectPlain : connect)({
    host: address.slice(0, at),
    port: Number(address.slice(at + 1)),
    ca,
  });
  socket.on("error", () => {});
  inUse.set(socket, address);
  socket.once("close", () => inUse.delete(socket));
  let text = "";
  let heard = () => {};
  socket.on("data", (data) => heard((text += data)));
  const call = (command, lines = 1) =>
    new Promise((resolve, reject) => {
      if (socket.destroyed) return reject(new Error("closed"));
      const end = setTimeout(() => reject(new Error("silent")), DEADLINE_MS);
      const closed = () => reject(new Error("closed"));
      socket.once("close", closed);
      text = "";
      heard = () => {
        const got = text.split("\r\n").slice(0, -1);
        if (got.length < lines && !got[0]?.startsWith("-")) return;
        clearTimeout(end);
        socket.off("close", closed);
        if (got[0].startsWith("-")) reject(new Error(got[0]));
        else resolve(got);
      };
      socket.write(`${command}\r\n`);
    });
  try {
    await call(`AUTH app ${password}`);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return { address, socket, call, close: () => socket.destroy() };
}

/** As Jedis does, and ioredis with `failoverDetector`: else a client waits for a silent master until its own deadline. */
async function listen(sentinel) {
  const again = () => setTimeout(() => listen(sentinel), 1_000);
  const { socket } = (await open(sentinel).catch(() => null)) ?? {};
  if (socket === undefined) return again();
  socket.once("close", again).on("data", (data) => {
    const [, from, fromPort, to, port] =
      new RegExp(`${cluster} (\\S+) (\\d+) (\\S+) (\\d+)`).exec(data) ?? [];
    if (to === undefined) return;
    announced = `${to}:${port}`;
    for (const [each, address] of inUse) if (address === `${from}:${fromPort}`) each.destroy();
  });
  socket.write("SUBSCRIBE +switch-master\r\n");
}

/** Stays with the Sentinel that answers, as client libraries do. */
async function master() {
  const told = announced;
  announced = null;
  if (told !== null) return open(told);
  const asked = await open(sentinels[0]).catch(() => null);
  const said = await asked?.call(`SENTINEL GET-MASTER-ADDR-BY-NAME ${cluster}`, 5).catch(() => null);
  asked?.close();
  if (said) return open(`${said[2]}:${said[4]}`);
  sentinels.push(sentinels.shift());
  throw new Error("it does not answer");
}

process.stdin.resume().on("end", () => process.exit());
for (const sentinel of sentinels) void listen(sentinel);
let line = null;
for (let n = 0; ; n++) {
  try {
    line ??= await master();
    await line.call(`SADD ${key} ${n}`);
    if (announced === line.address) announced = null;
    const write = { n, at: Date.now(), master: line.address, confirmed: false };
    try {
      const [have] = await line.call(`WAIT ${replicas} 20`);
      write.confirmed = Number(have.slice(1)) >= Number(replicas);
    } finally {
      process.stdout.write(`${JSON.stringify(write)}\n`);
    }
  } catch {
    line?.close();
    line = null;
  }
  await delay(10);
}
