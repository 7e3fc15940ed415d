/** Additional CSS for console pages, served after `BASE_CSS`. Standalone reports do not include it. */
export const CONSOLE_PAGE_CSS = `
:root { --poor: light-dark(#8a5300, #f0b95c); --poor-bg: light-dark(#fdf0d8, #3f3015); }
.console main { max-width: 1240px; padding-top: 0; }
.bar { gap: 8px 24px; align-items: center; justify-content: flex-start; max-width: 1240px; margin: 0 auto; padding: 14px 20px; }
.bar strong { font-size: 17px; overflow-wrap: anywhere; }
.pages { display: flex; flex-wrap: wrap; gap: 2px; margin: 0 auto 0 0; font-size: 15px; }
.pages a { padding: 5px 10px; border-radius: 8px; color: var(--soft); text-decoration: none; }
.pages a:hover { color: var(--ink); } .pages [aria-current] { background: var(--neutral-bg); color: var(--ink); font-weight: 650; }
button, .do { display: inline-block; padding: 7px 14px; border: 1px solid var(--soft); border-radius: 8px; background: var(--card); color: var(--ink); font: inherit; text-decoration: none; cursor: pointer; }
button:hover, .do:hover { border-color: var(--ink); } :focus-visible { outline: 3px solid var(--accent); outline-offset: 2px; }
.do { padding: 3px 10px; font-size: 14px; }
.job-menu { width: min(360px, calc(100vw - 24px)); max-height: calc(100vh - 76px); overflow: auto; padding: 8px; border: 1px solid var(--line); border-radius: 12px; background: var(--card); color: var(--ink); }
.job-menu:popover-open { position: fixed; inset: 62px max(20px, calc(50vw - 600px)) auto auto; margin: 0; box-shadow: 0 12px 40px rgb(0 0 0 / .25); }
.job-menu a { display: block; padding: 7px 12px; border-radius: 8px; color: inherit; text-decoration: none; line-height: 1.35; }
.job-menu a:hover, .job-menu a:focus { background: var(--neutral-bg); } .job-menu b { font-weight: 650; } .job-menu small { display: block; color: var(--soft); font-size: 13px; }
.viewer .do { display: none; }

.console h1 { padding: 18px 24px 20px; border-radius: 14px; background: var(--neutral); color: var(--card); font-size: clamp(30px, 4.4vw, 54px); line-height: 1.1; }
.console h1 small { display: block; margin-top: .35em; font-size: max(17px, .44em); line-height: 1.3; font-weight: 500; letter-spacing: 0; }
.console h1.good { background: var(--good); } .console h1.bad { background: var(--bad); } .console h1.poor { background: var(--poor); }
.console h1.title { padding: 0; background: none; color: inherit; font-size: 23px; }
.board { display: grid; gap: 24px; } .board .card { margin: 0; }
.picture { container-type: inline-size; margin: 22px 0; min-width: 0; } .board .picture { margin: 0; }
.board { margin-top: 24px; } .outlook { margin: 0 0 16px; font-size: 18px; line-height: 1.4; }

/* Tree layout, for narrow screens or many nodes. */
.cluster { font-size: 14px; line-height: 1.35; } .cluster ul { margin: 0; padding: 0; list-style: none; }
.box { min-width: 0; padding: .5em .9em .6em; border: 2px solid var(--soft); border-radius: .7em; background: var(--card); overflow-wrap: anywhere; }
.box { display: flex; flex-wrap: wrap; gap: 0 1em; align-items: baseline; justify-content: space-between; }
.box b { font-size: 1.1em; font-weight: 650; line-height: 1.3; } .box span { color: var(--soft); }
.box.good { border-color: var(--good); } .box.poor { border: 2px dashed var(--poor); } .box.bad { border: 4px double var(--bad); }
.box.poor span { color: var(--poor); } .box.bad span { color: var(--bad); font-weight: 650; }
.copies { --from: 2px solid var(--good); } .copies:has(> .bad) { --from: 2px dashed var(--bad); }
.copies li { --link: 2px solid var(--good); position: relative; display: flex; flex-direction: row-reverse; align-items: center; gap: .8em; margin-left: 1.2em; padding: .6em 0 0 1.4em; }
.copies li.broken { --link: 2px dashed var(--bad); }
.copies li::before { content: ""; position: absolute; left: 0; top: 0; bottom: 0; border-left: var(--from); } .copies li:last-child::before { bottom: calc(50% - .3em); }
.copies li::after { content: ""; position: absolute; left: 0; top: calc(50% + .3em); width: 1.4em; border-top: var(--link); }
.copies li .box { flex: 1; } .copies li small { width: 7.4em; flex: none; white-space: nowrap; color: var(--soft); font-size: 1em; } .copies .broken small { color: var(--bad); }
.votes { margin-top: 1.6em; } .votes p { margin: 0 0 .6em; color: var(--soft); } .votes ul { display: grid; gap: .6em; }
@container (min-width: 600px) {
  .many { display: grid; grid-template-columns: 3fr 2fr; gap: 2.4em; } .many .votes { margin: 0; }
  .cluster:not(.many) { text-align: center; } .cluster:not(.many) .box { display: block; } .cluster:not(.many) .box > * { display: block; }
  .cluster:not(.many) .copies > .box { width: fit-content; min-width: 15em; margin: 0 auto; }
  .cluster:not(.many) .copies ul { display: flex; justify-content: center; position: relative; padding-top: 1em; }
  .cluster:not(.many) .copies ul::before { content: ""; position: absolute; top: 0; left: 50%; height: 1em; border-left: var(--from); margin-left: -1px; }
  .cluster:not(.many) .copies li { flex: 1 1 0; max-width: 17em; min-width: 0; flex-direction: column; align-items: stretch; gap: 0; margin: 0; padding: 0 .5em; }
  .cluster:not(.many) .copies li::before { left: 0; right: 0; bottom: auto; border: 0; border-top: var(--from); }
  .cluster:not(.many) .copies li:first-child::before { left: calc(50% - 1px); } .cluster:not(.many) .copies li:last-child::before { right: calc(50% - 1px); }
  .cluster:not(.many) .copies li::after { left: calc(50% - 1px); top: 0; width: 0; height: 3.2em; border: 0; border-left: var(--link); }
  .cluster:not(.many) .copies li small { z-index: 1; width: auto; margin: .9em auto .95em; padding: 0 .5em; background: var(--page); line-height: 1.35; }
  .cluster:not(.many) .votes ul { display: flex; justify-content: center; gap: 1em; } .cluster:not(.many) .votes li { flex: 1 1 0; max-width: 16em; min-width: 0; }
}
.wall main { max-width: none; padding: 20px 20px 0; } .wall h1 { padding: .3em .5em .35em; font-size: min(7.4vw, 12vh); }
.wall .outlook { font-size: max(18px, min(2.4vw, 4vh)); } .wall .cluster { font-size: max(14px, min(1.5vw, 2.5vh)); } .wall .many { font-size: max(12px, min(1.4vw, 1.6vh)); }

.findings { margin: 0; padding: 0; list-style: none; }
.findings li { margin: 16px 0 0; padding: 0 0 0 14px; border-left: 4px solid var(--line); overflow-wrap: anywhere; }
.findings .good { border-color: var(--good); } .findings .bad { border-color: var(--bad); } .findings .poor { border-color: var(--rejecting-writes); }
.findings .severity { margin-right: 2px; text-transform: uppercase; font-size: 12px; letter-spacing: .04em; } .findings .bad .severity { color: var(--bad); } .findings .poor .severity { color: var(--poor); }
.findings p { margin: 4px 0 6px; color: var(--soft); }
.console code, .plain-page code { padding: 1px 5px; border-radius: 5px; background: var(--neutral-bg); color: var(--ink); user-select: all; overflow-wrap: anywhere; }
.code { color: var(--soft); font-size: 13px; }
.graphs { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(340px, 100%), 1fr)); gap: 24px 28px; }
figure { margin: 0; } figcaption { font-weight: 600; font-size: 15px; } figure .legend { gap: 0 14px; }
.lines { display: block; width: 100%; } .lines text { fill: var(--soft); font-size: 11px; }
.lines path, .legend path { fill: none; stroke-width: 2; } .legend path { stroke-width: 3; } figure .legend svg { width: 22px; height: 8px; }
.line0 { stroke: light-dark(#0072b2, #56b4e9); } .line1 { stroke: #e69f00; stroke-dasharray: 7 2; } .line2 { stroke: #009e73; stroke-dasharray: 3 2; }
.line3 { stroke: #cc79a7; stroke-dasharray: 9 2 2 2; } .line4 { stroke: #d55e00; } .line5 { stroke: var(--ink); stroke-dasharray: 1 2; }
.line6 { stroke: #7f6bd9; stroke-dasharray: 5 5; } .line7 { stroke: #8a8a00; stroke-dasharray: 12 3; } .line8 { stroke: var(--soft); }
main.plain-page { width: min(46rem, 100% - 24px); margin: 6vh auto 24px; padding: 28px 32px 32px; border: 1px solid var(--line); border-radius: 14px; background: var(--card); }
.plain-page h1 { font-size: 26px; } .plain-page h1 small { display: block; margin-top: 6px; color: var(--soft); font-size: 17px; font-weight: 500; letter-spacing: 0; } .plain-page h1.good { color: var(--good); } .plain-page h1.bad { color: var(--bad); }
nav.plain-page { width: min(46rem, 100% - 24px); margin: 0 auto 48px; padding: 0 32px; }
.plain-page p { margin-top: 14px; } .plain-page ul { padding-left: 18px; } .plain-page li { margin: 10px 0; }
.plain-page label { display: block; margin: 16px 0; font-weight: 600; }
.plain-page input:not([type=hidden]), select { display: block; width: 100%; max-width: 24rem; margin-top: 5px; padding: 9px 11px; border: 1px solid var(--soft); border-radius: 8px; background: var(--card); color: var(--ink); font: inherit; font-weight: 400; }
.plain-page button { padding: 9px 18px; border-color: var(--accent); background: var(--accent); color: var(--card); font-weight: 650; }
.plain-page [action="/logout"] button { border-color: var(--soft); background: none; color: var(--ink); font-weight: 400; }
.plain-page pre { white-space: pre-wrap; overflow-wrap: anywhere; padding: 14px 16px; border: 1px solid var(--line); border-radius: 10px; background: var(--page); font-size: 14px; } .question { font-weight: 600; }
.refused { padding: 10px 14px; border-left: 4px solid var(--bad); background: var(--bad-bg); white-space: pre-line; }
#lost code { background: none; color: inherit; } #lost { position: sticky; bottom: 0; z-index: 2; margin: 0; padding: 14px 20px; background: var(--bad); color: var(--card); font-weight: 650; }
.console main > .card:first-child { margin-top: 0; } .legend { margin-bottom: 10px; }
.phone { display: none; }
@media (min-width: 1000px) {
  .board { grid-template-columns: minmax(0, 1fr) 380px; align-items: start; } .board .picture { grid-area: 1 / 1; } .board .tasks { grid-area: 1 / 2; }
  .board:has(.many) { display: block; } .board:has(.many) > * + * { margin-top: 24px; }
}
@media (max-width: 700px) {
  .bar { padding: 10px 12px; gap: 4px 12px; justify-content: space-between; } .pages { order: 3; width: 100%; gap: 0; justify-content: space-between; } .pages a { padding: 5px 6px; font-size: 14px; }
  .job-menu:popover-open { inset: 56px 12px auto auto; } .pages [href="/wall"] { display: none; }
  main.plain-page { margin-top: 12px; padding: 18px 16px 22px; } nav.plain-page { padding: 0 4px; }
  .console h1 { padding: 14px 16px 16px; }
  .roomy { display: none; } .phone { display: block; } .phone .chart { min-width: 0; }
}
`;
