import * as z from "zod";

/**
 * The protocol of the viewer port, through which users without `pods/exec` run read-only commands in the supervisor's
 * pod (docs/decisions/read-only-access.md). The client sends one request as a line of JSON, and receives one message per
 * line. Closing the connection ends the command.
 *
 * The port has no authentication of its own. It listens on loopback, so a client needs `pods/portforward`.
 */

/** The viewer port. chart/templates/validation.yaml keeps other ports off it. */
export const VIEWER_PORT = 6490;

/** The commands that viewers may run. None of them changes the cluster or prints a secret, a key or a raw log. */
export const VIEWER_COMMANDS = ["status", "health", "sentinel-status", "info", "history", "console"] as const;

/** The options that viewers may pass. `--file` is not among them, because its errors would quote any file in the pod. */
const VIEWER_OPTIONS = [
  "json",
  "debug",
  "watch",
  "serving",
  "may-stop",
  "wait",
  "section",
  "failovers",
  "incidents",
  "events",
  "follow",
  "since",
  "lines",
] as const;

/** A request names its options instead of sending a command line, so that no value can be parsed as another option. */
export const viewerRequestSchema = z.object({
  command: z.enum(VIEWER_COMMANDS),
  args: z.array(z.string().regex(/^[^-]/)),
  options: z.partialRecord(z.enum(VIEWER_OPTIONS), z.union([z.literal(true), z.string()])),
  /** True if the client's stdout is a terminal. */
  terminal: z.boolean(),
  colors: z.boolean(),
  /** The words that start Vedette on the client, for suggested commands. They are only displayed. */
  program: z.array(z.string().regex(/^\P{Cc}+$/u)).optional(),
});

export type ViewerRequest = z.infer<typeof viewerRequestSchema>;

/** Text for stdout, text for stderr, or the exit code, which is the last message. The first message is empty. */
export const viewerMessageSchema = z.object({
  out: z.string().optional(),
  log: z.string().optional(),
  exit: z.number().optional(),
});

export type ViewerMessage = z.infer<typeof viewerMessageSchema>;

/** Formats a request or message for the connection. */
export function formatViewerLine(value: ViewerRequest | ViewerMessage): string {
  return `${JSON.stringify(value)}\n`;
}

/** Returns the command if viewers may run it, and otherwise null. */
export function toViewerCommand(name: string | undefined): ViewerRequest["command"] | null {
  return VIEWER_COMMANDS.find((command) => command === name) ?? null;
}

/** Selects the options that a request can carry. The others, such as `--file`, apply only on the workstation. */
export function selectViewerOptions(options: object): ViewerRequest["options"] {
  return Object.fromEntries(
    Object.entries(options)
      .map(([name, value]) => [name.replaceAll(/[A-Z]/g, "-$&").toLowerCase(), value])
      .filter(([name]) => VIEWER_OPTIONS.some((option) => option === name)),
  );
}

/** Returns the command line of a request, without the options that select the cluster. */
export function toViewerArgv({ command, args, options }: ViewerRequest): string[] {
  const flags = Object.entries(options).map(([name, value]) =>
    value === true ? `--${name}` : `--${name}=${value}`,
  );
  return [command, ...args, ...flags];
}

/** The advice for a user whose role does not allow a command. */
export const VIEWER_ROLE_HINT = `the read-only role allows only these commands: ${VIEWER_COMMANDS.join(", ")}. For the others, ask your Kubernetes administrator for the permission pods/exec`;
