import { createRefusalError } from "../../base/errors.ts";
import { advise, setting, vedette } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import { formatOriginName } from "../../data/catalog/backup-ownership.ts";
import { readStandbyRecords } from "./host-state-files.ts";
import type { Preflight } from "./preflight.ts";

// A host refuses and asks too, but only after it has received the new file and the private key.

interface DeployedHost {
  /** The configuration that the host has now. */
  deployed: Topology | null;
  /** Returns null if the cluster on the host has never been started. */
  readClusterId: () => Promise<string | null>;
}

/**
 * Describes the effect of a deployment that gives a started cluster a new `standby.of`. Returns null if it does not.
 *
 * @throws {VedetteError} if that value can name the cluster itself, as in a copied file that still lists the source's hosts
 */
export async function checkStandbyConversion(
  { name, standby }: Topology,
  hosts: readonly DeployedHost[],
): Promise<string | null> {
  if (standby === null) return null;
  const changed = hosts.filter(({ deployed }) => deployed !== null && deployed.standby?.of !== standby.of);
  const id = (await Promise.all(changed.map((host) => host.readClusterId()))).find((each) => each !== null);
  if (id === undefined) return null;
  const ownName = formatOriginName({ cluster: name, origin: { id, host: "", directory: "" } });
  if (standby.of === ownName || standby.of === name)
    throw createRefusalError(
      `making ${name} a standby of ${standby.of}: ${ownName} itself is deployed on these hosts`,
      advise`list the second site's machines in ${setting("hosts")}; if this cluster must follow another one, set ${setting("standby.of")} to that cluster's full name from ${vedette`backup list`}`,
    );
  return `${ownName} will reject all writes, and its data will be replaced with that of ${standby.of}. Unless it is a standby already, each node keeps its present data as a safety copy.`;
}

/** Returns true if the cluster is or becomes a standby. A promoted cluster stays an ordinary one while `standby.of` is unchanged. */
export async function isStandbyAfterDeployment(
  topology: Topology,
  hosts: Preflight["hosts"],
): Promise<boolean> {
  const { standby } = topology;
  if (standby === null) return false;
  return (await readStandbyRecords(hosts, topology)).every(
    (record) =>
      record !== "damaged" &&
      (record.of !== standby.of || record.phase === "converting" || record.phase === "following"),
  );
}
