import { expect, it } from "vitest";
import { createTestDeployment } from "../../../test/support/host-facts.ts";
import { assertNotOwnStandby } from "./own-standby.ts";

function parse(of: string | null) {
  const standby = of === null ? "" : `standby: { of: ${of} }`;
  return createTestDeployment(`backup: { s3: { url: s3://backups }, pointInTime: true }\n${standby}`)
    .topology;
}

function check(of: string, deployedOf: string | null, id: string | null = "1a2b3c4d5e6f") {
  return assertNotOwnStandby(parse(of), parse(deployedOf), async () => id);
}

it.each(["shop-1a2b3c4d", "shop"])("refuses standby.of %s on the hosts of that cluster", async (of) => {
  await expect(check(of, null)).rejects.toThrow("shop-1a2b3c4d itself is deployed on these hosts");
});

it("accepts another cluster, an unchanged source, and hosts without a cluster ID", async () => {
  await expect(check("shop-99999999", null)).resolves.toBeUndefined();
  await expect(check("shop", "shop")).resolves.toBeUndefined();
  await expect(check("shop", null, null)).resolves.toBeUndefined();
});
