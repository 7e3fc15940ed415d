import { VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import { compareFeatureVersions, parseImageRelease } from "./version-compatibility.ts";

/** Returns true if two images are equal, or their tags show that they differ only by a patch release. */
export function isSameFeatureRelease(one: string, other: string): boolean {
  return one === other || compareFeatureVersions(parseImageRelease(one), parseImageRelease(other)) === 0;
}

/**
 * Replaces the default image with the one that the cluster last used, unless the default is a patch release of it. The cluster
 * then still starts after an upgrade of Vedette, also unattended at boot.
 */
export function withRecordedDefaultImage(topology: Topology, recorded: string): Topology {
  const { images, usesDefaultImage } = topology;
  if (usesDefaultImage !== true || isSameFeatureRelease(recorded, images.redis)) return topology;
  return { ...topology, images: { ...images, redis: recorded } };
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
  const other = deployed.find((image) => !isSameFeatureRelease(image, images.redis));
  if (other === undefined) return;
  throw new VedetteError(
    `changing cluster ${name}: its nodes use ${other}, but the default image is ${images.redis}, and an upgrade may be irreversible`,
    {
      code: "REFUSED",
      next: advise`set ${setting("images.redis", other)} in ${CONFIG_FILE}; to upgrade the running cluster, run ${vedette`upgrade --target ${images.redis}`}`,
    },
  );
}
