import { advise, shell, vedette } from "../base/remedy.ts";
import type { CommandRefusal, CommandRoute, CommandRouting } from "../terminal/command.ts";

/** The values of `runs` in the command table. `route-command.ts` applies them. */

const loadHostsCommands = () => import("../features/hosts/remote-command.ts");
const loadPodCommands = () => import("../features/kubernetes/remote-command.ts");
const loadKubectlCommands = () => import("../features/kubernetes/lifecycle-commands.ts");

const UNCHANGED: CommandRoute = { kind: "workstation" };
const ON_HOST: CommandRoute = {
  kind: "cluster",
  load: async () => (await loadHostsCommands()).forwardToHost,
};
const IN_POD: CommandRoute = { kind: "cluster", load: async () => (await loadPodCommands()).forwardToPod };

/** The pod has neither kubectl nor the permission to change the cluster's objects, and its `vedette.yaml` is a copy. */
function refuseInPod(next: CommandRefusal["next"]): Pick<CommandRoute, "refusalInCluster"> {
  return { refusalInCluster: { reason: "cannot run inside a pod", next } };
}

function refuseEverywhere(refusal: CommandRefusal): CommandRoute {
  return { kind: "refused", refusal, refusalInCluster: refusal };
}

function refuseOnKubernetes(next: CommandRefusal["next"]): CommandRoute {
  return { kind: "refused", refusal: { reason: "is not supported on Kubernetes", next } };
}

const NO_DEPLOYMENT_IN_POD = refuseInPod(
  advise`run ${shell`helm upgrade`} on a workstation, or ${vedette`up`} if that deployed the cluster. To start a stopped node, run ${vedette`start NODE`} here`,
);
const NO_REMOVAL_IN_POD = refuseInPod(
  advise`run ${shell`helm uninstall`} on a workstation, or this command if ${vedette`up`} deployed the cluster`,
);

/** For a command that needs nothing but the configuration file. */
export const ON_WORKSTATION: CommandRouting = { hosts: UNCHANGED, kubernetes: UNCHANGED };

/** For a command that needs the nodes, the passwords or the state. */
export const IN_CLUSTER: CommandRouting = { hosts: ON_HOST, kubernetes: IN_POD };

/** For a read-only command that does not need the supervisor's state, so that the role labeler's pod can run it too. */
export const IN_CLUSTER_WITHOUT_STATE: CommandRouting = {
  hosts: ON_HOST,
  kubernetes: { kind: "cluster", load: async () => (await loadPodCommands()).forwardToAnyPod },
};

/** For such a command that says whether the cluster is healthy. */
export const REPORTS_HEALTH: CommandRouting = { ...IN_CLUSTER_WITHOUT_STATE, reportsHealth: true };

/** For a command whose `--store` names a backup store. */
export const IN_CLUSTER_WITH_BACKUPS: CommandRouting = {
  hosts: { kind: "cluster", load: async () => (await loadHostsCommands()).forwardBackupCommandToHost },
  kubernetes: IN_POD,
};

/** For such a command that also loads a copy of the data into a temporary server. */
export const IN_CLUSTER_WITH_TEMPORARY_SERVER: CommandRouting = {
  hosts: { kind: "cluster", load: async () => (await loadHostsCommands()).forwardLoadingCommandToHost },
  kubernetes: IN_POD,
};

/** Lets the workstation run a command that only reads the backup store, while there is no cluster. */
function orOnWorkstation({ hosts, kubernetes }: CommandRouting): CommandRouting {
  return {
    hosts: {
      ...hosts,
      loadClusterProbe: async () =>
        (await import("../features/hosts/forward-command.ts")).assertHostsDeployed,
    },
    kubernetes: {
      ...kubernetes,
      loadClusterProbe: async () => (await loadPodCommands()).assertSupervisorPodRunning,
    },
  };
}

export const READS_BACKUPS = orOnWorkstation(IN_CLUSTER_WITH_BACKUPS);
export const READS_BACKUPS_WITH_TEMPORARY_SERVER = orOnWorkstation(IN_CLUSTER_WITH_TEMPORARY_SERVER);

const UP_THROUGH_KUBECTL: CommandRoute = {
  kind: "remote-control",
  load: async () => (await loadKubectlCommands()).runKubernetesUpCommand,
};

export const UP_ROUTES: CommandRouting = {
  hosts: { kind: "remote-control", load: async () => (await loadHostsCommands()).runHostsUpCommand },
  kubernetes: { ...UP_THROUGH_KUBECTL, ...NO_DEPLOYMENT_IN_POD },
  withOption: { replaceData: { kubernetes: UP_THROUGH_KUBECTL } },
};

