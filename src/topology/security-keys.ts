import { join } from "node:path";
import * as z from "zod";
import { withoutDefault, defaulted, file, plain, type Key, type Row } from "./keys.ts";
import type { Problems } from "./problems.ts";
import { maybe, section, switchable, type ValuesOf } from "./sections.ts";
import {
  AUTHS,
  CLIENT_CERTIFICATES,
  describeSource,
  type Auth,
  type ClientCertificates,
  type SecretSource,
  type SecuritySettings,
  type TlsSettings,
} from "./security.ts";
import { must, oneOf, onOff, text } from "./shapes.ts";
import { APPLICATION, DEFAULT_COMMANDS } from "./users.ts";
import type { ValuesWithOrigin } from "./values-with-origin.ts";

/** The settings that one word stands for: all that Vedette can do by itself. */
const WORDS = {
  on: { auth: "acl", tls: "on" },
  off: { auth: "off", tls: "off" },
} as const;

function texts(what: string, fits: RegExp, fallback: string[]): Key<string[]> {
  return plain(
    () => z.array(text(what, fits), must(`be a list: ${what}`)),
    fallback,
    undefined,
    (given) => given.join(" "),
  );
}

function command() {
  const message = must("be a command");
  return z.string(message).min(1, message);
}

const NAME = /^(?!(?:default|operator|replication|sentinel|exporter|backup)$)[A-Za-z][\w-]{0,63}$/;

