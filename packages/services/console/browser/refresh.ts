import { visit } from './visit.ts'

/** A page that takes long is asked for less often, so that one that stays open costs the console at most a part of its time. */
const PAUSE = 4

let timer = 0

/** Asks again as often as the page wants it, while somebody looks at it and does not fill in the form of a change. */
export function refreshAgain(tookMs = 0): void {
  clearTimeout(timer)
  const every = Number(document.getElementById('main')?.dataset['refresh'])
  if (every > 0) timer = setTimeout(() => void refresh(), Math.max(every, PAUSE * tookMs))
}

async function refresh(): Promise<void> {
  const begunMs = performance.now()
  if (!document.hidden && !isBusy()) await visit(location.href, 'refresh')
  refreshAgain(performance.now() - begunMs)
}

/** What a change will do must stay as the person has seen it. */
function isBusy(): boolean {
  const change = 'main form:focus-within[method=post]:not([data-changes-nothing])'
  return document.querySelector(`${change}, main :popover-open`) !== null
}
