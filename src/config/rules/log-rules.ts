import { advise, setting } from "../../base/remedy.ts";
import type { ValidationRule } from "./validation-rule.ts";
import { isWithin } from "./data-rules.ts";

/** Reports an error if `logs.group` would not let another user read the logs. */
export const checkLogAccess: ValidationRule = ({ logs }, { problems }) => {
  if (logs.group === null || logs.dir !== null || problems.hasError("logs.group")) return;
  problems.error("logs.group", "requires logs.dir, because other users cannot enter the state directory", {
    hint: advise`set ${setting("logs.dir")} to a directory such as /var/log/vedette/NAME`,
  });
};

/** Reports an error if `logs.dir`, which other users can read, overlaps a directory with secrets or data. */
export const checkLogDirOverlap: ValidationRule = (
  { logs, baseDir, stateDir, backup, redis },
  { problems },
) => {
  const { dir } = logs;
  if (dir === null || problems.hasError("logs.dir")) return;
  const privateDirs = [stateDir, backup.dir, ...redis.nodes.map(({ dataDir }) => dataDir)];
  const overlap = isWithin(baseDir, dir)
    ? baseDir
    : privateDirs.find((other) => isWithin(dir, other) || isWithin(other, dir));
  if (overlap === undefined) return;
  problems.error("logs.dir", `overlaps ${overlap}`, {
    found: dir,
    hint: "use a directory that holds only logs, such as /var/log/vedette/NAME",
  });
};
