import { withNode, type Context } from "../context.ts";
import {
  awaitCompanions,
  prepareCompanions,
  releaseProxy,
  reloadCompanion,
  startCompanion,
} from "../actions/companions.ts";
import {
  settleDownAfter,
  cutPause,
  raiseDownAfter,
  timePause,
  endPause,
  afterPauseDeadlineMs,
} from "../actions/sentinel-timing/pause-timing.ts";
import { endScript, keepData } from "../actions/keep-data.ts";
import { restoreSettings } from "../actions/switchover/conclude-switchover.ts";
import { moveMaster } from "../actions/switchover/move-master.ts";
import { preferReplica } from "../actions/switchover/switchover-settings.ts";
import { follow } from "../actions/promotion/pending-demotion.ts";
import { forcePromotion } from "../actions/promotion/force-promotion.ts";
import { reconfigure } from "../actions/reconfigure.ts";
import { setConfig, setSentinel, setUsers, readCertificate } from "../actions/set-settings.ts";
import { awaitSynced, awaitStarted, waitFor } from "./wait-for.ts";
import { acceptPasswords, retirePasswords, usePasswords } from "../actions/passwords.ts";
import { endOldWay, markLegacyAccessClosing } from "../actions/new-way/old-way.ts";
import { beginNewWay, endNewWay, goOver, newWayOf } from "../actions/new-way/take-new-way.ts";
import { tellProgress } from "../actions/wait-teller.ts";
import { resetSentinel } from "../actions/reset-sentinel.ts";
import { shortenInfoPeriod, setPeriods } from "../actions/sentinel-timing/sentinel-periods.ts";
import { resourceName, type StepKind, type StepOf } from "../steps.ts";
import { PAUSE } from "../../runtimes/notes.ts";

type Executors = { [K in StepKind]: (ctx: Context, step: StepOf<K>) => Promise<unknown> };

/** Freed in the background (ASYNC), but the command itself still walks the keyspace once: ms. */
const FLUSH_DEADLINE_MS = 60_000;

