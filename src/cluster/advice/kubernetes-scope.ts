import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import type { Topology } from "../../config/topology.ts";

/**
 * Adds the cluster's namespace and context to a suggested `kubectl` or `helm` command, which could otherwise act on
 * another cluster of the same name. Keeps other commands, and the flags that the command already has.
 */
export function addKubernetesScope({ kubernetes }: Topology, line: string): string {
  const [program, subcommand] = line.split(" ");
  if ((program !== "kubectl" && program !== "helm") || subcommand === "config") return line;
  const end = line.search(/ -- | \| |$/);
  const command = line.slice(0, end);
  const formatFlag = (flag: string, value: string | null) =>
    value === null || command.includes(` ${flag} `) ? "" : ` ${flag} ${shellQuoteIfNeeded(value)}`;
  return [
    command,
    formatFlag("--namespace", command.includes(" --all-namespaces") ? null : kubernetes.namespace),
    formatFlag(program === "helm" ? "--kube-context" : "--context", kubernetes.context),
    line.slice(end),
  ].join("");
}
