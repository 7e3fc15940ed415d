import { tryOrNull } from "../../base/errors.ts";
import { hasPrivateKey } from "../../base/private-keys.ts";
import { vedette, type Remedy } from "../../base/remedy.ts";
import type { ConfigProblem } from "../../config/config-problems.ts";
import type { ProductionSettings } from "../../config/config-template.ts";
import { isRemoteUrl } from "../../config/names-and-addresses.ts";
import type { RuntimeKind } from "../../config/topology.ts";

/** The values that `vedette init --production` cannot know, by the name of their option. */
export type ProductionAnswers = Partial<
  Record<
    | "name"
    | "size"
    | "hosts"
    | "webhookFile"
    | "image"
    | "runbooks"
    | "store"
    | "recipient"
    | "heartbeatFile",
    string
  >
>;

/** A value that the user gives with a flag or at a prompt. */
export interface ProductionInput {
  option: keyof ProductionAnswers;
  flag: string;
  /** The key of the configuration file that gets the value. */
  key: string;
  /** The prompt, which also explains a missing flag. */
  description: string;
  /** An example. It replaces a missing required value, so that the other values can be validated. */
  example: string;
  /** True if the file is valid without the value. The production checklist then names the risk. */
  isOptional?: true;
  /** What the answer `none` gives up. Absent if `none` is an ordinary value. */
  withNone?: string;
  /** True if the prompt must not show the input, because the user may paste a secret by mistake. */
  isMasked?: true;
  /** The only runtime that needs the value, if the other one does not. */
  runtime?: ProductionSettings["runtime"];
}

/** The inputs, in the order of their prompts. */
export const PRODUCTION_INPUTS: readonly ProductionInput[] = [
  {
    option: "name",
    flag: "--name",
    key: "name",
    description: "The cluster's name, for which clients ask the Sentinels",
    example: "shop",
  },
  {
    option: "hosts",
    flag: "--hosts",
    key: "hosts",
    description: "The SSH destinations of three or more Linux hosts, separated by commas",
    example: "admin@db1,admin@db2,admin@db3",
    runtime: "hosts",
  },
  {
    option: "image",
    flag: "--image",
    key: "kubernetes.vedetteImage",
    description: "The Vedette image that you have built and pushed for Kubernetes",
    example: "registry.example/vedette:0.1.0",
    runtime: "kubernetes",
  },
  {
    option: "size",
    flag: "--size",
    key: "size",
    description: "The memory for data: dev (256mb), small (1gb), medium (4gb) or large (16gb)",
    example: "small",
  },
  {
    option: "webhookFile",
    flag: "--webhook-file",
    key: "monitoring.alertmanager.webhookFile",
    description: "A file with the URL to which the Linux hosts post alerts",
    example: "./webhook-url",
    runtime: "hosts",
  },
  {
    option: "runbooks",
    flag: "--runbooks",
    key: "monitoring.runbooks",
    description: "The URL of runbooks/ in your published copy of docs/, for the links in alerts",
    example: "https://wiki.example.com/redis",
  },
  {
    option: "store",
    flag: "--store",
    key: "backup.s3.url",
    description: "An S3 bucket at another site, so that the backups survive the loss of the cluster",
    example: "s3://my-backups/redis",
    withNone: "to lose the backups with the cluster",
  },
  {
    option: "recipient",
    flag: "--recipient",
    key: "backup.recipients",
    description: "The public key that encrypts the backups, which `age-keygen -o backup.key` prints",
    example: "age1...",
    withNone: "to store them in clear text",
    isMasked: true,
  },
  {
    option: "heartbeatFile",
    flag: "--heartbeat-file",
    key: "monitoring.alertmanager.heartbeatFile",
    description: "A file with the heartbeat URL of a dead man's switch, which notices the loss of all hosts",
    example: "./heartbeat-url",
    runtime: "hosts",
    isOptional: true,
  },
];

/** The runtimes that can pass the production checklist. The others run on one host. */
export const PRODUCTION_RUNTIMES: Record<RuntimeKind, ProductionSettings["runtime"] | null> = {
  local: null,
  docker: null,
  hosts: "hosts",
  kubernetes: "kubernetes",
};

/** Returns the inputs that a runtime needs. Without a runtime, returns those that both need. */
export function listProductionInputs(runtime: ProductionSettings["runtime"] | null): ProductionInput[] {
  return PRODUCTION_INPUTS.filter((input) => input.runtime === undefined || input.runtime === runtime);
}

function getUnlessNone(answer = "none"): string | null {
  return answer === "none" ? null : answer;
}

