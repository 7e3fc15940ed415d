import { VedetteError } from "../../errors.ts";
import { metadata, usersSecret } from "../../render/kubernetes/objects.ts";
import { passwordKeys } from "../../render/kubernetes/users.ts";
import type { Topology } from "../../topology/model.ts";
import { newPassword } from "../state/password.ts";
import type { Kubectl } from "./kubectl.ts";

/** Makes the passwords once: whoever has them in a Secret of his own keeps them. */
export async function makeUsers(kubectl: Kubectl, topology: Topology, doing: string): Promise<void> {
  const secret = usersSecret(topology);
  const said = `go-template=there {{range $key, $value := .data}}{{$key}} {{end}}`;
  const found = await kubectl.run(doing, ["get", "secret", secret, "--ignore-not-found", "-o", said]);
  const keys = passwordKeys(topology);
  // Pods mount it also where there are no users: then it was made without a key.
  if (["", "there"].includes(found.trim()) && topology.kubernetes.usersSecret === null) {
    const stringData = Object.fromEntries(keys.map((name) => [name, newPassword()]));
    const made = { apiVersion: "v1", kind: "Secret", metadata: metadata(topology, "users"), stringData };
    return kubectl.apply(doing, [made]);
  }
  const lacking = keys.filter((key) => !found.split(" ").includes(key));
  if (lacking.length > 0)
    throw new VedetteError(`${doing}: there is no ${lacking.join(", ")} in the Secret ${secret}`, {
      next: `it has a password for each of ${keys.join(", ")}: kubectl create secret generic ${secret} --from-file=${keys[0]} ...`,
    });
}
