import type { FindingTopic } from "./finding-description.ts";

export const CLIENT_FINDINGS = {
  CLIENT_LIMIT_REACHED: {
    severities: ["error"],
    meaning:
      "A node or Sentinel has reached `maxclients` and rejects new connections, including those of replicas and Sentinels that reconnect.",
    action:
      "Close unneeded connections. Alternatively, raise `redis.config.maxclients` and run `vedette up`. For a Sentinel, raise `sentinel.config.maxclients` and run `vedette restart NODE`.",
  },
  CLIENT_LIMIT_NEAR: {
    severities: ["warning"],
    meaning:
      "A node or Sentinel uses more than 80% of `maxclients`. The remaining slots fill quickly when a failover makes all clients reconnect.",
    action:
      "Close unneeded connections. Alternatively, raise `redis.config.maxclients` and run `vedette up`. For a Sentinel, raise `sentinel.config.maxclients` and run `vedette restart NODE`.",
  },
  APPLICATION_OVERLOAD: {
    severities: ["error"],
    meaning:
      "Client load endangers the cluster. The message gives the cause: scripts that had to be killed, commands that blocked data nodes, more than 64 MiB of cached scripts on a node, or a Sentinel that uses more than 512 MB. The finding clears when the script cache shrinks, or 5 minutes after the last event.",
    action:
      "Stop or fix the client. For a large script cache, run `SCRIPT FLUSH` on the node. To let the supervisor intervene, set `supervisor.restrictApplication: on`.",
  },
  SCRIPTS_DISABLED: {
    severities: ["error"],
    meaning:
      "The supervisor has blocked the application user from running scripts, because runaway scripts repeatedly blocked data nodes. This happens only with `supervisor.restrictApplication: on`.",
    action: "Fix the script, then run `vedette acl --allow-scripts`. A restart does not lift the block.",
  },
  ADDRESS_UNREACHABLE: {
    severities: ["warning"],
    meaning:
      "The Sentinels announce a node at an address that is unreachable from this host, so clients here may be unable to connect.",
    action:
      "Run `vedette addresses`. Set `announce` to an address that clients can reach, configure a NAT map in the clients, or enable the proxy.",
  },
  WRITES_AT_REPLICA: {
    severities: ["warning"],
    meaning:
      "Clients are sending writes to a replica, which rejects them. They do not use Sentinel, or kept their connection after a failover.",
    action:
      "Configure the clients to discover the master through Sentinel and to reconnect on `READONLY` errors. `vedette connect-info` shows the settings.",
  },
  CLIENTS_EVICTED: {
    severities: ["warning"],
    meaning:
      "In the last hour, a node disconnected clients whose buffers exceeded `maxmemory-clients`. Large values, unread replies and long transactions cause this.",
    action:
      "If the usage is expected, raise `maxmemory-clients` under `redis.config`, for example to `50%`, and run `vedette up`. Otherwise, fix the client.",
  },
  CONNECTION_CHURN: {
    severities: ["warning"],
    meaning: "Clients open 20 or more connections per second to a node.",
    action: "Use persistent connections or a connection pool.",
  },
  SLOW_COMMANDS: {
    severities: ["info", "warning"],
    meaning:
      "A command blocked a node for 100 ms or more in the last hour. The finding is a warning from half of `sentinel.downAfter`, because a slower command can cause a failover.",
    action:
      "Run `vedette slowlog` to list the commands, and replace them with ones that do less work per call, such as `SCAN` instead of `KEYS`. Then run `vedette connect NODE -- SLOWLOG RESET`.",
  },
  BIG_KEYS: {
    severities: ["info"],
    meaning:
      "A sample of the keys contains keys of 10 MiB or more. Deleting, copying or expiring such a key blocks the node.",
    action: "Split these keys into smaller ones, and delete them with `UNLINK`.",
  },
} satisfies FindingTopic;