/** Converts answers to the settings of the file. An example or `none` replaces each missing required answer. */
export function toProductionSettings(
  runtime: ProductionSettings["runtime"],
  answers: ProductionAnswers,
): ProductionSettings {
  const get = (option: ProductionInput["option"]) =>
    answers[option] ?? PRODUCTION_INPUTS.find((input) => input.option === option)?.example ?? "";
  return {
    runtime,
    name: get("name"),
    size: get("size"),
    hosts: get("hosts")
      .split(/[\s,]+/)
      .filter(Boolean),
    webhookFile: get("webhookFile"),
    image: get("image"),
    runbooks: get("runbooks"),
    store: getUnlessNone(answers.store),
    recipient: getUnlessNone(answers.recipient),
    heartbeatFile: answers.heartbeatFile ?? null,
  };
}

/**
 * Describes what is wrong with the answers, as one line for each problem that starts with its flag. The lines omit
 * the values, because a user may have entered a secret URL by mistake.
 *
 * @param problems the problems of the file that the answers produce
 */
export function describeAnswerProblems(
  answers: ProductionAnswers,
  problems: readonly Pick<ConfigProblem, "key" | "message">[],
): string[] {
  const { runbooks } = answers;
  // An invalid URL is also reported as missing from its section.
  const reported = problems
    .filter(({ key }) => key !== "backup.s3")
    .map(({ key, message }) => {
      const [, name = "", index] = /^([^[]*)(?:\[(\d+)\])?/.exec(key ?? "") ?? [];
      const flag = PRODUCTION_INPUTS.find((input) => input.key === name)?.flag ?? name;
      return `${flag}: ${index === undefined || flag === "--recipient" ? "" : `entry ${Number(index) + 1} `}${message}`;
    });
  const withPrivateKey = PRODUCTION_INPUTS.filter(
    ({ option, flag }) =>
      hasPrivateKey(answers[option] ?? "") && !reported.some((line) => line.startsWith(`${flag}:`)),
  );
  const lines = [...reported, ...withPrivateKey.map(({ flag }) => `${flag}: must not contain a secret key`)];
  if (runbooks === undefined || problems.some(({ key }) => key === "monitoring.runbooks")) return lines;
  if (!isRemoteUrl(runbooks))
    return [...lines, "--runbooks: must be a URL that other machines can open, so not on loopback"];
  const url = tryOrNull(() => new URL(runbooks));
  const hasCredentials = url !== null && url.username + url.password !== "";
  return hasCredentials ? [...lines, "--runbooks: must not contain a user name or a password"] : lines;
}

/** A command to run after `init`, and what it is for. */
export interface NextCommand {
  command: Remedy;
  purpose: string;
}

/** Whether Vedette runs Alertmanager, so that it can send a test alert. */
const CAN_TEST_ALERTS: Record<ProductionSettings["runtime"], boolean> = { hosts: true, kubernetes: false };

/**
 * Returns the commands that lead from a new file to the production checklist.
 * @param displayPath the file's path as the user has given it
 */
export function listProductionCommands(
  { runtime, recipient }: ProductionSettings,
  displayPath: string,
): NextCommand[] {
  const fileFlag = displayPath === "vedette.yaml" ? [] : ["-f", displayPath];
  return [
    { command: vedette`up ${fileFlag}`, purpose: "deploy the cluster" },
    { command: vedette`backup ${fileFlag}`, purpose: "create and verify the first backup" },
    { command: vedette`drill kill ${fileFlag}`, purpose: "kill the master, and measure the failover" },
    {
      command:
        recipient === null
          ? vedette`test-restore ${fileFlag}`
          : vedette`test-restore --identity FILE ${fileFlag}`,
      purpose: `restore the archive into a temporary server${recipient === null ? "" : "; FILE has the private key"}`,
    },
    ...(CAN_TEST_ALERTS[runtime]
      ? [{ command: vedette`alerts --test ${fileFlag}`, purpose: "send a test alert" }]
      : []),
    { command: vedette`doctor --production ${fileFlag}`, purpose: "run the production checklist" },
  ];
}

/** What the file cannot provide on each runtime. */
const RUNTIME_NOTES: Record<ProductionSettings["runtime"], readonly string[]> = {
  hosts: [],
  kubernetes: [
    "Test the delivery of alerts and a heartbeat yourself, because Vedette cannot check your Prometheus and Alertmanager.",
  ],
};

/** Lists what the user must still know or do, including the risk of each omitted value. */
export function listProductionNotes({
  runtime,
  store,
  recipient,
  heartbeatFile,
}: ProductionSettings): string[] {
  const asksForHeartbeat = listProductionInputs(runtime).some(({ option }) => option === "heartbeatFile");
  return [
    store === null
      ? "The backups are lost with the cluster until you set backup.s3."
      : "Set the bucket's region or endpoint in the file, and provide its credentials as docs/guides/backups.md describes.",
    recipient === null
      ? "Anyone who can read the backups can read the data until you set backup.recipients."
      : "Keep the private key outside the cluster. The file says how to run the restore test with it.",
    ...(asksForHeartbeat && heartbeatFile === null
      ? ["The loss of all hosts sends no notification until you set monitoring.alertmanager.heartbeatFile."]
      : []),
    ...RUNTIME_NOTES[runtime],
  ];
}
