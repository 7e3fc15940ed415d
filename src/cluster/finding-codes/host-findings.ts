import { RISK_REDUCED_REDUNDANCY, type FindingTopic } from "./finding-definition.ts";

export const HOST_FINDINGS = {
  HOST_OVERLOADED: {
    rank: 65,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "clients and failovers may be slow, and Vedette cannot tell",
    meaning:
      "Some servers did not reply in time, while Vedette's own work took at least 20 times as long as on a free CPU. The servers may be healthy, so this finding replaces those that a timeout can cause.",
    action:
      "Stop other work on the host, or raise its CPU limit. Do not restart the nodes, because loading and resyncing need more CPU time.",
  },
  HOST_ISOLATED: {
    rank: 70,
    reportedBy: "status",
    group: "cluster",
    severities: ["error"],
    risk: "clients that can reach only this host cannot write",
    meaning:
      "The host that runs the command gets no reply from a majority of the hosts. It cannot tell whether it is cut off or the others are down, so the state of the cluster is unknown. All other checks are skipped.",
    action:
      "Run `vedette status` on another host. If that host sees a master, repair the network of the first host. Otherwise, bring the other hosts back.",
  },
  HOST_UNREACHABLE: {
    rank: 80,
    reportedBy: "status",
    group: "hosts",
    severities: ["error"],
    risk: RISK_REDUCED_REDUNDANCY,
    meaning:
      "Neither the agent nor the data node nor the Sentinel of a host replies. The host is down or cut off, or the cluster's units on it were stopped. Its processes may still be running.",
    action:
      "Check the host's power, network and firewall. If the host refuses connections, run `sudo systemctl start vedette@NAME.target` on it, which needs the cluster's disks to be mounted. If it was reinstalled, run `vedette up` from a workstation. Operations need `--exclude-host` until it is back.",
  },
  AGENT_DOWN: {
    rank: 620,
    reportedBy: "status",
    group: "hosts",
    severities: ["warning"],
    risk: "operations are blocked, and a crash of a master on this host is detected only after down-after",
    meaning:
      "A host's agent does not reply, but its data node or Sentinel does. Clients are not affected, and the Sentinels can still fail over. Vedette cannot control that host's processes or read its logs.",
    action:
      "Run `sudo systemctl restart vedette-agent@NAME.service vedette-server-agent@NAME.service` on the host. If the agent is running, check that the firewall allows `agentPort` between the hosts.",
  },
  HOST_OUTDATED: {
    rank: 625,
    reportedBy: "status",
    group: "hosts",
    severities: ["warning"],
    risk: "the host may use old settings, passwords or certificates, and its supervisor does not lead",
    meaning:
      "A host has missed a deployment, the last operation excluded it, or it has lost its cluster state. It may have missed a change of the settings, users, passwords, certificates or records, so revoked credentials may still work there. Its supervisor still restarts its processes and fails over its master, but leaves the work for the whole cluster to another host.",
    action:
      "Run `vedette up` from a workstation, which copies the configuration and the cluster state to the host.",
  },
  HOSTS_DIFFER: {
    rank: 1220,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the result of a command or a repair depends on the host that runs it",
    meaning:
      "The agents run different builds of Vedette or have loaded different copies of `vedette.yaml`. An update was interrupted or skipped a host, or the file was edited on a host.",
    action: "Run `vedette up` from a workstation.",
  },
  UNITS_DISABLED: {
    rank: 1230,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the host's node and Sentinel do not start after a reboot",
    meaning:
      "The cluster's systemd target is not enabled on a host, so its processes do not start after a reboot.",
    action: "Run `sudo systemctl enable vedette@NAME.target` on the host.",
  },
} satisfies FindingTopic;
