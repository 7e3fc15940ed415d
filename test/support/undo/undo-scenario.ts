import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect } from "vitest";
import { generateIdentity, identityToRecipient } from "../recovery/age-keys.ts";
import { runVedetteAsync } from "../cli.ts";
import { formatTime, getUnixTime, waitForNextSecond } from "../recovery/next-second.ts";
import { openTerminal } from "../attacks/terminal-session.ts";
import { waitFor } from "../wait-timeout.ts";

/** A zone without daylight saving time that no host or pod uses. */
const WORKSTATION_ZONE = { name: "Asia/Kolkata", offsetSeconds: 5.5 * 3600 };

const IDENTITY_FILE = "undo-identity";

/** Writes an age identity into the workstation's directory, and returns the YAML for an encrypted archive. */
export async function prepareEncryptedArchive(dir: string): Promise<string> {
  const identity = await generateIdentity();
  writeFileSync(join(dir, IDENTITY_FILE), identity, { mode: 0o600 });
  return `backup: { pointInTime: true, recipients: [${await identityToRecipient(identity)}] }\n`;
}

/**
 * Damages keys, finds the writes and undoes them, as an operator does in a terminal in another time zone. The cluster
 * must have the settings from `prepareEncryptedArchive`. The undo changes `price:1` from `bad` to `good`.
 *
 * @param dir the workstation's directory, with `vedette.yaml`
 * @returns the ID of the saved values
 */
export async function undoBadWrites(dir: string): Promise<string> {
  const query = async (...command: string[]) => {
    const { code, out, err } = await runVedetteAsync(dir, "connect-master", "--", ...command);
    expect(code, err).toBe(0);
    return out.trim();
  };
  const runInTerminal = (args: string, pipe = "") =>
    openTerminal(
      `${process.execPath} ${resolve("dist/vedette.js")} ${args} --identity ${IDENTITY_FILE} ${pipe}; echo "exit=\${PIPESTATUS[0]}"`,
      dir,
      { ...process.env, TZ: WORKSTATION_ZONE.name },
    );
  const archiveUntil = (time: number) =>
    waitFor(
      `the archive to cover ${formatTime(time)}`,
      async () => {
        const { code, out } = await runVedetteAsync(dir, "backup", "archive", "--json");
        return code === 0 && Date.parse((JSON.parse(out) as { until: string }).until) > time * 1000;
      },
      { timeoutMs: 120_000, intervalMs: 1_000 },
    );

  await archiveUntil(getUnixTime());
  await query("MSET", "price:1", "good", "price:2", "good");
  await archiveUntil(getUnixTime());
  const from = getUnixTime();
  await query("MSET", "price:1", "bad", "price:2", "bad");
  // The pattern selects only a part of this command, so the undo must leave its key alone.
  await query("MSET", "price:partial", "bad", "other", "bad");
  // The list of these writes exceeds a pipe's buffer.
  await query("EVAL", "for i = 1, 20000 do redis.call('INCR', KEYS[1]) end", "1", "visits");
  const until = await waitForNextSecond();
  await query("SET", "price:2", "edited");
  await archiveUntil(getUnixTime()); // a dry run reads only the archived writes

  const [localFrom, localUntil] = [from, until].map((time) =>
    formatTime(time + WORKSTATION_ZONE.offsetSeconds).replace("Z", ""),
  );
  const list = `backup writes --since ${localFrom} --until ${localUntil} --list`;
  const listed = await runInTerminal(list, "| head -n 1").readAll();
  expect(listed).toMatch(/MSET "price:1".*\s+exit=(0|141)\s*$/);

  const undo = `restore --undo ${localFrom}..${localUntil} --keys 'price:*'`;
  const preview = await runInTerminal(`${undo} --dry-run`).readAll();
  expect(preview).toContain(`from ${formatTime(from)} to ${formatTime(until)}`);
  expect(preview).toContain("1 key will get another value");
  const declined = runInTerminal(undo);
  await declined.typeAfter("Change 1 key", "n\n");
  expect(await declined.readAll()).toContain("nothing was changed");
  expect(await query("GET", "price:1")).toBe("bad");

  const confirmed = runInTerminal(undo);
  await confirmed.typeAfter("Change 1 key", "y\n");
  const output = await confirmed.readAll();
  expect(output).toMatch(/1 key left alone.*price:partial.*exit=1\s*$/s);
  expect(await query("MGET", "price:1", "price:2", "price:partial")).toBe("good\nedited\nbad");
  const [id = ""] = /replaced-[\d-]+/.exec(output) ?? [];
  expect(id, output).not.toBe("");
  return id;
}