/** The executor of each kind of step. The compiler asks for the missing one. */
export const executors: Executors = {
  "claim-state": async (ctx) => ctx.runtime.claimState(),
  prepare: async (ctx, step) => ctx.runtime.prepare(step.node, step.first),
  want: async (ctx, step) => ctx.runtime.want(Object.fromEntries(step.nodes.map((node) => [node, step.up]))),
  forget: async (ctx, step) => ctx.runtime.overrule(step.node, null),
  start: async (ctx, step) => {
    const { pid, already } = await ctx.runtime.start(step.node, { force: step.force });
    if (pid === null) ctx.report(`${step.node} started, and has ended again`);
    else if (!already) ctx.report(`${step.node} started (pid ${pid})`);
    else {
      const process = (await ctx.runtime.inspect()).find(({ node }) => node === step.node);
      const does = process?.state === "waiting" ? "waits already to be started safely" : "runs already";
      ctx.report(`${step.node} ${does} (pid ${pid})`);
    }
  },
  "await-started": async (ctx, step) => awaitStarted(ctx, step.node),
  stop: async (ctx, step) => {
    const { node, deadlineMs } = step;
    const hears = step.mode === "kill" || (await endScript(ctx, node));
    if (!hears) ctx.report(`${node} is killed: it is in a script that has written, and hears nothing else`);
    const stopping = ctx.runtime.stop(node, hears ? step.mode : "kill", deadlineMs);
    const result = await tellProgress(ctx, node, `${node} has not ended yet`, stopping);
    if (result.how === "graceful") ctx.report(`${step.node} stopped (${result.ms} ms)`);
    else if (result.how === "killed") ctx.report(`${step.node} killed (${result.ms} ms)`);
  },
  "keep-data": async (ctx, step) => keepData(ctx, step.node),
  reconfigure: async (ctx, step) => reconfigure(ctx, step.nodes),
  "set-config": async (ctx, step) => setConfig(ctx, step.node, step.settings),
  "set-sentinel": async (ctx, step) => setSentinel(ctx, step.node, step.option, step.value),
  "start-steward": async (ctx) => {
    const { running } = await ctx.runtime.steward(); // one that reads a changed file is started anew
    const { pid, already } = await ctx.runtime.startSteward();
    if (!already && !running) ctx.report(`Vedette's supervisor (steward) started (pid ${pid})`);
  },
  "stop-steward": async (ctx, step) => ctx.runtime.stopSteward(step.deadlineMs),
  "prepare-companions": prepareCompanions,
  "start-companion": async (ctx, step) => startCompanion(ctx, step.node),
  "reload-companion": async (ctx, step) => reloadCompanion(ctx, step.node),
  "retire-proxy": async (ctx) => ctx.runtime.companions.retireProxy(),
  "hold-proxy": async (ctx) => ctx.runtime.companions.holdProxy(),
  "release-proxy": releaseProxy,
  "await-companions": async (ctx, step) => awaitCompanions(ctx, step.deadlineMs),
  "hurry-sentinels": shortenInfoPeriod,
  "set-periods": setPeriods,
  follow: async (ctx, step) => follow(ctx, step.node, step.master),
  prefer: async (ctx, step) => preferReplica(ctx, step.node),
  "move-master": moveMaster,
  "restore-settings": restoreSettings,
  "set-down-after": async (ctx) => settleDownAfter(ctx, "vedette up"),
  "note-pause": async (ctx, step) => ctx.runtime.store.write(PAUSE, step.record),
  "time-pause": timePause,
  "raise-down-after": async (ctx, step) => raiseDownAfter(ctx, step.ms),
  "cut-pause": cutPause,
  "end-pause": async (ctx) => endPause(ctx, "vedette resume", afterPauseDeadlineMs(ctx.topology)),
  "reset-sentinel": async (ctx, step) => resetSentinel(ctx, step.node),
  rest: async (ctx, step) => ctx.clock.sleep(step.ms),
  "set-aside": async (ctx, step) => {
    ctx.report(
      `the old data of ${step.node} is in ${await ctx.runtime.data.setAside(step.node, step.stamp)}`,
    );
  },
  "keep-aside": async (ctx, step) => {
    const place = await ctx.runtime.data.keepAside(step.node, step.stamp);
    if (place !== null) ctx.report(`the present data of ${step.node} stays in ${place}`);
  },
  "take-back": async (ctx, step) => ctx.runtime.data.takeBack(step.node, step.stamp, step.merge),
  "install-data": async (ctx, step) => ctx.runtime.data.install(step.node, step.files),
  appoint: async (ctx, step) => ctx.runtime.overrule(step.node, step.first),
  "await-synced": async (ctx, step) => awaitSynced(ctx, step.node, step.patienceMs),
  "delete-aside": async (ctx, step) => ctx.runtime.data.deleteAside(step.node),
  "renew-certificates": async (ctx) => ctx.runtime.renewCertificates(),
  "read-certificate": async (ctx, step) => readCertificate(ctx, step.node),
  "accept-passwords": async (ctx, step) => acceptPasswords(ctx, step.node, step.users),
  "use-passwords": async (ctx, step) => usePasswords(ctx, step.node),
  "set-users": async (ctx, step) => {
    for (const node of step.nodes) await setUsers(ctx, node);
  },
  "retire-passwords": async (ctx, step) => retirePasswords(ctx, step.node, step.users),
  "settle-configuration": async (ctx, step) => ctx.runtime.markConfigApplied(step.node),
  "begin-new-way": async (ctx, step) => beginNewWay(ctx, step.oldWay),
  "go-over": goOver,
  "start-again": async (ctx, step) =>
    Promise.all(step.nodes.map((node) => executors.start(ctx, { do: "start", node, force: false }))),
  "note-places": async (ctx) => newWayOf(ctx).done(),
  "end-new-way": endNewWay,
  "mark-legacy-access-closing": markLegacyAccessClosing,
  "end-old-way": async (ctx) => endOldWay(ctx),
  "promote-only": async (ctx, step) => forcePromotion(ctx, step.node),
  await: async (ctx, step) => waitFor(ctx, step.condition, step.patienceMs),
  delete: async (ctx, step) => {
    await ctx.runtime.delete(step.what);
    ctx.report(`deleted ${resourceName(step.what)}`);
  },
  // Its replicas follow by replication.
  flush: async (ctx, { node, databases }) => {
    await withNode(ctx, node, (redis) => redis.call("FLUSHALL", "ASYNC"), FLUSH_DEADLINE_MS);
    ctx.report(`deleted all keys of ${databases.join(", ")} through ${node}`);
  },
};
