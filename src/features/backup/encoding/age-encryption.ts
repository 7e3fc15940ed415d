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

/** Decrypts an age stream. Rejects if none of the identities matches. */
export function decryptWithAge(
  identities: readonly string[],
  content: ReadableStream<Uint8Array>,
): Promise<ReadableStream<Uint8Array>> {
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  return decrypter.decrypt(content);
}
