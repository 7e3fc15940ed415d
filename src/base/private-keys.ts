const PRIVATE_KEY = /(AGE-SECRET-KEY-)[\w-]+|(PRIVATE KEY-----)[^]+/gi;

/** Removes age identities and PEM private keys from a text that is about to be shown. */
export function redactPrivateKeys(text: string): string {
  return text.replaceAll(PRIVATE_KEY, "$1$2…");
}

/** Returns true if the text contains an age identity or a PEM private key. */
export function hasPrivateKey(text: string): boolean {
  return /AGE-SECRET-KEY-(?:PQ-)?1|PRIVATE KEY-----/i.test(text);
}
