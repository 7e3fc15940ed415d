import { Decrypter, Encrypter } from "age-encryption";

/** Encrypts a stream for the given age recipients. This module is loaded only when a backup is encrypted. */

export function encryptWithAge(
  recipients: readonly string[],
  content: ReadableStream<Uint8Array>,
): Promise<ReadableStream<Uint8Array>> {
  const encrypter = new Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  return encrypter.encrypt(content);
}

/** Decrypts an age stream. Returns null if none of the identities matches, or if one is malformed. */
export async function decryptWithAge(
  identities: readonly string[],
  content: ReadableStream<Uint8Array>,
): Promise<ReadableStream<Uint8Array> | null> {
  const decrypter = new Decrypter();
  try {
    for (const identity of identities) decrypter.addIdentity(identity);
  } catch {
    return null; // the library's message may quote the private key
  }
  let hasNoMatch = false;
  // The library tries the identities in order, so it asks this one only if all others have failed.
  decrypter.addIdentity({
    unwrapFileKey: () => {
      hasNoMatch = true;
      return null;
    },
  });
  return decrypter.decrypt(content).catch((error: unknown) => {
    if (hasNoMatch) return null;
    throw error;
  });
}
