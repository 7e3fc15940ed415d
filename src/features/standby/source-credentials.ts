// A standby only compares its credentials with the source's. Adopting them would give access to anyone who can write to the store.
import { readFileSync } from "node:fs";
import { describeError } from "../../base/errors.ts";
import { parseCertificates } from "../../certificates/certificate-chain.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import type { StandbyProgress } from "../../cluster/standby/standby-status.ts";
import { getTlsFiles, listPasswordNames } from "../../config/settings/security-settings.ts";
import type { Context } from "../../engine/context.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import {
  CREDENTIALS_FILE_KIND,
  decryptCredentials,
  getCredentialsId,
} from "../../data/catalog/credentials-format.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";

type Comparison = StandbyProgress["credentials"];

/** Compares the standby's credentials with those that its source has saved. A failure keeps the `last` differences. */
export async function compareCredentials(
  ctx: Context,
  store: BackupStore,
  chain: ArchiveChain,
  last: Comparison,
): Promise<Comparison> {
  const wereSame = last?.wereSame === true;
  try {
    const differing = await listDifferingCredentials(ctx, store, chain);
    if (differing !== null) return { differing, wereSame: wereSame || differing.length === 0 };
    return last && { ...last, error: `${store.location} no longer has them` };
  } catch (error) {
    return { differing: last?.differing ?? [], wereSame, error: describeError(error) };
  }
}

/**
 * Names the passwords and the CA that the source has saved, and in which the standby differs. Returns null if it has saved none.
 *
 * @throws if the file cannot be read or decrypted
 */
async function listDifferingCredentials(
  { topology, secrets, clock }: Context,
  store: BackupStore,
  { origin }: ArchiveChain,
): Promise<string[] | null> {
  const text = await store.read(`${getCredentialsId(origin?.id ?? "")}.json`, CREDENTIALS_FILE_KIND.maxBytes);
  if (text === null) return null;
  const file = CREDENTIALS_FILE_KIND.parse(text);
  const { passwords, ca } = await decryptCredentials(file, readAgeIdentities(topology), clock.now());
  const own = new Map([
    ...listPasswordNames(topology.security).map(
      ({ user, name }) => [name, secrets.passwords?.[user]] as const,
    ),
    ...(secrets.additionalPasswords ?? []).map(({ user, password }) => [user, password] as const),
  ]);
  const saved = [
    ...Object.entries(passwords.users).map(([user, password]) => ({ user, password })),
    ...passwords.additionalUsers,
  ];
  const users = saved.filter(({ user, password }) => own.get(user) !== password).map(({ user }) => user);
  // Only a name from the configuration is shown, because the file is untrusted.
  const known = [...new Set(users.filter((user) => own.has(user)))];
  // A standby that was created during a rotation accepts both passwords.
  const previous = secrets.alternatePasswords.application ?? null;
  const hasRevokedPassword = previous !== null && previous !== passwords.previous;
  const { tls } = topology.security;
  const trusted = listFingerprints(tls === null ? "" : readFileSync(getTlsFiles(tls, "").ca, "utf8"));
  const lacksCa = listFingerprints(ca?.cert ?? "").some((each) => !trusted.includes(each));
  return [
    known.length > 0 &&
      (topology.security.auth === "acl" ? `the password of ${formatList(known)}` : "the password"),
    users.some((user) => !own.has(user)) && "the list of users",
    hasRevokedPassword && "the application's previous password",
    lacksCa && "the CA",
  ].filter((name) => name !== false);
}

function listFingerprints(pem: string): string[] {
  return parseCertificates(pem).map(({ fingerprint256 }) => fingerprint256);
}
