import { createRefusalError } from "../../base/errors.ts";
import { advise, setting, vedette } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import { formatOriginName } from "../backup/catalog/backup-ownership.ts";

/**
 * Refuses a `standby.of` that can name the cluster on the hosts, as in a copied file that still lists the source's hosts.
 * A host refuses too, but only after it has received the file and the private key.
 *
 * @param deployed the configuration that a host has now
 * @param readClusterId returns the ID of the cluster on that host, or null if it has none
 */
export async function assertNotOwnStandby(
  { name, standby }: Topology,
  deployed: Topology | null,
  readClusterId: () => Promise<string | null>,
): Promise<void> {
  if (standby === null || deployed === null || standby.of === deployed.standby?.of) return;
  const id = await readClusterId();
  if (id === null) return;
  const ownName = formatOriginName({ cluster: name, origin: { id, host: "", directory: "" } });
  if (standby.of !== ownName && standby.of !== name) return;
  throw createRefusalError(
    `making ${name} a standby of ${standby.of}: ${ownName} itself is deployed on these hosts`,
    advise`list the second site's machines in ${setting("hosts")}; if this cluster must follow another one, set ${setting("standby.of")} to that cluster's full name from ${vedette`backup list`}`,
  );
}
