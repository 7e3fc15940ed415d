import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { VedetteError } from "../errors.ts";
import { INSIDE_DATA } from "../topology/container-view.ts";
import type { NodeId } from "../topology/model.ts";
import { heldDir, type DataFile, type DataRoom, type HoldingWork } from "./node-data.ts";

/**
 * Runs a shell script in the container, as the server's user. What it prints comes as a stream, which ends with a VedetteError that has its
 * complaints when the script fails.
 *
 * @param what for errors, such as `reading dump.rdb`
 */
export type Shell = (what: string, script: string, args: readonly string[]) => Promise<Readable>;

/** A volume, with what runs a shell script on it and returns what that prints. */
export interface Volume {
  name: string;
  run: (doing: string, script: string, args: readonly string[]) => Promise<string>;
}

/**
 * The part of `NodeData` that containers and pods have in common: data is looked at and moved by a shell that has it at /data. The node's
 * records (`vedette`) stay: they are no data.
 */
export abstract class ShellData {
  /** Beside a server that runs. */
  protected abstract shell(id: NodeId): Shell;
  /** Also where none does. */
  protected abstract volume(id: NodeId): Volume;
  protected abstract runs(id: NodeId, doing: string): Promise<boolean>;

  async room(id: NodeId): Promise<DataRoom> {
    const volume = this.volume(id);
    const doing = `measuring volume ${volume.name}`;
    const said = await volume.run(doing, ROOM, []);
    const [disk = "", free, used, ...aside] = said.trim().split("\n");
    const kilobytes = [free, used].map(Number);
    if (kilobytes.some((each) => !Number.isFinite(each)))
      throw new VedetteError(`${doing}: it says ${said.trim()}`);
    const [freeKb = 0, usedKb = 0] = kilobytes;
    return {
      disk,
      freeBytes: freeKb * 1024,
      bytes: usedKb * 1024,
      aside: aside.map((dir) => placeIn(volume, dir)),
    };
  }

  async setAside(id: NodeId, stamp: number): Promise<string> {
    const volume = await this.stopped(id, "setting aside the data of");
    await volume.run(`setting the data in volume ${volume.name} aside`, SET_ASIDE, [String(stamp)]);
    return placeIn(volume, `/data/aside-${stamp}`);
  }

  async keepAside(id: NodeId, stamp: number): Promise<string | null> {
    const volume = this.volume(id);
    const said = await volume.run(`keeping the data in volume ${volume.name}`, KEEP_ASIDE, [String(stamp)]);
    return said.trim() === "" ? null : placeIn(volume, `/data/aside-${stamp}`);
  }

  async takeBack(id: NodeId, stamp: number, merge: boolean): Promise<void> {
    const volume = await this.stopped(id, "taking back the data of");
    const args = [String(stamp), String(merge)];
    await volume.run(`taking back old data in volume ${volume.name}`, TAKE_BACK, args);
  }

  async deleteAside(id: NodeId): Promise<void> {
    const volume = this.volume(id);
    await volume.run(`deleting old data in volume ${volume.name}`, DELETE_ASIDE, []);
  }

  async list(id: NodeId, dir: string): Promise<DataFile[]> {
    // Names last, for they may hold anything but a line's end; a file that is gone by then is left out.
    const script =
      'cd "$1" 2>/dev/null || exit 0; for f in *; do [ -f "$f" ] && stat -c "%s %Y %n" "$f" || :; done';
    const said = await text(await this.shell(id)(`listing ${dir}`, script, [`${INSIDE_DATA}/${dir}`]));
    return said.split("\n").flatMap((line) => {
      const [, bytes, seconds, name] = /^(\d+) (\d+) (.+)$/.exec(line) ?? [];
      if (name === undefined) return [];
      return [{ name, bytes: Number(bytes), changedMs: Number(seconds) * 1000 }];
    });
  }

  async read(id: NodeId, path: string, start: number, end?: number): Promise<Readable> {
    if (end !== undefined && end <= start) return Readable.from([]);
    const rest = `tail -c +${start + 1} "$1"`;
    // Of a pipe only the last exit code counts: that the file is there is asked before.
    const script = end === undefined ? rest : `: < "$1" && ${rest} | head -c ${end - start}`;
    return this.shell(id)(`reading ${path}`, script, [`${INSIDE_DATA}/${path}`]);
  }

