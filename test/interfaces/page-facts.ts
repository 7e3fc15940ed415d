// Reads facts from the pages in docs/reference/.

/** A table row: its cells by column title, and the code in its first cell. */
export interface Row {
  names: string[];
  cells: Record<string, string | undefined>;
}

/** The text below a heading, up to the next heading of any level. */
export interface Section {
  title: string;
  rows: Row[];
  /** The text outside tables and code blocks. */
  prose: string;
}

export const listMatches = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, group = ""]) => group);
export const listCode = (text = "") => listMatches(text, /`([^`]+)`/g);

const splitCells = (line: string) =>
  line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim());

function parseTable(table: string): Row[] {
  const [titles = [], , ...rows] = table.trim().split("\n").map(splitCells);
  return rows.map((cells) => ({
    names: listCode(cells[0]),
    cells: Object.fromEntries(titles.map((title, index) => [title, cells[index]])),
  }));
}

export function parseSections(page: string): Section[] {
  const tablePattern = /((?:^\|.*\n)+)/gm;
  const [, ...sections] = page.replaceAll(/^```[^]*?^```/gm, "").split(/^#{2,} /m);
  return sections.map((text) => ({
    title: text.slice(0, text.indexOf("\n")),
    rows: listMatches(text, tablePattern).flatMap(parseTable),
    prose: text.slice(text.indexOf("\n")).replaceAll(tablePattern, ""),
  }));
}

/** Lists each command, and the numbers of arguments that it accepts. */
export function listCommands(page: string): string[] {
  return listMatches(page, /^Usage: `vedette ([^`]+)`/gm).flatMap((usage) => {
    const [name, ...placeholders] = usage.split(/ (?=[<[])/);
    const required = placeholders.filter((each) => each.startsWith("<")).length;
    const counts = [...Array(placeholders.length + 1).keys()].slice(required).map(String);
    if (usage.includes("...")) counts.push("several");
    return counts.map((count) => `command ${name}: ${count} argument${count === "1" ? "" : "s"}`);
  });
}

/** Lists each spelling of each option, and whether it takes a value. The command of a global option is `*`. */
export function listOptions(page: string): string[] {
  return parseSections(page).flatMap(({ title, rows }) => {
    const command = title === "Global options" ? "*" : title.replace("vedette ", "");
    const options = rows.flatMap(({ names }) => names).filter((name) => name.startsWith("-"));
    return options.flatMap((option) => {
      const forms = [
        ...(option.includes("<") ? [] : ["without a value"]),
        ...(/[<[]/.test(option) ? ["with a value"] : []),
      ];
      return listMatches(option, /(?:^|, )(-[\w-]+)/g).flatMap((flag) =>
        forms.map((form) => `command ${command} ${flag}: ${form}`),
      );
    });
  });
}

/** Lists the default of each section and key, and the default Redis directives. The images may change in any release. */
export function listConfigDefaults(page: string): string[] {
  return parseSections(page).flatMap(({ title, rows, prose }) => {
    if (title === "images") return [];
    if (title === "Default Redis directives")
      return [
        ...listMatches(prose, /^- `(.+)`$/gm).map((line) => `directive ${line.replace(" ", ": default ")}`),
        ...rows.flatMap(({ names: [preset], cells }) =>
          listCode(cells.Directives).map((line) => `directive ${line.replace(" ", `: ${preset} sets `)}`),
        ),
      ];
    return [
      ...listMatches(prose, /Default: `(.+?)`/g).map((value) => `config ${title}: default ${value}`),
      ...rows.flatMap(({ names: [key], cells: { Default: value } }) =>
        value === undefined || value === "required"
          ? []
          : [`config ${key}: default ${value.replaceAll("`", "") || "none"}`],
      ),
    ];
  });
}

/** Lists each endpoint with its parameters and status codes. */
export function listHttpEndpoints(page: string): string[] {
  return parseSections(page).flatMap(({ title, prose }) => {
    if (!/^[A-Z]+ `\//.test(title)) return [];
    const endpoint = `http ${title.replaceAll("`", "")}`;
    return [
      endpoint,
      ...listMatches(prose, /^- `(\w+)` \(query/gm).map((name) => `${endpoint}: parameter ${name}`),
      ...listMatches(prose, /^- Status (\d+)/gm).map((status) => `${endpoint}: status ${status}`),
    ];
  });
}

/** Lists the code of each finding. */
export function listFindingCodes(page: string): string[] {
  return listMatches(page, /^### ([A-Z\d_]+)$/gm).map((code) => `finding ${code}`);
}

/** Lists the supervisor's metrics with their types and labels, and the recorded series. */
export function listMetrics(page: string): string[] {
  return parseSections(page)
    .flatMap(({ rows }) => rows)
    .flatMap(({ names: [name], cells }) => {
      if (cells.Series !== undefined) return [`metric ${name}: recorded`];
      if (cells.Metric === undefined) return [];
      const labels = listCode(cells.Labels).map((label) => `label ${label}`);
      return [cells.Type, ...labels].map((property) => `metric ${name}: ${property}`);
    });
}

/** Lists the name of each alert. */
export function listAlerts(page: string): string[] {
  return listMatches(page, /^## (\w+)\n\nSeverity/gm).map((name) => `alert ${name}`);
}
