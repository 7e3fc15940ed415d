import type { FindingTopic } from "./finding-definition.ts";

export const SERVICE_FINDINGS = {
  NODE_SCRIPT_STOPPED: {
    rank: 635,
    reportedBy: "status",
    group: "node",
    severities: ["warning"],
    risk: "a failover can lose writes without a safety copy, or an isolated master can keep accepting writes",
    meaning:
      "A script that runs next to a data node has done no work for 30 seconds, although the node responds. The script was killed, or cannot connect to the node. The observer keeps the safety copies and the evidence for safe start. On Linux hosts and Kubernetes, another script fences an isolated master, and a pod has a third that checks its readiness.",
    action: "Run `vedette restart NODE`.",
  },
  NODE_SCRIPTS_OUTDATED: {
    rank: 845,
    reportedBy: "status",
    group: "cluster",
    severities: ["info"],
    risk: "the nodes lack the fixes in the scripts of this version",
    meaning:
      "Data nodes were started by another version of Vedette, and still run its observer and fence scripts.",
    action: "Run `vedette restart`, which restarts one node at a time.",
  },
  SUPERVISOR_DOWN: {
    rank: 630,
    reportedBy: "status",
    group: "supervisor",
    severities: ["warning"],
    risk: "crashed nodes are not restarted, and failover waits for Sentinel's down-after timeout",
    meaning:
      "The supervisor is not running, or has not responded for 30 seconds. Redis and Sentinel keep working, but the supervisor does not restart crashed nodes, and failover waits for Sentinel's down-after timeout.",
    action:
      "Run `vedette up`, which also replaces a hung supervisor. On Kubernetes, the liveness probe restarts it.",
  },
  SERVICE_BROKEN: {
    rank: 1240,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the cluster will not start when this host boots",
    meaning:
      "The systemd unit refers to a Node.js or Vedette executable that no longer exists, so the cluster will not start at boot.",
    action: "Run `sudo vedette service install`, or `vedette service install --user-unit` for a user unit.",
  },
  OUTSIDE_SERVICE: {
    rank: 1250,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "at shutdown they all receive SIGTERM at once instead of stopping in order, which can cause a failover and lose writes",
    meaning:
      "A systemd unit is installed, but processes of the cluster run outside it. At shutdown, they all receive SIGTERM at once, which can cause a failover and lose writes.",
    action: "Run the commands in the finding, which perform a rolling restart from within the unit.",
  },
  PROXY_DOWN: {
    rank: 640,
    reportedBy: "status",
    group: "proxy",
    severities: ["error"],
    risk: "clients that use only the proxy cannot connect",
    meaning:
      "The proxy is not running, has recently been in a crash loop, or still listens on its previous address. Clients that use Sentinel are not affected.",
    action: "Run `vedette up`. If the proxy does not start, run `vedette logs redis-proxy`.",
  },
  PROXY_MISSING: {
    rank: 670,
    reportedBy: "status",
    group: "proxy",
    severities: ["error"],
    risk: "clients that use only the proxy cannot connect",
    meaning: "The proxy is enabled, but HAProxy is not installed.",
    action: "Install HAProxy and run `vedette up`, or set `proxy: off`.",
  },
  VIRTUAL_IP_MISSING: {
    rank: 650,
    reportedBy: "status",
    group: "proxy",
    severities: ["error", "warning"],
    risk: "clients that use the virtual IP cannot connect",
    meaning:
      "No reachable host has the address in `proxy.virtualIp`. Either keepalived is not running, or no proxy routes to the master. This is normal for a few seconds while the address moves. The finding is a warning if an unreachable host may have the address.",
    action: "Read the journal of the unit `vedette-keepalived@NAME` on a host, and run `vedette up`.",
  },
  VIRTUAL_IP_CONFLICT: {
    rank: 660,
    reportedBy: "status",
    group: "proxy",
    severities: ["warning"],
    risk: "connections to the virtual IP break at random",
    meaning:
      "Several hosts have the address in `proxy.virtualIp`, because they do not receive each other's VRRP packets.",
    action: "Allow IP protocol 112 between the hosts in every firewall.",
  },
  PROXY_NOT_ROUTING: {
    rank: 1010,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "clients that connect only through the proxy cannot reach Redis",
    meaning:
      "The proxy is running but does not route connections to the master. It is frozen, or reaches too few Sentinels.",
    action:
      "Fix the other findings first. If this one persists, kill the proxy's process with `kill -9`, and the supervisor restarts it.",
  },
  AUX_SERVICE_DOWN: {
    rank: 680,
    reportedBy: "status",
    group: "monitoring",
    severities: ["warning"],
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
    meaning:
      "An exporter, Prometheus, Alertmanager, Grafana or the console is not running, has recently been in a crash loop, or still listens on its previous address; or `monitoring.metricsBind` is not an address of this host. Redis is not affected, but a failure may go unnoticed.",
    action: "Fix the error in the message or in `vedette logs NODE`, then run `vedette up`.",
  },
  AUX_SERVICE_PORT_CONFLICT: {
    rank: 690,
    reportedBy: "status",
    group: "monitoring",
    severities: ["warning", "info"],
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
    meaning:
      "Another process uses the port of a monitoring service, the supervisor's metrics or the console. The usual cause is a second cluster with the default ports. The finding is informational if only the console is affected.",
    action: "Set the keys that the finding lists to free ports, and run `vedette up`.",
  },
  AUX_SERVICE_MISSING: {
    rank: 700,
    reportedBy: "status",
    group: "monitoring",
    severities: ["warning", "info"],
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
    meaning:
      "A monitoring service is enabled, but its program is not installed or is too old. The finding is a warning if `monitoring.alertmanager` is configured, because notifications depend on the service.",
    action: "Install the program and run `vedette up`, or set `monitoring: off`.",
  },
  ALERTS_UNDELIVERED: {
    rank: 710,
    reportedBy: "status",
    group: "monitoring",
    severities: ["warning"],
    risk: "the next failure may go unnoticed",
    meaning:
      "Alertmanager cannot deliver alerts to a receiver. The message gives the receiver and the reason.",
    action:
      "Fix `monitoring.alertmanager`, run `vedette up`, and verify the delivery with `vedette alerts --test`.",
  },
} satisfies FindingTopic;
