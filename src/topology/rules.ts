import type { ResolvedTopology } from "./model.ts";
import type { Problems } from "./problems.ts";
import * as addresses from "./rules/addresses.ts";
import * as companions from "./rules/companions.ts";
import * as data from "./rules/data.ts";
import * as docker from "./rules/docker.ts";
import * as durability from "./rules/durability.ts";
import * as failover from "./rules/failover.ts";
import * as kubernetes from "./rules/kubernetes.ts";
import type { Report, Rule } from "./rules/rule.ts";
import * as security from "./rules/security.ts";

const RULES: Rule[] = [
  addresses.portsInRange,
  addresses.portsAreUnique,
  addresses.onePerNode,
  addresses.strangersMustAuthenticate,
  addresses.wildcardsNeedAnAddress,
  addresses.announcedAddressesAreServed,
  failover.quorumIsPossible,
  failover.quorumIsWise,
  failover.someoneCanBePromoted,
  failover.sentinelsFindRoom,
  failover.downAfterCoversPing,
  failover.pingPeriodsCoverInfo,
  failover.failoverTimeoutIsModest,
  data.writesArePossible,
  durability.minReplicasMatchDurability,
  durability.confirmedNeedsEqualPriorities,
  durability.writesSurviveAFailover,
  data.nodesKnowTheSameCommands,
  data.warnAboutDualChannelReplication,
  data.directoriesAreApart,
  data.dataSurvivesRestarts,
  data.productionKeepsKeys,
  data.archivesTellTheTime,
  docker.nameSuitsDocker,
  docker.maxMemoryIsBelowTheLimit,
  docker.dataStaysInVolumes,
  docker.filesAreInside,
  docker.nodesLetEachOtherIn,
  kubernetes.nameSuitsKubernetes,
  kubernetes.placesAreThere,
  kubernetes.allIsPossible,
  kubernetes.cutOffMastersStopInTime,
  security.usersAreWrittenOnce,
  security.tlsIsWrittenOnce,
  security.helloIsClosed,
  security.serversAreNotHeld,
  security.modulesAreNamed,
  companions.proxiedStrangersMustAuthenticate,
  companions.checksAreFrequent,
  companions.strangersSpeakTlsToTheConsole,
  companions.companionPortsAreFree,
  companions.spansFitPrometheus,
  companions.alertmanagerTellsSomebody,
  companions.alertsNeedPrometheus,
  companions.thresholdsHaveAMeaning,
];

/** Adds to `problems` whatever a well-formed topology gets wrong as a whole. */
export function checkRules(resolved: ResolvedTopology, problems: Problems): void {
  const source = (key: string) => {
    const origin = resolved.origins.get(key);
    return origin?.from === "file" ? origin.key : key;
  };
  for (const rule of RULES) rule(resolved.topology, { problems, once: oncePerKey(problems), source });
}

function oncePerKey(problems: Problems): Report["once"] {
  const reported = new Set<string | null>();
  const once =
    (level: "error" | "info"): Problems["error"] =>
    (key, message, details) => {
      if (!reported.has(key)) problems[level](key, message, details);
      reported.add(key);
    };
  return { error: once("error"), info: once("info") };
}
