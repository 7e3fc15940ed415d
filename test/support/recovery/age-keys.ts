import { generateX25519Identity } from "age-encryption";

export { identityToRecipient } from "age-encryption";

/** Generates the kind of key that the guide's `age-keygen` does. The library's default is a post-quantum one. */
export function generateIdentity(): Promise<string> {
  return generateX25519Identity();
}
