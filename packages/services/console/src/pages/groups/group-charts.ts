import { pluralize, countText, durationText, html, type Markup } from '@millrace/base'
import type { Series } from '@millrace/diagnostics'
import { lineChart, type Mark, type Scale } from '../../charts/line-chart.ts'
import { historyWindow } from '../../charts/time-ticks.ts'
import { maxValue } from '../overview/charts.ts'
import type { PageRequest } from '../page.ts'
import { emptySection } from '../tables.ts'
import type { GroupDetails } from './group-reading.ts'
import { isTimeout } from './rebalances.ts'

const SECOND_MS = 1_000
const MINUTE_MS = 60 * SECOND_MS
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
/** Round durations for the grid lines of the time lag chart. */
const STEPS_MS = [
  ...[1, 2, 5, 10, 20, 30].map((count) => count * SECOND_MS),
  ...[1, 2, 5, 10, 20, 30].map((count) => count * MINUTE_MS),
  ...[1, 2, 4, 6, 12].map((count) => count * HOUR_MS),
]
const PROBLEM_MS = 10 * MINUTE_MS

/** Charts the group's lag over the last hour, in time and in records, and marks member timeouts. */
export function groupCharts(
  { name, rebalances }: Pick<GroupDetails, 'name' | 'rebalances'>,
  { history, snapshot }: Pick<PageRequest, 'history' | 'snapshot'>,
): Markup {
  if (snapshot.groups.get(name)?.hasHiddenTopics === true)
    return emptySection(
      'Consumer lag',
      'This page omits the topics of the group that you may not describe, and the history, which includes them.',
    )
  const [behind, unread] = [history.timeLag(name), history.offsetLag(name)]
  const [behindMs, count] = [lastValue(behind), lastValue(unread)]
  if (behindMs === null && count === null)
    return emptySection('Consumer lag', 'No history yet: the console has only just started to monitor this group.')
  const { takenMs: toMs } = snapshot
  const { fromMs, text: past } = historyWindow([behind, unread], toMs)
  const marks: readonly Mark[] = (rebalances ?? [])
    .filter(({ startedMs, causes }) => startedMs > fromMs && startedMs < toMs && causes.some(isTimeout))
    .map(({ startedMs }) => ({ atMs: startedMs, text: '' }))
  const range = { fromMs, toMs, nowMs: toMs, marks }
  const isOld = Number.isNaN(Array.from(unread.values).at(-1))
  const now = (text: string): string => (isOld ? 'unknown' : text)
  const tone = (behindMs ?? 0) >= PROBLEM_MS ? 'e' : 'a'
  return html`<h2>
      Consumer lag <small>age of the oldest unread record${marks.length > 0 && '; dotted: a member timed out'}</small>
    </h2>
    ${
      behindMs !== null &&
      lineChart({
        ...range,
        says: `Age of the oldest unread record in the ${past}: now ${now(durationText(behindMs))}, at most ${durationText(maxValue(behind))}`,
        scale: timeScale(maxValue(behind)),
        lines: [{ series: behind, text: now(durationText(behindMs)), tone }],
      })
    }
    ${
      count !== null &&
      lineChart({
        ...range,
        says: `Unread records in the ${past}: now ${now(countText(count))}, at most ${countText(maxValue(unread))}`,
        scale: countScale(maxValue(unread)),
        lines: [{ series: unread, text: now(pluralize(count, 'record')), tone }],
      })
    }`
}

/** Returns the last known value, or null if there are too few values to draw a line. */
function lastValue({ values }: Series): number | null {
  const known = Array.from(values).filter((value) => !Number.isNaN(value))
  return known.length < 2 ? null : (known.at(-1) ?? null)
}

/** Returns a scale with two grid lines at round durations, such as 20 and 40 minutes. */
export function timeScale(maxMs: number): Scale {
  const step = STEPS_MS.find((stepMs) => 2 * stepMs >= maxMs) ?? Math.ceil(maxMs / 2 / DAY_MS) * DAY_MS
  return { top: 2 * step, levels: [step, 2 * step].map((value) => ({ value, text: durationText(value) })) }
}

/** Returns a scale with two grid lines at round numbers, such as 4,000 and 8,000. */
export function countScale(max: number): Scale {
  const wanted = Math.max(1, max / 2)
  const size = 10 ** Math.floor(Math.log10(wanted))
  const step = ([1, 2, 4, 5, 10].find((factor) => factor * size >= wanted) ?? 10) * size
  return { top: 2 * step, levels: [step, 2 * step].map((value) => ({ value, text: countText(value) })) }
}
