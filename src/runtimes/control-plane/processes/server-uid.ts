import { execFileSync } from "node:child_process";
import { tryOrNull } from "../../../base/errors.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { SERVER_USER } from "../../../config/server-user.ts";
import type { Topology } from "../../../config/topology.ts";

let serverUid: number | null | undefined;

/** Returns the UID of the server user, or null if the runtime or this host has none. */
export function findServerUserId({ runtime }: Pick<Topology, "runtime">): number | null {
  if (!RUNTIME_TRAITS[runtime].hasServerUser) return null;
  const lookUp = () => Number(execFileSync("id", ["-u", SERVER_USER], { encoding: "utf8", stdio: "pipe" }));
  if (serverUid === undefined) serverUid = tryOrNull(lookUp);
  return serverUid;
}
