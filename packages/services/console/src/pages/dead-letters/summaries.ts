// Counts dead letters for the summaries on other pages.
import { countText, html, type Markup, pluralize } from '@millrace/base'
import type { DeadLetterList } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { toProblem } from '../failures.ts'
import { VisitorJobs } from '../jobs/visitor-jobs.ts'
import { nameLink, type PageRequest } from '../page.ts'
import type { Call } from './job.ts'
import { getOrStart, type Scan, SCAN_LIMITS } from './scans.ts'
import { findRun } from './send-back.ts'
import { findTopics } from './topics-page.ts'

/**
 * The scan limits for summaries. Summaries appear on pages that stay open for hours, so their scans are smaller and
 * less frequent than those of the dead letter page.
 */
const MAX_OFFSETS = 10_000
const MAX_TOPICS = 10
const FRESH_MS = 30_000

export interface DeadLetterSummary {
  readonly topic: string
  readonly total: number
  /** The number of dead letters that can be sent back. */
  readonly waiting: number
  /** Whether the topic may have more dead letters than were counted. */
  readonly isPartial: boolean
  /** The reason why counting failed, or null. */
  readonly problem: string | null
}

const scans = new VisitorJobs<Scan<readonly DeadLetterSummary[]>>(SCAN_LIMITS)

/**
 * Counts the dead letters in all known dead letter topics, with the user's own client. Returns null until the scan has
 * a result.
 *
 * With `group`, it counts only that group's dead letters, and also scans the group's own dead letter topic.
 */
export async function summarize(
  request: PageRequest,
  group?: { readonly name: string; readonly topic: string | null },
): Promise<readonly DeadLetterSummary[] | null> {
  const known = (await findTopics(request)).filter(({ records }) => records !== 0).map(({ name }) => name)
  const topics = [...new Set([group?.topic ?? '', ...known])].flatMap((name) => request.snapshot.topics.get(name) ?? [])
  const rest = topics.splice(MAX_TOPICS).map(({ name }) => uncounted(name, 'Only the largest topics are counted.'))
  return (await scanTopics(request, topics, group?.name ?? null))?.concat(rest) ?? null
}

async function scanTopics(
  request: PageRequest,
  topics: readonly TopicState[],
  group: string | null,
): Promise<readonly DeadLetterSummary[] | null> {
  if (topics.length === 0) return []
  const { deadLetters } = request.visitor.client
  const call: Call<DeadLetterSummary[]> = async (options) => {
    const summaries: DeadLetterSummary[] = []
    for (const { name, partitions } of topics)
      try {
        const last = Math.ceil(MAX_OFFSETS / partitions.length)
        summaries.push(toSummary(await deadLetters.list(name, { ...options, last }), group))
      } catch (error) {
        options.signal?.throwIfAborted()
        summaries.push(uncounted(name, toProblem(error).message))
      }
    return summaries
  }
  const key = [group, ...topics.map(({ name, id }) => `${name} ${id} ${findRun(request, id)?.endedMs}`).toSorted()]
  // Starting a scan fails if too many are running. The next page refresh tries again.
  const scan = await getOrStart(scans, request, { key, call, freshMs: FRESH_MS }).catch(() => null)
  return scan?.shown.result ?? null
}

function uncounted(topic: string, problem: string): DeadLetterSummary {
  return { topic, total: 0, waiting: 0, isPartial: true, problem }
}

function toSummary(list: DeadLetterList, group: string | null): DeadLetterSummary {
  const counts = group === null ? [list] : list.causes.filter(({ failedIn }) => failedIn === group)
  return {
    topic: list.topic,
    total: counts.reduce((sum, { total }) => sum + total, 0),
    waiting: counts.reduce((sum, { waiting }) => sum + waiting, 0),
    isPartial: list.unread > 0 || (group !== null && list.ungrouped > 0),
    problem: list.sentUnknown,
  }
}

/** Renders the overview's note about waiting dead letters, or nothing if there are none. */
export function waitingNote(summaries: readonly DeadLetterSummary[]): Markup {
  const unknown = uncountedText(summaries)
  const counts = summaries
    .filter(({ waiting, problem }) => waiting > 0 && problem === null)
    .map(
      ({ topic, waiting, isPartial }, at) =>
        html`${at > 0 && ', '}${isPartial && 'at least '}${countText(waiting)} in ${nameLink('dead-letters', topic)}`,
    )
  if (counts.length === 0 && unknown === null) return html``
  return html`<p class="note gap">
    ${counts.length > 0 && html`Dead letters are waiting to be sent back: ${counts}.`} ${unknown}
  </p>`
}

export function uncountedText(summaries: readonly DeadLetterSummary[]): Markup | null {
  const count = summaries.filter(({ problem }) => problem !== null).length
  return count === 0 ? null : html`Not counted: <a href="/dead-letters">${pluralize(count, 'dead letter topic')}</a>.`
}
