// Takes a cluster through the events that leave each kind of stored data, and stops it. scripts/record-samples.sh runs
// this file. It uses only the CLI, so that the given build writes every file.
//
// Usage: node scripts/record-samples.mjs CLI DIRECTORY
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { generateX25519Identity, identityToRecipient } from "age-encryption";

const [cli, directory] = process.argv.slice(2);
process.chdir(directory);

const NODES = ["redis-master", "redis-slave-1", "redis-slave-2"];

const vedette = (...args) => execFileSync(process.execPath, [cli, ...args], { encoding: "utf8" });
const readJson = (...args) => JSON.parse(vedette(...args, "--json"));
const call = (node, ...command) => vedette("connect", node, "--", ...command).trim();
const callMaster = (...command) => vedette("connect-master", "--", ...command).trim();

/** Polls until `find` returns a truthy value, and returns it. An exception counts as "not yet". */
async function waitFor(description, find, intervalMs = 500) {
  let lastError;
  for (const deadline = Date.now() + 120_000; Date.now() < deadline; await sleep(intervalMs))
    try {
      const found = find();
      if (found) return found;
    } catch (error) {
      lastError = error;
    }
  throw new Error(`timed out waiting for ${description}`, { cause: lastError });
}

const waitForHealth = () => waitFor("a healthy cluster", () => vedette("health"));

/** The master's keys and values. */
let data = {};

function write(entries) {
  const reply = callMaster("MSET", ...Object.entries(entries).flat());
  if (reply !== "OK") throw new Error(`writing to the master: ${reply}`);
  data = { ...data, ...entries };
}

/** Kills the master after a write that no replica has received. Returns the ID of the incident. */
async function loseWrite(key, value) {
  await waitForHealth();
  await sleep(3_000); // the master labels its files with its replication ID
  const master = NODES.find((node) => call(node, "ROLE").startsWith("master"));
  const readPid = (node) => Number(/process_id:(\d+)/.exec(call(node, "INFO", "server"))[1]);
  const [masterPid, ...replicaPids] = [master, ...NODES.filter((node) => node !== master)].map(readPid);
  for (const pid of replicaPids) process.kill(pid, "SIGSTOP");
  try {
    const input = `CLIENT KILL TYPE replica\nSET ${key} ${value}\n`;
    const replies = execFileSync(process.execPath, [cli, "connect", master], { input, encoding: "utf8" });
    if (!replies.includes("OK")) throw new Error(`writing to ${master}: ${replies}`);
    process.kill(masterPid, "SIGKILL");
  } finally {
    for (const pid of replicaPids) process.kill(pid, "SIGCONT");
  }
  const { id } = await waitFor("the saved writes", () =>
    readJson("history", "--incidents").incidents.find((each) => each.kind === "lost-writes"),
  );
  await waitForHealth();
  return id;
}

/** Kills a restore while it starts the nodes with the restored data. */
async function interruptRestore(id) {
  const restore = spawn(process.execPath, [cli, "restore", id, "--yes"], { stdio: "inherit" });
  const exit = once(restore, "exit");
  const readPhase = () => JSON.parse(readFileSync("state/sample/restore.json", "utf8")).phase;
  try {
    await waitFor("the restore to start the nodes", () => readPhase() === "start", 1);
  } finally {
    restore.kill("SIGKILL");
    await exit;
  }
}

async function record() {
  vedette("up");
  write(Object.fromEntries(Array.from({ length: 12 }, (_, n) => [`user:${n}`, `name ${n}`])));
  const acknowledgedIncident = await loseWrite("order:1", "reviewed");
  vedette("acknowledge", acknowledgedIncident, "--reason", "the order was placed again");
  const savedWrites = { id: await loseWrite("order:2", "lost"), data: { "order:2": "lost" } };
  const incident = readJson("history", "--incidents").incidents.find(({ id }) => id === savedWrites.id);
  const safetyCopy = { id: incident.safetyCopy, data: { ...data, ...savedWrites.data } };

  write({ stage: "backup" });
  const pinnedBackup = { id: readJson("backup").id, data };

  vedette("backup", "archive");
  write({ stage: "point in time" });
  await sleep(2_000); // the archive has a resolution of one second
  const pointInTime = { time: `${new Date().toISOString().slice(0, 19)}Z`, data };
  await sleep(2_000);

  callMaster("FLUSHALL");
  data = {};
  write({ stage: "after the flush" });
  const deletion = await waitFor("the incident of the flush", () =>
    readJson("history", "--incidents").incidents.find(({ kind }) => kind === "mass-deletion"),
  );
  vedette("backup");
  vedette("backup", "archive");

  write({ stage: "before the restore" });
  await interruptRestore(pinnedBackup.id);
  return {
    openIncidents: [savedWrites.id, deletion.id],
    acknowledgedIncident,
    savedWrites,
    safetyCopy,
    pinnedBackup,
    pointInTime,
    dataBeforeRestore: data,
  };
}

const identity = await generateX25519Identity();
writeFileSync("throwaway-identity.txt", `${identity}\n`, { mode: 0o600 });
writeFileSync(
  "vedette.yaml",
  `name: sample
stateDir: state
redis: { port: 17380, replicas: 2 }
sentinel: { port: 17385, downAfter: 20s }
profile: cache
durability: async
security: { auth: acl }
monitoring: off
console: off
# Nothing may expire, however old the sample gets.
lostWrites: { keep: 36500d }
backup:
  archiveRetention: 36500d
  dir: store
  pointInTime: true
  recipients: [${await identityToRecipient(identity)}]
  identityFile: throwaway-identity.txt
`,
);
try {
  writeFileSync("expected.json", `${JSON.stringify(await record(), null, 2)}\n`);
} finally {
  vedette("down", "--force");
}
