import { probeAdvertisedAddresses, getRequiredNatMap } from "./advertised-addresses.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderAddresses } from "./render-addresses.ts";

/**
 * Implements `vedette addresses`: lists the addresses that the Sentinels announce and tests each one from
 * this host. Returns 1 if an address or a Sentinel is unreachable.
 */
export async function runAddressesCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const addressList = await probeAdvertisedAddresses(ctx);
  if (options.json)
    printJson(io, {
      schema: 1,
      cluster: ctx.topology.name,
      ...addressList,
      natMap: getRequiredNatMap(ctx.topology, addressList),
    });
  else io.out(renderAddresses(ctx.topology, addressList, io.colors));
  const allReachable = addressList.addresses.every(
    ({ pingMs, fallbackAddress }) => pingMs !== null || fallbackAddress !== null,
  );
  return allReachable &&
    addressList.sentinels.every(({ error }) => error === null) &&
    addressList.addresses.length > 0
    ? 0
    : 1;
}
