import { expect, it } from "vitest";
import { createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { checkStandbyConversion } from "./standby-conversion.ts";

function parse(of: string | null) {
  const standby = of === null ? "" : `standby: { of: ${of} }`;
  return createTestDeployment(`backup: { s3: { url: s3://backups }, pointInTime: true }\n${standby}`)
    .topology;
}

function check(of: string, deployedOf: string | null, id: string | null = "1a2b3c4d5e6f") {
  return checkStandbyConversion(parse(of), [{ deployed: parse(deployedOf), readClusterId: async () => id }]);
}

it.each(["shop-1a2b3c4d", "shop"])("refuses standby.of %s on the hosts of that cluster", async (of) => {
  await expect(check(of, null)).rejects.toThrow("shop-1a2b3c4d itself is deployed on these hosts");
});

it.each([null, "shop-88888888"])(
  "describes the replacement if standby.of changes from %s",
  async (deployedOf) => {
    expect(await check("shop-99999999", deployedOf)).toContain("replaced with that of shop-99999999");
  },
);

it("accepts an unchanged source, and a cluster that has never been started", async () => {
  expect(await check("shop", "shop")).toBeNull();
  expect(await check("shop", null, null)).toBeNull();
});
