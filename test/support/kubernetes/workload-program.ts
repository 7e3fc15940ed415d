import { once } from "node:events";
import { readFileSync } from "node:fs";
import { requireMaster, type ClusterAccess } from "../../workload/cluster-access.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";

// Runs in a client pod; see pod-workload.ts. The arguments are `write` or `read`, and the servers as JSON.

const [mode, servers = ""] = process.argv.slice(2);
const USERS = { application: "app", operator: "operator" };

/** Reads the credentials only once, so that the clients fail if a password or the CA changes. */
function createAccess(): ClusterAccess {
  const tls = { ca: readFileSync("/tls/ca.crt", "utf8"), servername: "cache-master" };
  const read = (username: string) => ({
    username,
    password: readFileSync(`/secrets/${username}`, "utf8"),
    tls,
  });
  const credentials = { application: read(USERS.application), operator: read(USERS.operator) };
  return {
    ...(JSON.parse(servers) as Pick<ClusterAccess, "dataNodes" | "sentinels">),
    name: "cache",
    confirmingReplicas: 1,
    getCredentials: (user) => credentials[user],
  };
}

const cluster = createAccess();
if (mode === "write") {
  const clients = new RecordingClients(cluster, { fillBytes: 2 ** 21, bytesPerSecond: 2 ** 15 });
  await clients.fillServer(await requireMaster(cluster));
  clients.start();
  await clients.waitForWrite();
  console.log("started");
  await once(process.stdin.resume(), "end");
  await clients.waitForWrite();
  await clients.stop();
  console.log(JSON.stringify(clients.writes));
} else {
  const data = await readData(cluster, await requireMaster(cluster));
  console.log(JSON.stringify({ ...data, values: [...data.values] }));
}
