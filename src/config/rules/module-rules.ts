import { advise, setting } from "../../base/remedy.ts";
import { DEFAULT_COMMANDS_RULE, listDefaultCommands } from "../acl-users.ts";
import { findLoadedModule, MODULES_KEY } from "../bundled-modules.ts";
import { adviseInstallingModules } from "../module-files.ts";
import { RUNTIME_TRAITS } from "../runtime-traits.ts";
import { listConfiguredDirectives, type ValidationRule } from "./validation-rule.ts";

/**
 * Reports an error if the file shows that the server has no bundled modules. On Kubernetes, no server is tested before
 * the pods are replaced. chart/templates/validation.yaml has the same rule.
 */
export const checkServerHasModules: ValidationRule = (
  { bundledModules, engine, runtime, images },
  { problems },
) => {
  if (bundledModules.length === 0) return;
  if (engine !== "redis")
    problems.error(MODULES_KEY, `names modules of Redis 8, but engine is ${engine}`, {
      hint: advise`remove it, and load that server's modules with ${setting("redis.config.loadmodule")}`,
    });
  else if (RUNTIME_TRAITS[runtime].usesImages && /(?:^|\/)redis:[1-7](?:[.@-]|$)/.test(images.redis))
    problems.error(MODULES_KEY, `names modules that the image ${images.redis} does not contain`, {
      hint: adviseInstallingModules(runtime),
    });
};

/** Gives advice if the application has the default permissions, and these leave out the commands of a loaded module. */
export const checkModuleCommandAccess: ValidationRule = (topology, { problems }) => {
  const { security, bundledModules } = topology;
  const { commands, keys } = security.application;
  const hasAllKeys = keys.includes("*");
  if (security.auth !== "acl" || commands.join() !== listDefaultCommands(bundledModules, hasAllKeys).join())
    return;
  const allow = (...rules: string[]) =>
    setting("security.application.commands", `["${[DEFAULT_COMMANDS_RULE, ...rules].join('", "')}"]`);
  if (!hasAllKeys && bundledModules.includes("search"))
    problems.info(
      MODULES_KEY,
      "does not let the application search, because an index can reveal keys outside security.application.keys",
      { hint: advise`to accept that, allow the required commands, for example ${allow("+ft.search")}` },
    );
  const other = listConfiguredDirectives(topology).find(
    (line) => line.name === "loadmodule" && !bundledModules.some((each) => each === findLoadedModule(line)),
  );
  if (other === undefined) return;
  problems.info(other.key, "adds module commands that the application's ACL user is not allowed to run", {
    found: other.args[0],
    hint: advise`name a module of Redis 8 in ${setting("redis.modules")}, or allow the required commands, for example ${allow("+json.set", "+json.get")}`,
  });
};
