/**
 * Every flag, in commander's syntax, with the one meaning that it has in all commands. A command can declare only
 * these, and describes what the flag does there. If no meaning fits, add a flag with another name.
 */
export const FLAGS = [
  // Global
  "-f, --file <file>", // the configuration file
  "--may-stop <name>",
  "--runtime <name>",
  "--exclude-host <name>", // a host that an operation may ignore; repeatable
  "-y, --yes", // confirm without a prompt
  "--debug",

  // Shared by several commands
  "--accept <risks>", // continue despite these named risks, separated by commas
  "--all", // act on every item instead of a selection
  "--apply", // make the changes that the command otherwise only shows
  "--command <names>", // select the writes of these Redis commands, separated by commas
  "--commit", // give up the previous state, and with it the rollback
  "--db <numbers>", // select these databases, separated by commas
  "--dry-run", // show the plan, change nothing and take no lock
  "-F, --follow", // stream new entries
  "--force", // skip the command's safeguard: a clean shutdown, or a refusal
  "--from-cluster <name>", // another cluster in the backup store, which is only read
  "--full", // compare all keys instead of a sample
  "--identity <file>", // the age identity that decrypts backups
  "--json", // print the result as JSON on stdout
  "--keys <pattern>", // select the keys that match this glob-style pattern; repeatable
  "--list", // list the items instead of acting on them or summarizing them
  "-n, --lines <count>", // the number of most recent entries
  "-o, --out <path>", // where to write the command's files
  "--overwrite-revision <number>", // the deployed revision whose changes an outdated file may undo
  "--production", // apply the requirements of the production checklist
  "--reason <text>", // a note for other operators
  "--rollback", // return to the state before the operation
  "--since <time>", // a time, or a duration before now
  "--store <location>", // the backup store: a directory or an S3 URL
  "--undo", // reverse what the command's argument names
  "--user <name>", // a Redis ACL user
  "--values", // also show the values that were written
  "--wait <duration>", // the longest time to wait for the result

  // Used by one command
  "--all-at-once",
  "--as-master",
  "--at <time>",
  "--before-flush",
  "--ca <file>",
  "--cancel",
  "--census",
  "--client <name>",
  "-c, --clients <count>",
  "--credentials-from <name>",
  "-d, --data-size <bytes>",
  "--delete",
  "--events",
  "--export <file>",
  "--failovers",
  "--fix",
  "--for <duration>",
  "--force-master <node>",
  "--from <node>",
  "--from-file <file>",
  "--from-secret",
  "--heartbeat-file <file>",
  "--hosts <destinations>",
  "--ignore-capacity",
  "--image <image>",
  "--incidents",
  "--inspect",
  "--into <file>",
  "--into-db <number>",
  "--keep-expired",
  "--lost-writes <id>",
  "--name <name>",
  "--new-password",
  "--no-keep",
  "--no-supervisor",
  "--node <node>",
  "--overwrite",
  "-P, --pipeline <count>",
  "--port <port>",
  "--print",
  "--profile <name>",
  "--read-replicas",
  "--reboot",
  "--recipient <key>",
  "--replace-data",
  "--replicas <addresses>",
  "--report <file>",
  "--requests <count>",
  "--resume",
  "--role <role>",
  "--runbooks <url>",
  "--runs <count>",
  "--sandbox",
  "--scheduled",
  "--section <name>",
  "--security <mode>",
  "--sentinels <addresses>",
  "--serving",
  "--size <name>",
  "--skip-hidden",
  "--target <version>",
  "--test",
  "-t, --tests <names>",
  "--through <route>",
  "--to <node>",
  "--to-time <time>",
  "--until <time>",
  "--user-unit",
  "-w, --watch [seconds]",
  "--webhook-file <file>",

  // Hidden, and passed only by Vedette's own processes
  "--before-scale-down", // archive the last writes for `down` on Kubernetes
  "--confirmed <impacts>", // the impacts that the user confirmed in the console, one per line
  "--credentials-file <file>", // the decrypted credentials that a workstation has sent to a host
  "--eviction-checked",
  "--expired",
  "--final", // reject writes, archive the last ones and mark the chain as final
  "--if-due",
  "--progress", // report progress on stderr even with --json
  "--reboot-phase <phase>",
  "--reboot-remaining <hosts>", // the hosts that a rolling reboot still needs to reboot, separated by commas
  "--worker", // archive once for each line on stdin
] as const;

export type Flag = (typeof FLAGS)[number];

/** The flags whose repetitions are collected into an array. */
export const REPEATABLE_FLAGS = [
  "--exclude-host <name>",
  "--keys <pattern>",
] as const satisfies readonly Flag[];

/** The flags whose value is a list with commas, to which a repetition adds. Any other flag with a value is allowed once. */
export const LIST_FLAGS: readonly Flag[] = [
  "--accept <risks>",
  "--command <names>",
  "--db <numbers>",
  "--hosts <destinations>",
  "--replicas <addresses>",
  "--sentinels <addresses>",
  "-t, --tests <names>",
];

type LongName<F> = F extends `${string}--${infer Name} ${string}`
  ? Name
  : F extends `${string}--${infer Name}`
    ? Name
    : never;

/** The property that commander derives from a long name: `dry-run` sets `dryRun`, and `no-keep` clears `keep`. */
type PropertyName<Name> = Name extends `no-${infer Negated}` ? CamelCase<Negated> : CamelCase<Name>;

type CamelCase<Name> = Name extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name & string;

type FlagValue<F> = F extends (typeof REPEATABLE_FLAGS)[number]
  ? string[]
  : F extends `--reboot-phase ${string}`
    ? "plan" | "drain" | "rejoin"
    : F extends `${string}>`
      ? string
      : F extends `${string}]`
        ? string | boolean
        : boolean;

/** The parsed flags, by property name. */
export type FlagValues = { [F in Flag as PropertyName<LongName<F>>]?: FlagValue<F> };
