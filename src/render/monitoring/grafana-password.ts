import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";

/**
 * Returns shell code that gives Grafana's admin the password in the file `$file`, and exits if that fails. Run it before
 * each start, because Grafana reads `admin_password` only when it creates its database.
 *
 * @param cli Grafana's command-line tool, with the options that locate its installation and configuration
 */
export function buildGrafanaPasswordReset(cli: readonly string[], dataDir: string): string {
  const reset = [...cli, "admin", "reset-admin-password", "--password-from-stdin"].map(shellQuoteIfNeeded);
  return (
    `if [ -f ${shellQuoteIfNeeded(`${dataDir}/grafana.db`)} ]; then read -r password <"$file"; ` +
    `printf '%s\\n' "$password" | ${reset.join(" ")} || exit; fi`
  );
}
