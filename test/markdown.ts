import GithubSlugger from "github-slugger";
import { marked, type Token, type Tokens } from "marked";
import { format } from "oxfmt";
import STYLE from "../.oxfmtrc.json" with { type: "json" };

/** The parts of a Markdown document that the tests ask for. */
export interface Page {
  /** Where links and images lead to, as they are written. */
  links: string[];
  /** Of its headings, as GitHub makes them. */
  anchors: Set<string>;
  headings: { level: number; text: string }[];
  code: Code[];
}

export interface Code {
  /** Of a block, empty when it has none; null for code within a sentence. */
  language: string | null;
  text: string;
}

/** As `npm run format` leaves it. */
export async function formatted(markdown: string): Promise<string> {
  return (await format("page.md", markdown, STYLE)).code;
}

export function readPage(markdown: string): Page {
  const page: Page = { links: [], anchors: new Set(), headings: [], code: [] };
  const slugger = new GithubSlugger();
  void marked.walkTokens(marked.lexer(markdown), (token) => {
    if (isOf(token, "link") || isOf(token, "image")) page.links.push(token.href);
    if (isOf(token, "code")) page.code.push({ language: token.lang ?? "", text: token.text });
    if (isOf(token, "codespan")) page.code.push({ language: null, text: token.text });
    if (!isOf(token, "heading")) return;
    const text = plain(token.tokens);
    page.headings.push({ level: token.depth, text });
    page.anchors.add(slugger.slug(text));
  });
  return page;
}

interface Kinds {
  link: Tokens.Link;
  image: Tokens.Image;
  code: Tokens.Code;
  codespan: Tokens.Codespan;
  heading: Tokens.Heading;
}

function isOf<Kind extends keyof Kinds>(token: Token, kind: Kind): token is Kinds[Kind] {
  return token.type === kind;
}

/** As it is read, without the marks of code, links and emphasis. */
function plain(tokens: readonly Token[]): string {
  return tokens
    .map((token) =>
      "tokens" in token && token.tokens !== undefined
        ? plain(token.tokens)
        : "text" in token
          ? token.text
          : token.raw,
    )
    .join("");
}
