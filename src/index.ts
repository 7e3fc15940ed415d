export type { AvailabilityAnswer, WriteFailureCause } from "./cluster/availability/availability.ts";
export type { Finding } from "./cluster/finding.ts";
export type { Address } from "./cluster/snapshot.ts";
export type { NamedAddress, NodeJson, SentinelJson, StatusJson } from "./cluster/status/status-json.ts";
export { UsageError, VedetteError, type ErrorCode } from "./base/errors.ts";
export type { Cluster, Master, RunningCluster } from "./client/cluster-api.ts";
export { openCluster } from "./client/observed-cluster.ts";
export { startCluster, type StartOptions } from "./client/start-cluster.ts";
export {
  confirmedWrites,
  replicasToConfirm,
  type Confirm,
  type Confirmation,
  type ConfirmedOptions,
} from "./client/confirmed-writes.ts";
export { sentinelConnector, type FollowingOptions } from "./client/connector/sentinel-connector.ts";
export type { NatMap, SentinelSettings } from "./client/connector/connector-settings.ts";
export { loadTopology } from "./config/load-topology.ts";
export type { NodeId, ResolvedTopology, Topology } from "./config/topology.ts";