const application = section(
  {
    name: defaulted(
      () => text("letters, digits, - or _, and no name of Vedette's own", NAME),
      APPLICATION.name,
      "The application's user name",
    ),
    keys: texts("a pattern of keys without spaces", /^[^\s"'\\]+$/, APPLICATION.keys),
    channels: texts("a pattern of channels without spaces", /^[^\s"'\\]+$/, APPLICATION.channels),
    commands: texts(
      "a rule such as +@default, +sort or -script|load",
      /^[+-]@?[a-z][a-z0-9_|.-]*$/i,
      APPLICATION.commands,
    ),
  },
  "The application's permissions with auth: acl",
);

/** Null where the file says nothing: what holds then follows from the other keys. */
const KEYS = {
  auth: withoutDefault(
    () => oneOf(AUTHS),
    "Whether clients, replicas and Sentinels must say who they are; off",
  ),
  passwordFile: file("Holds the password of all nodes and Sentinels, with acl the application's"),
  passwordEnv: withoutDefault(
    () => text("the name of an environment variable", /^[A-Za-z_]\w*$/),
    "The variable that holds it",
  ),
  passwordCommand: withoutDefault(command, "Prints it, such as: pass show redis"),
  application: maybe(application),
  tls: withoutDefault(onOff, "Everything speaks TLS, and nothing else; off"),
  clientCertificates: withoutDefault(
    () => oneOf(CLIENT_CERTIFICATES),
    "Whether clients show a certificate, too; optional, and off with your own",
  ),
  certificates: maybe(
    section(
      {
        ca: file("The authority that all certificates are checked against"),
        cert: file("The certificate of every node and Sentinel"),
        key: file("Its key"),
      },
      "Your own, in place of those that are made",
    ),
  ),
};

const keys = section(KEYS);
type Given = ValuesOf<typeof KEYS>;

const whole = switchable(
  keys,
  "off",
  "Authentication and encryption; on is users and TLS; off; docs/security.md",
);

/** Paths of what is made are relative to the state directory. */
export const SECURITY: Key<SecuritySettings> = { shape: () => whole.shape(), read, rows };

/** A file that names a password wants one; a file that wants one and names none gets one that is made. */
function read(written: unknown, _path: string, values: ValuesWithOrigin): SecuritySettings {
  const { problems } = values;
  const word = written === "on" || written === "off" ? WORDS[written] : null;
  const origin = word === null ? undefined : values.fileOrigin("security");
  const given = keys.read(word === null ? written : {}, "security", values);
  const [first, second] = (["passwordFile", "passwordEnv", "passwordCommand"] as const).filter(
    (each) => given[each] !== null,
  );
  if (first !== undefined && second !== undefined)
    problems.error(`security.${second}`, `is a second place for the password, beside ${first}`, {
      hint: "keep one of them",
    });
  if (first !== undefined && given.auth === "off")
    problems.error("security.auth", `is off, and security.${first} names a password`, {
      hint: `remove ${first}, or set auth: password`,
    });
  const otherwise = word?.auth ?? (first === undefined ? "off" : "password");
  const auth = given.auth ?? values.pick<Auth>("security.auth", undefined, otherwise, origin);
  const tls = given.tls ?? values.pick<"on" | "off">("security.tls", undefined, word?.tls ?? "off", origin);
  if (given.application !== null && auth !== "acl")
    problems.error("security.application", `says what a user may do, and auth is ${auth}`, {
      hint: "set auth: acl, or remove it",
    });
  const rules = given.application ?? APPLICATION;
  const path = join("secrets", auth === "acl" ? rules.name : "password");
  const generated: SecretSource | null = auth === "off" ? null : { from: "generated", path };
  return {
    auth,
    password: sourceOf(given) ?? generated,
    application: {
      ...rules,
      commands: rules.commands.flatMap((rule) =>
        rule.toLowerCase() === DEFAULT_COMMANDS ? APPLICATION.commands : [rule],
      ),
    },
    tls: tlsSettings(given, tls === "on", problems),
  };
}

function sourceOf({ passwordFile, passwordEnv, passwordCommand }: Given): SecretSource | null {
  if (passwordFile !== null) return { from: "file", path: passwordFile };
  if (passwordEnv !== null) return { from: "environment", name: passwordEnv };
  return passwordCommand === null ? null : { from: "command", command: passwordCommand };
}

function tlsSettings(given: Given, on: boolean, problems: Problems): TlsSettings | null {
  const own = ownFiles(given, problems);
  if (on) return { clients: askedOf(given.clientCertificates, own, problems), own, dir: "tls" };
  for (const key of ["clientCertificates", "certificates"] as const)
    if (given[key] !== null)
      problems.error(`security.${key}`, "is about TLS, which is off", { hint: "set tls: on, or remove it" });
  return null;
}

/**
 * With the user's own certificates only who must show one is asked. Nodes are clients of one another, and public authorities issue
 * for servers alone: whoever asked would refuse those, at the latest after a renewal. To ask and do without kept nobody out.
 */
function askedOf(
  written: ClientCertificates | null,
  own: TlsSettings["own"],
  problems: Problems,
): ClientCertificates {
  if (own === null) return written ?? "optional";
  if (written === "optional")
    problems.info("security.clientCertificates", "is as off with certificates of your own", {
      hint: "nodes would refuse one another's if they were issued for servers alone; required is possible with others",
    });
  return written === "required" ? written : "off";
}

function ownFiles({ certificates }: Given, problems: Problems): TlsSettings["own"] {
  if (certificates === null) return null;
  const { ca, cert, key } = certificates;
  if (ca !== null && cert !== null && key !== null) return { ca, cert, key };
  const missing = (["ca", "cert", "key"] as const).filter((part) => certificates[part] === null);
  problems.error("security.certificates", `has no ${missing.join(" and no ")}`, {
    hint: "name ca, cert and key; without certificates they are made",
  });
  return null;
}

/** The rows of `vedette config show` about who may come in. */
function rows({ auth, password, application: rules, tls }: SecuritySettings): Row[] {
  const own = Object.entries(tls?.own ?? {});
  return [
    ["security.auth", auth],
    [passwordKey(password), describeSource(password)],
    ...(auth === "acl" ? application.rows(rules, "security.application") : []),
    ["security.tls", tls === null ? "off" : "on"],
    ...(tls === null ? [] : [["security.clientCertificates", tls.clients] satisfies Row]),
    ...own.map(([part, path]): Row => [`security.certificates.${part}`, path]),
  ];
}

/** The key that says where it comes from. */
function passwordKey(source: SecretSource | null): string {
  if (source?.from === "environment") return "security.passwordEnv";
  return source?.from === "command" ? "security.passwordCommand" : "security.passwordFile";
}
