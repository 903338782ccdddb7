import {
  countText,
  durationText,
  html,
  type Markup,
  type MarkupPart,
  momentText,
  pluralize,
  sizeText,
} from '@millrace/base'
import type { PageRequest } from '../../page.ts'
import { renderNotes } from '../../result-notes.ts'
import { MATCHES_PER_PAGE, type MessagesUrl } from './messages-url.ts'
import { recordData, recordRows } from './record-rows.ts'
import type { SearchJob } from './search-job.ts'

/** Renders a search's progress and matches. */
export async function searchResults(
  job: SearchJob,
  address: MessagesUrl,
  { nowMs }: PageRequest,
): Promise<{ readonly shown: Markup; readonly data: object; readonly isRunning: boolean }> {
  const { problem, isRunning } = job
  const { found, isDone, readRecords, totalRecords, readBytes, totalBytes, oldestMs, notes } = job.state
  const caption = [renderHeading(job), ' ', renderProgress(job, nowMs), ' ', renderControl(job, address)]
  job.shown()
  // The search keeps running during this await, so use only the state that was read above.
  const records = await job.decoder.decodeAll(found)
  return {
    isRunning,
    shown: html`${problem !== null && html`<p class="note err" role="alert">${problem.message} ${problem.fix}</p>`}
    ${renderNotes(notes)}
    ${
      records.length === 0
        ? html`<p class="search">${caption}</p>
            ${isDone && job.isText && html`<p class="foot">${textHint(address.filter)}</p>`}`
        : recordRows(records, { address, nowMs, caption, isStill: true })
    }`,
    data: {
      search: { isRunning, isDone, readRecords, totalRecords, readBytes, totalBytes, oldestMs, notes, problem },
      found: records.map(recordData),
    },
  }
}

/** Explains why a search for text may have found nothing. Text that resembles a condition was probably meant as one. */
function textHint(text: string): Markup {
  const [, field, sign = '', value = ''] = /^"?([a-z_][\w.]*)"?\s*(:|[<>!=]=?|<>)\s*(\S.*?),?$/i.exec(text) ?? []
  const exact = 'This searched for exactly that text, with its spaces and its upper and lower case.'
  if (field === undefined) return html`${exact}`
  const literal = /^(?:-?[\d.]+|true|false|null|'.*')$/.test(value)
    ? value
    : `'${value.replace(/^"(.*)"$/, '$1').replaceAll("'", "''")}'`
  return html`${exact} To compare a field, write <code>value.${field} ${sign === ':' ? '=' : sign} ${literal}</code>.`
}

function renderHeading({ state: { found, isDone, readRecords, totalRecords, withoutLeader } }: SearchJob): Markup {
  const count = found.length === 0 ? 'nothing' : countText(found.length)
  if (isDone)
    return html`<b>Searched ${withoutLeader.length === 0 ? 'all' : 'the other partitions'}, ${count} found</b>`
  // Cap at 99 %, so that only a finished search shows 100 %.
  const percent = totalRecords === 0 ? 0 : Math.min(99, Math.floor((100 * readRecords) / totalRecords))
  return html`<b>Searched ${percent} %, ${count} found</b>`
}

function renderProgress({ state, isRunning, leftMs }: SearchJob, nowMs: number): Markup {
  const { readRecords, totalRecords, readBytes, totalBytes, oldestMs, isDone } = state
  if (isDone) return html`<small>${pluralize(totalRecords, 'record')}, ${sizeText(readBytes)}</small>`
  const parts = [
    totalBytes === 0 ? null : `${sizeText(readBytes)} of ${sizeText(totalBytes)}`,
    oldestMs === null ? null : `back to ${momentText(oldestMs, nowMs)}`,
    !isRunning || leftMs === null ? null : `${durationText(leftMs)} left`,
  ]
  return html`<small
    ><progress value="${readRecords}" max="${Math.max(1, totalRecords)}" aria-label="Searched"></progress> ${parts
      .filter((part) => part !== null)
      .join(', ')}</small
  >`
}

function renderControl(
  { state: { found, isDone }, isRunning, isFull }: SearchJob,
  { with: link }: MessagesUrl,
): MarkupPart {
  if (isDone) return null
  if (isRunning) return html`<a class="link" href="${link({ search: 'stopped' })}">Stop</a>`
  if (isFull) return html`<small>Narrow the search to see other matches.</small>`
  const wanted = MATCHES_PER_PAGE * (1 + Math.floor(found.length / MATCHES_PER_PAGE))
  return html`<a class="link" href="${link({ search: null, found: wanted })}">Continue</a>`
}
