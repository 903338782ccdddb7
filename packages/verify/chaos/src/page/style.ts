/**
 * The style sheet of the page, for light mode, dark mode and print. The classes of the timeline are set by
 * `timeline.ts`.
 */
export const STYLE = `
:root {
  color-scheme: light dark;
  --text: light-dark(#1c2430, #dfe5ee);
  --soft: light-dark(#5d6878, #93a0b3);
  --page: light-dark(#f6f7f9, #12161c);
  --card: light-dark(#ffffff, #1a2028);
  --edge: light-dark(#dde2e9, #2c3541);
  --good: light-dark(#18794e, #4cc38a);
  --bad: light-dark(#c4292f, #ff7b7f);
  --unsure: light-dark(#b7791f, #e0a63c);
  --own: light-dark(#fdf1d3, #3a3118);
  --kind-0: light-dark(#3a6fd8, #5b8cf0);
  --kind-1: light-dark(#7cb7e8, #3f6f9e);
  --kind-2: light-dark(#2a9d8f, #35b5a5);
  --kind-3: light-dark(#9a7bd0, #a88be0);
  --kind-4: light-dark(#c9b8e8, #6b578f);
  --kind-5: light-dark(#a9b4c2, #6c7889);
  --kind-6: light-dark(#7d8896, #8b97a8);
  font: 15px/1.5 system-ui, -apple-system, 'Segoe UI', sans-serif;
  color: var(--text);
  background: var(--page);
}
body { max-width: 1320px; margin: 0 auto; padding: 28px 24px 60px }
h1 { font-size: 26px; line-height: 1.25; margin: 0 0 6px; font-weight: 650 }
h1::before { content: ''; display: inline-block; width: 14px; height: 14px; border-radius: 50%; margin-right: 12px; background: var(--good) }
h1.unsure::before { background: var(--unsure) }
h1.bad::before { background: var(--bad) }
h2 { font-size: 17px; margin: 0 0 10px; font-weight: 620 }
p { margin: 0 0 6px }
.soft, caption { color: var(--soft) }
code, pre, .mono td { font: 12.5px/1.5 ui-monospace, 'SF Mono', Menlo, Consolas, monospace }
code { background: var(--card); border: 1px solid var(--edge); border-radius: 4px; padding: 2px 6px }
section { background: var(--card); border: 1px solid var(--edge); border-radius: 10px; padding: 18px 20px; margin-top: 18px }
.head { display: flex; flex-wrap: wrap; gap: 6px 18px; align-items: baseline; margin-bottom: 10px }
.head h2 { margin: 0 }
button, select { font: inherit; font-size: 13px; color: inherit; background: var(--page); border: 1px solid var(--edge); border-radius: 6px; padding: 3px 10px; cursor: pointer }
button:hover { border-color: var(--soft) }
button[aria-pressed='true'] { background: var(--own); border-color: var(--unsure) }
.key { font-size: 13px; color: var(--soft); white-space: nowrap }
.key::before { content: ''; display: inline-block; width: 10px; height: 10px; border-radius: 2px; margin-right: 6px; background: var(--dot) }

.violations { max-height: 330px; overflow: auto }
.violation { display: grid; grid-template-columns: 1fr auto; gap: 4px 16px; padding: 12px 10px 12px 0; border-top: 1px solid var(--edge) }
.violation:first-of-type { border-top: 0; padding-top: 0 }
.violation p { margin: 0; overflow-wrap: anywhere }
.violation strong { color: var(--bad) }
.violation button { align-self: start }
.violation pre { grid-column: 1 / -1; margin: 0; color: var(--soft); white-space: pre-wrap; overflow-wrap: anywhere }

#timeline { cursor: crosshair; user-select: none; touch-action: pan-y }
#timeline svg { display: block }
#timeline text { font-size: 11.5px; fill: var(--soft); paint-order: stroke; stroke: var(--card); stroke-width: 3px }
#timeline .row { text-anchor: end }
#timeline .time, #timeline .gap-time { text-anchor: middle }
#timeline .gap-time { fill: var(--bad); font-weight: 600 }
#timeline .gap { fill: var(--bad); opacity: 0.13 }
#timeline .bar { fill: var(--text); stroke: none; pointer-events: none }
#timeline .fault { fill: var(--unsure); opacity: 0.45 }
#timeline .severe { fill: var(--bad) }
#timeline .grid { stroke: var(--edge) }
#timeline .base { stroke: var(--soft) }
#timeline .healed { stroke: var(--good); stroke-dasharray: 4 3 }
#timeline .goal { stroke: var(--soft); stroke-dasharray: 4 3 }
#timeline .slowest { fill: none; stroke: var(--text); stroke-width: 1.2 }
#timeline .median { fill: none; stroke: var(--kind-0); stroke-width: 1.5 }
#timeline .mark { stroke: var(--bad); stroke-width: 1.5 }
${Array.from({ length: 7 }, (_, at) => `.kind-${at} { fill: var(--kind-${at}) }`).join('\n')}
.lost-0 { fill: var(--bad) }
.lost-1 { fill: var(--unsure) }

.scroll { max-height: 460px; overflow: auto; border: 1px solid var(--edge); border-radius: 6px }
table { border-collapse: collapse; width: 100%; font-size: 13.5px }
th { position: sticky; top: 0; background: var(--card); text-align: left; font-weight: 600; color: var(--soft); box-shadow: inset 0 -1px var(--edge) }
th, td { padding: 4px 12px; vertical-align: top }
td { border-top: 1px solid var(--edge); overflow-wrap: anywhere }
.number { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap }
.mono td:nth-child(-n + 6) { white-space: nowrap }
.fail td:nth-child(6), .none { color: var(--bad); font-weight: 600 }
.info td:nth-child(6) { color: var(--unsure); font-weight: 600 }
.own td { background: var(--own) }

@media print {
  :root { color-scheme: light; background: none; font-size: 11px }
  body { padding: 0; max-width: none }
  section { break-inside: auto; border: 0; padding: 0 }
  button, select, label { display: none }
  .scroll, .violations { max-height: none; overflow: visible; border: 0 }
  tr, .violation { break-inside: avoid }
}
`
