import { createHash } from "node:crypto";
import type { BackupEncoding } from "../../store/encoding/backup-encoding.ts";
import type { ArchiveChain } from "../format/archive-chain.ts";

type ChainEncoding = Pick<ArchiveChain, "compression" | "encryption" | "recipientsSha256">;

/**
 * Returns the manifest fields that describe how a chain's files are stored. They have only a digest of the public keys,
 * because the keys would let a reader of the store encrypt forged files.
 */
export function toChainEncoding({ compression, recipients }: BackupEncoding): ChainEncoding {
  if (recipients.length === 0) return { compression, encryption: null };
  const keys = [...new Set(recipients)].toSorted().join("\n");
  return {
    compression,
    encryption: "age",
    recipientsSha256: createHash("sha256").update(keys).digest("hex"),
  };
}

/**
 * Returns why the present settings cannot extend a chain, or null. A restore reads a chain from its start, so one private
 * key must open all of its files.
 */
export function findEncodingChange(chain: ChainEncoding, settings: BackupEncoding): string | null {
  const present = toChainEncoding(settings);
  if (chain.encryption !== null && chain.recipientsSha256 === undefined)
    return "the previous chain does not record its recipients";
  if (chain.recipientsSha256 !== present.recipientsSha256) return "backup.recipients has changed";
  return chain.compression === present.compression ? null : "backup.compression has changed";
}