export const DOWN_ROUTES: CommandRouting = {
  hosts: ON_HOST,
  kubernetes: {
    kind: "remote-control",
    load: async () => (await loadKubectlCommands()).runKubernetesDownCommand,
    ...NO_REMOVAL_IN_POD,
  },
};

export const RESTART_ROUTES: CommandRouting = {
  hosts: { kind: "remote-control", load: async () => (await loadHostsCommands()).runHostsRestartCommand },
  kubernetes: {
    kind: "remote-control",
    load: async () => (await loadKubectlCommands()).runKubernetesRestartCommand,
  },
  withOption: {
    allAtOnce: {
      kubernetes: {
        ...refuseOnKubernetes(advise`run ${vedette`down`}, then ${vedette`up`}`),
        ...refuseInPod(
          advise`run ${vedette`restart`} for a rolling restart, or delete the pods with ${shell`kubectl delete pods`}`,
        ),
      },
    },
    reboot: {
      hosts: {
        kind: "remote-control",
        load: async () => (await import("../features/hosts/reboot-command.ts")).runRollingRebootCommand,
        refusalInCluster: {
          reason: "needs SSH access to every host, which a host does not have",
          next: "run the command on a workstation",
        },
      },
      kubernetes: refuseOnKubernetes("omit --reboot to restart the pods"),
    },
  },
};

export const UPGRADE_ROUTES: CommandRouting = {
  hosts: { kind: "remote-control", load: async () => (await loadHostsCommands()).runHostsUpgradeCommand },
  kubernetes: {
    kind: "remote-control",
    load: async () => (await loadKubectlCommands()).runKubernetesUpgradeCommand,
    ...refuseInPod(
      advise`run ${shell`helm upgrade`} with another image.tag on a workstation, or this command if ${vedette`up`} deployed the cluster`,
    ),
  },
};

export const CLEAN_ROUTES: CommandRouting = {
  hosts: {
    kind: "remote-control",
    load: async () => (await import("../features/hosts/clean-hosts.ts")).runHostsCleanCommand,
    refusalInCluster: {
      reason: "needs root on every host, and hosts have no SSH keys for each other",
      next: advise`run ${vedette`clean`} from a workstation`,
    },
  },
  kubernetes: {
    kind: "remote-control",
    load: async () => (await loadKubectlCommands()).runKubernetesCleanCommand,
    ...NO_REMOVAL_IN_POD,
  },
};

export const ADOPT_ROUTES: CommandRouting = {
  hosts: { kind: "cluster", load: async () => (await loadHostsCommands()).forwardAdoptToHost },
  kubernetes: { kind: "cluster", load: async () => (await loadPodCommands()).forwardAdoptToPod },
};

export const CONSOLE_ROUTES: CommandRouting = {
  hosts: {
    kind: "cluster",
    load: async () => (await import("../features/hosts/forward-console.ts")).serveConsoleOverSsh,
  },
  kubernetes: { kind: "cluster", load: async () => (await loadPodCommands()).serveConsoleViaPortForward },
};

const ALWAYS_IN_SYSTEMD = "does not apply with hosts, whose nodes always run in systemd units";

export const SERVICE_INSTALL_ROUTES: CommandRouting = {
  hosts: refuseEverywhere({
    reason: ALWAYS_IN_SYSTEMD,
    next: advise`run ${vedette`up`}, which installs them on every host`,
  }),
  kubernetes: { ...UNCHANGED, ...refuseInPod("no service is needed, because Kubernetes starts the pods") },
  keepsRoot: true,
};

export const SERVICE_UNINSTALL_ROUTES: CommandRouting = {
  hosts: refuseEverywhere({
    reason: ALWAYS_IN_SYSTEMD,
    next: advise`run ${vedette`down`} to keep the cluster from starting at boot, or ${vedette`clean`} to delete it`,
  }),
  kubernetes: { ...UNCHANGED, ...refuseInPod("no service is installed, because Kubernetes starts the pods") },
  keepsRoot: true,
};

export const RESTORE_ROUTES: CommandRouting = {
  hosts: { kind: "cluster", load: async () => (await loadHostsCommands()).forwardRestoreToHost },
  kubernetes: IN_POD,
  withOption: { into: ON_WORKSTATION },
};

export const DRILL_ROUTES: CommandRouting = { ...IN_CLUSTER, withOption: { list: ON_WORKSTATION } };

export const INIT_ROUTES: CommandRouting = {
  hosts: UNCHANGED,
  kubernetes: { ...UNCHANGED, ...NO_DEPLOYMENT_IN_POD },
};

export const RENDER_ROUTES: CommandRouting = {
  hosts: UNCHANGED,
  kubernetes: {
    ...UNCHANGED,
    ...refuseInPod(advise`run ${shell`helm template`} or this command on a workstation`),
  },
};
