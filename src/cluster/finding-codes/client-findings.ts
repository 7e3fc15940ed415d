import type { FindingTopic } from "./finding-definition.ts";

export const CLIENT_FINDINGS = {
  CLIENT_LIMIT_REACHED: {
    rank: 240,
    reportedBy: "status",
    group: "node",
    severities: ["error"],
    risk: "new connections are rejected, including those of Sentinels and replicas that reconnect",
    meaning:
      "A node or Sentinel has reached `maxclients` and rejects new connections, including those of replicas and Sentinels that reconnect. While a supervisor runs, the message names the clients with the most connections.",
    action:
      "Stop or restart the client that holds the connections, so that Vedette can connect. To allow more, then raise `redis.config.maxclients` and run `vedette up`. For a Sentinel, raise `sentinel.config.maxclients` and run `vedette restart NODE`.",
  },
  CLIENT_LIMIT_NEAR: {
    rank: 250,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "all clients reconnect during a failover, and those above the limit are rejected",
    meaning:
      "A node or Sentinel uses more than 80% of `maxclients`. The remaining slots fill quickly when a failover makes all clients reconnect. While a supervisor runs, the message names the clients with the most connections.",
    action:
      "Close unneeded connections. Alternatively, raise `redis.config.maxclients` and run `vedette up`. For a Sentinel, raise `sentinel.config.maxclients` and run `vedette restart NODE`.",
  },
  MAIN_THREAD_BUSY: {
    rank: 254,
    reportedBy: "status",
    group: "application",
    severities: ["warning"],
    risk: "all clients wait, and a little more load causes timeouts",
    meaning:
      "The master's main thread has been at least 85% busy for about 20 seconds. The message names the commands or the other work that takes the time, and the likely clients, or says that the cause is unknown.",
    action:
      "Follow the cure in the finding, which depends on the cause. A failover does not help, because the clients follow the master.",
  },
  LATENCY_HIGH: {
    rank: 256,
    reportedBy: "status",
    group: "application",
    severities: ["warning"],
    risk: "the application's requests are slow, and some may time out",
    meaning:
      "For about 20 seconds, requests to the master have waited 20 ms or more on average, while its main thread was at least 20% busy. The message names the commands or the other work that takes the time, and the likely clients, or says that the cause is unknown. `MAIN_THREAD_BUSY` replaces this finding.",
    action:
      "Follow the cure in the finding. Replace slow commands with ones that do less work per call, such as `SCAN` instead of `KEYS`.",
  },
  APPLICATION_OVERLOAD: {
    rank: 230,
    reportedBy: "status",
    group: "application",
    severities: ["error"],
    risk: "one client can cause an outage or evict every key",
    meaning:
      "Client load endangers the cluster. The message gives the cause: scripts that had to be killed, commands that blocked data nodes, more than 64 MiB of cached scripts on a node, or a Sentinel that uses more than 512 MB. The finding clears when the script cache shrinks, or 5 minutes after the last event.",
    action: "Stop or fix the client. For a large script cache, run `SCRIPT FLUSH` on the node.",
  },
  ADDRESS_UNREACHABLE: {
    rank: 1000,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "clients on this host may discover a master that they cannot connect to",
    meaning:
      "The Sentinels announce a node at an address that is unreachable from this host, so clients here may be unable to connect.",
    action:
      "Set `announce` to an address that clients can reach, configure a NAT map in the clients, or enable the proxy.",
  },
  WRITES_AT_REPLICA: {
    rank: 1050,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "writes from these clients have failed since the last failover, and the clients will not recover automatically",
    meaning:
      "Clients are sending writes to a replica, which rejects them. They do not use Sentinel, or kept their connection after a failover.",
    action:
      "Configure the clients to discover the master through Sentinel and to reconnect on `READONLY` errors. `vedette connect-info` shows the settings.",
  },
  CLIENTS_EVICTED: {
    rank: 1100,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "commands with values or replies of this size fail, and the node closes the connection each time",
    meaning:
      "In the last hour, a node disconnected clients whose buffers exceeded `maxmemory-clients`. Large values, unread replies and long transactions cause this.",
    action:
      "If the usage is expected, raise `maxmemory-clients` under `redis.config`, for example to `50%`, and run `vedette up`. Otherwise, fix the client.",
  },
  CONNECTION_CHURN: {
    rank: 1110,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "each new connection costs a round trip, a port and, with TLS, CPU time for the handshake; a load peak can exhaust the ports",
    meaning: "Clients open 20 or more connections per second to a node.",
    action: "Use persistent connections or a connection pool.",
  },
  RECONNECT_STORM: {
    rank: 1115,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "one failover can cause further ones, which stop writes for longer and can lose some",
    meaning:
      "The TLS handshakes of the master's clients take longer than `sentinel.downAfter` or 5 seconds, by the measured cost of one. All clients reconnect after a failover, and Redis before 7.4 does not answer the Sentinels meanwhile.",
    action:
      "Upgrade to Redis 7.4 or Valkey 8, or later. Until then, keep fewer connections than the finding names, or replace an RSA certificate with an ECDSA one. A longer `sentinel.downAfter` does not help.",
  },
  SLOW_COMMANDS: {
    rank: 1120,
    reportedBy: "doctor",
    severities: ["info", "warning"],
    risk: "a slow command blocks all other clients, and a very slow one causes a failover of a healthy master",
    meaning:
      "A command blocked a node for 100 ms or more in the last hour. The finding is a warning from half of `sentinel.downAfter`, because a slower command can cause a failover.",
    action:
      "Run `vedette connect NODE -- SLOWLOG GET 128` to list the commands, and replace them with ones that do less work per call, such as `SCAN` instead of `KEYS`. Then run `vedette connect NODE -- SLOWLOG RESET`.",
  },
  BIG_KEYS: {
    rank: 1130,
    reportedBy: "doctor",
    severities: ["info"],
    risk: "deleting, copying or expiring a big key blocks the node, and reading it fills client output buffers",
    meaning:
      "The last key census found keys of 10 MiB or more. Deleting, copying or expiring such a key blocks the node.",
    action: "Split these keys into smaller ones, and delete them with `UNLINK`.",
  },
} satisfies FindingTopic;
