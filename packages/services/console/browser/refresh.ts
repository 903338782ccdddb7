import { visit } from './visit.ts'

/**
 * The minimum refresh interval, as a multiple of the time that the last refresh took. It keeps an open tab from
 * overloading the server.
 */
const PAUSE = 4

let timer = 0

/** Refreshes at the page's interval, while the page is visible and no change form is being filled in. */
export function refreshAgain(tookMs = 0): void {
  clearTimeout(timer)
  if (intervalMs() > 0) timer = setTimeout(() => void refresh(), Math.max(intervalMs(), PAUSE * tookMs))
}

/** The page's refresh interval, or 0 if it must not be refreshed. */
function intervalMs(): number {
  return Number(document.getElementById('main')?.dataset['refresh'] ?? 0)
}

export async function refresh(): Promise<void> {
  const begunMs = performance.now()
  if (intervalMs() > 0 && !document.hidden && !isBusy()) await visit(location.href, 'refresh')
  refreshAgain(performance.now() - begunMs)
}

/**
 * Whether the user has a popover open, or is filling in a form that changes something. A refresh must not alter the
 * preview that they are about to confirm.
 */
function isBusy(): boolean {
  const change = 'main form:focus-within[method=post]:not([data-changes-nothing])'
  return document.querySelector(`${change}, main :popover-open`) !== null
}
