import { KubernetesCluster, MACHINE } from "../test/kit/kubernetes-cluster.ts";
import {
  makeClientPods,
  PodWriter,
  writingBeside,
  writingWithout,
  type Written,
} from "../test/kit/pod-writer.ts";
import { figure, type Figure } from "./figures.ts";
import type { Bench } from "./scratch.ts";

interface Turn {
  firstWriteMs: number;
  crash: Written;
  alone: Written;
  deletion: Written;
  /** Null where no machine may be touched. */
  drain: Written | null;
  loss: Written | null;
  lossWithSteward: Written | null;
}

/** The chart on the Kubernetes that kubectl reaches. A release for each turn: the kubelet holds back a container that has crashed before. */
export async function kubernetes(bench: Bench): Promise<Figure[]> {
  const turns: Turn[] = [];
  for (let turn = 0; turn < bench.runs; turn++) {
    const cluster = new KubernetesCluster();
    const destroy = bench.scratch.onEnd(() => cluster.destroy());
    turns.push(await measure(cluster));
    bench.note(JSON.stringify(turns.at(-1)));
    await cluster.kubectl("delete", "namespace", cluster.namespace); // its end would be paid for by the next start
    await destroy();
  }
  const gaps = (of: Exclude<keyof Turn, "firstWriteMs">) =>
    turns.flatMap((turn) => turn[of]?.longestGapMs ?? []);
  const most = (value: number) => ({ targets: [{ of: "ours", at: "most", value } as const] });
  const other = { what: "Sentinel alone", samples: gaps("alone") };
  const lost = turns.flatMap(({ crash, deletion, drain, loss, lossWithSteward }) => [
    crash.confirmedLost,
    deletion.lost,
    drain?.lost ?? 0,
    loss?.confirmedLost ?? 0,
    lossWithSteward?.confirmedLost ?? 0,
  ]);
  return [
    figure(
      "kubernetes",
      "helm install to the first write",
      "ms",
      turns.map(({ firstWriteMs }) => firstWriteMs),
      most(20_000),
    ),
    figure("kubernetes", "the master's process crashes: gap", "ms", gaps("crash"), { other, ...most(500) }),
    figure("kubernetes", "its pod is deleted: gap", "ms", gaps("deletion"), { other, ...most(500) }),
    ...(MACHINE === undefined
      ? []
      : [
          figure("kubernetes", "its machine is drained: gap", "ms", gaps("drain"), { other, ...most(500) }),
          figure("kubernetes", "its machine is lost: gap", "ms", gaps("loss"), { other, ...most(6_000) }),
          figure("kubernetes", "the same with the steward on it: gap", "ms", gaps("lossWithSteward"), {
            other,
            ...most(6_000),
          }),
        ]),
    figure("kubernetes", "confirmed writes lost, worst", "writes", [Math.max(...lost)], most(0)),
  ];
}

async function measure(cluster: KubernetesCluster): Promise<Turn> {
  await cluster.create();
  await cluster.apply(await cluster.vedette("render", "--program"));
  const begun = Date.now();
  await cluster.helm("install", "cache", "./chart", "--set", "replica.persistence.size=1Gi");
  await makeClientPods(cluster);
  const first = await PodWriter.start(cluster);
  await cluster.whole();
  await first.end();
  const ofMaster = async (fault: (node: string) => Promise<unknown>, heal = async (_node: string) => {}) => {
    const node = await cluster.master();
    return writingBeside(cluster, async (writer) => {
      await fault(node);
      await writer.writesAgain(true);
      await heal(node);
    });
  };
  const crash = await ofMaster((node) => cluster.signal(node, "KILL"));
  const deletion = await ofMaster((node) => cluster.kubectl("delete", "pod", `cache-${node}`));
  const stewards = (count: number) =>
    cluster.kubectl("scale", "statefulset/cache-steward", `--replicas=${count}`);
  const alone = await ofMaster(
    async (node) => {
      await stewards(0);
      await cluster.kubectl("wait", "--for=delete", "pod/cache-steward-0");
      await cluster.signal(node, "STOP"); // a dead one would be started again
    },
    async (node) => void (await Promise.all([cluster.signal(node, "KILL"), stewards(1)])),
  );
  const lose = async (where: "apart" | "with the steward", how: "drain" | "stop" = "stop") =>
    MACHINE === undefined
      ? null
      : await writingWithout(cluster, (await cluster.placeMaster(where)).machine, how);
  const drain = await lose("apart", "drain");
  const [loss, lossWithSteward] = [await lose("apart"), await lose("with the steward")];
  const firstWriteMs = (first.writes[0]?.at ?? NaN) - begun;
  return { firstWriteMs, crash, deletion, alone, drain, loss, lossWithSteward };
}
