import GithubSlugger from "github-slugger";
import { marked, type Token, type Tokens } from "marked";
import { format } from "oxfmt";
import STYLE from "../.oxfmtrc.json" with { type: "json" };

/** The links, headings and code of a parsed Markdown document. */
export interface MarkdownPage {
  /** The targets of links and images, exactly as written. */
  links: string[];
  /** The heading anchors, as GitHub generates them. */
  anchors: Set<string>;
  headings: { level: number; text: string }[];
  code: CodeSnippet[];
}

export interface CodeSnippet {
  /** The language of a code block, empty if it has none; null for inline code. */
  language: string | null;
  text: string;
}

/** Formats Markdown the same way as `npm run format`. */
export async function formatMarkdown(markdown: string): Promise<string> {
  return (await format("page.md", markdown, STYLE)).code;
}

/** Parses a Markdown document into its links, headings, anchors and code. */
export function parseMarkdownPage(markdown: string): MarkdownPage {
  const page: MarkdownPage = { links: [], anchors: new Set(), headings: [], code: [] };
  const slugger = new GithubSlugger();
  void marked.walkTokens(marked.lexer(markdown), (token) => {
    if (isTokenType(token, "link") || isTokenType(token, "image")) page.links.push(token.href);
    if (isTokenType(token, "code")) page.code.push({ language: token.lang ?? "", text: token.text });
    if (isTokenType(token, "codespan")) page.code.push({ language: null, text: token.text });
    if (!isTokenType(token, "heading")) return;
    const text = toPlainText(token.tokens);
    page.headings.push({ level: token.depth, text });
    page.anchors.add(slugger.slug(text));
  });
  return page;
}

interface TokenTypes {
  link: Tokens.Link;
  image: Tokens.Image;
  code: Tokens.Code;
  codespan: Tokens.Codespan;
  heading: Tokens.Heading;
}

function isTokenType<Kind extends keyof TokenTypes>(token: Token, kind: Kind): token is TokenTypes[Kind] {
  return token.type === kind;
}

/** Returns the text of inline tokens without code, link or emphasis markup. */
function toPlainText(tokens: readonly Token[]): string {
  return tokens
    .map((token) =>
      "tokens" in token && token.tokens !== undefined
        ? toPlainText(token.tokens)
        : "text" in token
          ? token.text
          : token.raw,
    )
    .join("");
}
