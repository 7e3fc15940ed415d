import { execFile } from "node:child_process";
import { stringify } from "yaml";
import type { CustomReceiver } from "../../../config/settings/alert-receivers.ts";
import { renderCustomReceiver } from "../../../render/monitoring/alertmanager-config.ts";

export interface ReceiverProblem {
  key: string;
  level: "error" | "info";
  message: string;
}

/** Checks each receiver with Alertmanager's `amtool`, which reads no secret. Without that program, reports them as unchecked. */
export async function checkReceivers(
  receivers: readonly CustomReceiver[],
  amtool: string | null,
): Promise<ReceiverProblem[]> {
  const checks = receivers.map(async (receiver): Promise<ReceiverProblem[]> => {
    const { key } = receiver;
    if (amtool === null)
      return [{ key, level: "info", message: "was not checked, because amtool is not installed" }];
    const reason = await findRejection(amtool, receiver);
    return reason === null ? [] : [{ key, level: "error", message: `is rejected by ${amtool}: ${reason}` }];
  });
  return (await Promise.all(checks)).flat();
}

function findRejection(amtool: string, receiver: CustomReceiver): Promise<string | null> {
  const integration = renderCustomReceiver(receiver, {
    resolveSecretPath: (file) => file,
    resolveSecretUrl: () => ({ url: "https://example.com" }),
  });
  const config = {
    route: { receiver: "own" },
    receivers: [{ name: "own", [`${receiver.kind}_configs`]: [integration] }],
  };
  // amtool opens its input by name, which fails for the socket that Node.js provides as stdin.
  const args = ["-c", 'cat | "$0" check-config /dev/stdin', amtool];
  return new Promise((resolve) => {
    const child = execFile("sh", args, (error, stdout, stderr) => {
      // The line numbers are those of the generated file.
      const reason = (stdout.split("FAILED: ")[1] ?? stderr).replaceAll(
        /yaml: unmarshal errors:|line \d+: | in type \S+/g,
        "",
      );
      resolve(error === null ? null : reason.trim().replaceAll(/\s*\n\s*/g, "; "));
    });
    child.stdin?.on("error", () => {}).end(stringify(config));
  });
}
