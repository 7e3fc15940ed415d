import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { ENGINE_IMAGES } from "../../config/settings/default-images.ts";
import { assertDefaultImageKeepsRelease } from "./default-image-policy.ts";

function check(deployed: string[], yaml = ""): void {
  const { topology } = parseTopology(yaml, "/cluster/vedette.yaml", "vedette.yaml", "docker");
  assertDefaultImageKeepsRelease(topology, deployed);
}

it.each(["redis:7.4.12", "valkey/valkey:8.8.0", "example/server:1"])(
  "refuses to replace %s with the default image, unless the file names that image",
  (image) => {
    expect(() => check([ENGINE_IMAGES.redis, image])).toThrow(`its nodes use ${image}`);
    expect(() => check([image], `images: { redis: "${ENGINE_IMAGES.redis}" }`)).not.toThrow();
  },
);

it("accepts the default image for a new cluster, and as a patch release", () => {
  expect(() => check([])).not.toThrow();
  expect(() => check([ENGINE_IMAGES.redis.replace(/\d+$/, "0")])).not.toThrow();
});
