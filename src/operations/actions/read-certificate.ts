import { ASKED } from "../../render/tls-lines.ts";
import type { NodeId } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";

/**
 * Has a data node read its certificate and key from their files again. Connections that are open stay as they are.
 *
 * Setting it to what it is does that (VOLATILE_CONFIG in config.c: applied although the value is the same).
 */
export async function readCertificate(ctx: Context, id: NodeId): Promise<void> {
  const { tls } = ctx.topology.security;
  await withNode(ctx, id, async (redis) => {
    // Began with older settings, it would ask others for theirs, and the new one may be for servers alone.
    if (tls?.own != null) await redis.call("CONFIG", "SET", "tls-auth-clients", ASKED[tls.clients]);
    const [, file] = (await redis.call("CONFIG", "GET", "tls-cert-file")) as string[];
    await redis.call("CONFIG", "SET", "tls-cert-file", file ?? "");
  });
  ctx.report(`${id} shows its new certificate`);
}
