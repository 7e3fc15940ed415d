import { VedetteError } from "../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../base/remedy.ts";
import type { Topology } from "../config/topology.ts";
import { compareFeatureVersions, parseImageRelease } from "./version-compatibility.ts";

/**
 * Keeps the default image with which a cluster was started, unless the current default is a patch release of it. The cluster
 * then still starts after an upgrade of Vedette, also unattended at boot.
 */
export function withRecordedDefaultImage(topology: Topology, recorded: string | undefined): Topology {
  const { images, usesDefaultImage } = topology;
  if (usesDefaultImage !== true || recorded === undefined) return topology;
  const isPatch = compareFeatureVersions(parseImageRelease(recorded), parseImageRelease(images.redis)) === 0;
  return isPatch ? topology : { ...topology, images: { ...images, redis: recorded } };
}

/**
 * Refuses a default image that is not a patch release of the nodes' images. Otherwise, a new version of Vedette
 * would upgrade the servers without a request, and the previous server may be unable to load their data afterward.
 *
 * @param deployed the images of the existing nodes
 */
export function assertDefaultImageKeepsRelease(
  { name, images, usesDefaultImage }: Topology,
  deployed: readonly string[],
): void {
  if (usesDefaultImage !== true) return;
  const target = parseImageRelease(images.redis);
  const other = deployed.find((image) => compareFeatureVersions(parseImageRelease(image), target) !== 0);
  if (other === undefined) return;
  throw new VedetteError(
    `changing cluster ${name}: its nodes use ${other}, but the default image is ${images.redis}, and an upgrade may be irreversible`,
    {
      code: "REFUSED",
      next: advise`set ${setting("images.redis", other)} in ${CONFIG_FILE}; to upgrade the running cluster, run ${vedette`upgrade --target ${images.redis}`}`,
    },
  );
}
