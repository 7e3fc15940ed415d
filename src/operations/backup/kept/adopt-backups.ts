import { UsageError } from "../../../errors.ts";
import { ADOPTED } from "../../../runtimes/notes.ts";
import type { Verb } from "../../verb.ts";
import { chainsOf, keptOf as keptOfChain } from "../archive/chain-store.ts";
import { catalogOf, keptOf, type Shelf } from "./catalog.ts";
import { leftBy, othersJson, type Left } from "./owner.ts";

interface AdoptRequest extends Shelf {
  /** As `backup list` has it, or that of the cluster where only one is called so. */
  name: string;
}

/** For a cluster that has taken the place of a lost one: what that one has left is its own from then on. */
export const adoptBackupsVerb: Verb<AdoptRequest, { left: Left }, { left: Left }> = {
  propose: async ({ topology }, { store, owner, name }) => {
    const [{ others }, chains] = [await catalogOf(store, owner), await chainsOf(store, owner)];
    const all = leftBy([...others.map(keptOf), ...chains.others.map(keptOfChain)]);
    const text = `Are these ${topology.name}'s own from now on, to be listed, restored and deleted as such?`;
    return { plan: { left: chosenOf(all, name, store.place) }, question: { text, answer: "yes" } };
  },
  run: async ({ runtime, clock }, _, { left }) => {
    const given = { cluster: left.cluster, id: left.origin?.id ?? null, at: clock.now() };
    await runtime.store.change(ADOPTED, (before) => [...(before ?? []), given]);
    return { left };
  },
  answer: ({ left }) => ({ adopted: othersJson([left]) }),
};

function chosenOf(left: readonly Left[], name: string, place: string): Left {
  const exact = left.find((each) => each.name === name);
  const [only, ...more] = exact === undefined ? left.filter(({ cluster }) => cluster === name) : [exact];
  if (only !== undefined && more.length === 0) return only;
  const names = (only === undefined ? left : [only, ...more]).map((each) => each.name).join(", ");
  throw new UsageError(
    only === undefined
      ? `adopting ${name}: ${place} has nothing of another cluster called so`
      : `adopting ${name}: ${more.length + 1} clusters of that name have left something in ${place}`,
    { next: names === "" ? "vedette backup list has all that is there" : `name one of ${names}` },
  );
}