  async hold(id: NodeId, work: HoldingWork, path: string): Promise<void> {
    const script = 'mkdir -p -m 700 "$2" && { [ -e "$2/${1##*/}" ] || ln "$1" "$2/"; }';
    const paths = [`${INSIDE_DATA}/${path}`, `${INSIDE_DATA}/${heldDir(work)}`];
    await text(await this.shell(id)(`holding ${path}`, script, paths));
  }

  async holdAll(id: NodeId, work: HoldingWork, from: string, prefix: string): Promise<void> {
    const paths = [`${INSIDE_DATA}/${from}`, `${INSIDE_DATA}/${heldDir(work)}`, prefix];
    await text(await this.shell(id)(`holding ${from}`, HOLD_ALL, paths));
  }

  async release(id: NodeId, work: HoldingWork, names: readonly string[] | null): Promise<void> {
    const dir = `${INSIDE_DATA}/${heldDir(work)}`;
    const paths = names === null ? [dir] : names.map((name) => `${dir}/${name}`);
    if (paths.length === 0) return;
    await text(await this.shell(id)("releasing files", 'rm -rf -- "$@"', paths));
  }

  /** Throws when the node runs, or holds anything that other data would be mixed with. */
  protected async assertEmpty(id: NodeId): Promise<void> {
    const volume = await this.stopped(id, "putting data into");
    const doing = `putting data into volume ${volume.name}`;
    const there = (await volume.run(doing, HELD, [])).trim();
    if (there !== "") throw new VedetteError(`${doing}: it holds ${there.replaceAll("\n", ", ")}`);
  }

  private async stopped(id: NodeId, doing: string): Promise<Volume> {
    if (await this.runs(id, `${doing} ${id}`)) throw new VedetteError(`${doing} ${id}: it runs`);
    return this.volume(id);
  }
}

function placeIn({ name }: Volume, path: string): string {
  return `${path.replace("/data/", "")} of volume ${name}`;
}

const ROOM = `
df -Pk /data | awk 'NR == 2 { print $1; print $4 }'
du -sk /data/* /data/.[!.]* 2>/dev/null | awk '$2 !~ "^/data/(aside-[0-9]+|vedette)$" { sum += $1 } END { print sum + 0 }'
for dir in /data/aside-*; do [ ! -d "$dir" ] || echo "$dir"; done
`;

/** A loop that does this with each `$file` that is the node's data. */
const forData = (command: string) => `for file in /data/* /data/.[!.]*; do
  [ -e "$file" ] || continue
  case $file in /data/aside-* | /data/vedette) ;; *) ${command} ;; esac
done`;

const SET_ASIDE = `mkdir -p "/data/aside-$1" && ${forData('mv "$file" "/data/aside-$1/" || exit 1')}`;

const KEEP_ASIDE = `
${forData('mkdir -p "/data/aside-$1" && cp -al "$file" "/data/aside-$1/" || exit 1')}
[ ! -d "/data/aside-$1" ] || echo kept
`;

/** `.returning` says that what lay in its place is gone, so that a second attempt deletes none of what is back. */
const TAKE_BACK = `
from="/data/aside-$1"
[ -d "$from" ] || exit 0
if [ "$2" = false ] && [ ! -e "$from/.returning" ]; then
  ${forData('rm -rf "$file" || exit 1')}
  : >"$from/.returning" || exit 1
fi
for file in "$from"/* "$from"/.[!.]*; do
  [ -e "$file" ] && [ "$file" != "$from/.returning" ] || continue
  mv "$file" /data/ || exit 1
done
rm -rf "$from"
`;

const DELETE_ASIDE = `
for dir in /data/aside-*; do
  case $dir in *[!0-9] | *-) ;; *) rm -rf "$dir" || exit 1 ;; esac
done
`;

const HELD = forData('echo "$file"');

/**
 * The manifest last, for whoever finds it takes the others for whole. One that was written anew meanwhile names files that were not
 * there yet: then all of it is done again.
 */
const HOLD_ALL = `
mkdir -p -m 700 "$2"
second() { ln -f "$1" "$2/$3\${1##*/}" || [ ! -e "$1" ]; }
for try in 1 2 3 4 5; do
  was=$(cat "$1"/*.manifest 2>/dev/null)
  for f in "$1"/*; do case $f in *.manifest) ;; *) second "$f" "$2" "$3" || exit 1 ;; esac; done
  for f in "$1"/*.manifest; do [ ! -e "$f" ] || second "$f" "$2" "$3" || exit 1; done
  [ "$was" != "$(cat "$2/$3"*.manifest 2>/dev/null)" ] || exit 0
done`;
