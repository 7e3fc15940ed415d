import type { CommandPart, CommandWord } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import { REPLACED_VALUES_ID_PATTERN, SAFETY_COPY_ID_PATTERN } from "../recovery/safety-copy-id.ts";

/** The modes of `restore` that act on a restore that has already started. */
const PENDING_RESTORE_FLAGS: readonly CommandWord[] = ["--commit", "--rollback", "--resume"];

/** Returns true if the cluster encrypts its backups, and cannot decrypt them by itself. */
export function lacksPrivateKey({ backup, kubernetes }: Topology): boolean {
  return backup.recipients.length > 0 && backup.identityFile === null && kubernetes.identitySecret === null;
}

/** Adds `--identity FILE` to a command that reads encrypted backups or the archive, if the cluster has no private key. */
export function addIdentityOption(topology: Topology, command: CommandPart): CommandPart {
  const { args } = command;
  if (!lacksPrivateKey(topology) || !decryptsStoredData(args) || args.includes("--identity")) return command;
  return { ...command, args: [...args, "--identity", { placeholder: "FILE" }] };
}

function decryptsStoredData([name, first]: readonly CommandWord[]): boolean {
  if (name === "backup") return first === "verify" || first === "download" || first === "writes";
  if (name !== "restore") return name === "test-restore";
  // Without arguments, the advice only mentions the command.
  return first !== undefined && !PENDING_RESTORE_FLAGS.includes(first) && !isUnencryptedSource(first);
}

/** Returns true for a safety copy, whose placeholder is `COPY`, for saved values and for a plain RDB file. */
function isUnencryptedSource(source: CommandWord): boolean {
  if (typeof source !== "string") return source.placeholder === "COPY";
  return (
    SAFETY_COPY_ID_PATTERN.test(source) || REPLACED_VALUES_ID_PATTERN.test(source) || source.endsWith(".rdb")
  );
}
