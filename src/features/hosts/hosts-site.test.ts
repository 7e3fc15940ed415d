import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import { createSilentIo } from "../../../test/support/cli.ts";
import { createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { createLocalHostReader } from "../../../test/support/hosts/hosts-reader.ts";
import { expectVedetteError } from "../../../test/support/recovery/s3-fixtures.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { recordClusterDeletion } from "../stored-backups/left-behind-backups.ts";
import { assertNoHostBackupsLeftBehind, getHostsSite } from "./hosts-site.ts";

it("refuses a first deployment to hosts with the backups of a cluster that was not deleted", async () => {
  const { session, stateDir } = createLocalHostReader({ banner: "Welcome\n" });
  const { topology: deployed } = createTestDeployment(`backup: { dir: ${stateDir}/backups }`);
  const topology = { ...deployed, stateDir };
  const io = { ...createSilentIo(), log: (line: string) => expect.unreachable(line) };
  const invocation = { io, options: {}, topology } as unknown as WorkstationInvocation;
  const deploy = () => assertNoHostBackupsLeftBehind(invocation, [{ session, deployed: null }]);
  await deploy();

  const origin = { id: "1a2b3c4d-1", host: "a, b, c", directory: deployed.baseDir };
  const manifest = createManifestFixture("dump-20260102-030405", { cluster: "shop", origin });
  mkdirSync(join(stateDir, "backups/shop"), { recursive: true });
  writeFileSync(join(stateDir, `backups/shop/${manifest.id}.json`), JSON.stringify(manifest));
  expect((await expectVedetteError(deploy())).next).toMatch(
    /up --force-master redis-a.* and .*restore latest --from-cluster shop-1a2b3c4d/,
  );
  await assertNoHostBackupsLeftBehind(invocation, [{ session, deployed }]);

  await recordClusterDeletion(invocation, getHostsSite(topology, [session]));
  await deploy();
});
