import { visit } from './visit.ts'

/**
 * The minimum refresh interval, as a multiple of the time that the last refresh took. It keeps an open tab from
 * overloading the server.
 */
const PAUSE = 4
/** The longest pause while a job runs. The console stops a job whose page has not been requested for 10 seconds. */
const MAX_JOB_PAUSE_MS = 3_000

let timer = 0

/** Schedules the next refresh, at the page's interval. */
export function refreshAgain(tookMs = 0): void {
  clearTimeout(timer)
  const pauseMs = Math.min(PAUSE * tookMs, awaitsJob() ? MAX_JOB_PAUSE_MS : Infinity)
  if (intervalMs() > 0) timer = setTimeout(() => void refresh(), Math.max(intervalMs(), pauseMs))
}

/** Whether the page shows a running job, such as a query. */
function awaitsJob(): boolean {
  return document.querySelector('main[data-job]') !== null
}

/** The page's refresh interval, or 0 if it must not be refreshed. */
function intervalMs(): number {
  return Number(document.getElementById('main')?.dataset['refresh'] ?? 0)
}

/** Refreshes the page, unless a change form is being filled in. A hidden page is refreshed only for its job. */
export async function refresh(): Promise<void> {
  const begunMs = performance.now()
  if (intervalMs() > 0 && (!document.hidden || awaitsJob()) && !isBusy()) await visit(location.href, 'refresh')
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
