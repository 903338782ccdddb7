import {
  countText,
  formatTimeInput,
  html,
  type Markup,
  type MarkupPart,
  momentText,
  namedCommand,
} from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { type DecodedRecord, leaderNotes, RecordDecoder } from '@millrace/query'
import { toProblem } from '../../failures.ts'
import { renderNotes } from '../../result-notes.ts'
import type { Page, PageRequest, PageView } from '../../page.ts'
import { problemNote } from '../problem-note.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'
import { COPIES, type CopyName } from './copies.ts'
import { invalidWriters } from './invalid-writers.ts'
import { type MessageList, readMessages } from './message-list.ts'
import { browseForm } from './browse-form.ts'
import { type MessagesUrl, MAX_ROWS, readMessagesUrl, ROWS } from './messages-url.ts'
import { openRecord } from './opened-record.ts'
import { recordPane } from './record-pane.ts'
import { renewSearch, searchBegunMs, searchFor } from './search-job.ts'
import { searchResults } from './search-results.ts'
import { recordData, recordRows } from './record-rows.ts'
import { markingOptions, REGISTRY_WAIT_MS } from '../../schemas/user-schemas.ts'

const LIVE_MS = 250
const SEARCHING_MS = 500
/** The number of rows in the unfiltered record list when it appears below search results. */
const FEW_ROWS = 15

/** Lists a topic's records, with the selected record in a side pane. */
export const messagesPage: Page = { path: '/topics/:topic', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const address = readMessagesUrl({ ...request, nowMs: searchBegunMs(request) })
  const options = {
    ...markingOptions(request),
    key: address.decoders.key ?? undefined,
    value: address.decoders.value ?? undefined,
  }
  // Searches use a strict decoder. If the user may not read a record's schema, the search then fails instead of
  // silently skipping the record.
  const strict = new RecordDecoder(options)
  const decoder = new RecordDecoder({ ...options, onForbidden: 'report' })
  const [search, list, pane] = await Promise.all([
    address.filter === ''
      ? null
      : renderOrExplain(request, () => renderSearch(topic, address, { request, decoder: strict })),
    renderOrExplain(request, () => renderList(topic, address, { request, decoder })),
    address.open === null ? null : renderOrExplain(request, () => renderPane(address, { request, decoder })),
  ])
  const problems = address.problems.map((problem) => html`<p class="note err" role="alert">${problem}</p>`)
  return topicView(topic, request, {
    tab: 'messages',
    main: html`${browseForm(topic, address)} ${problems} ${invalidWriters(topic, address, request.nowMs)}
      <div class="${pane === null ? 'gap' : 'with gap'}">
        <div>${search !== null && html`<div class="found">${search.shown}</div>`} ${list.shown}</div>
        ${pane?.shown ?? null}
      </div>`,
    data: {
      topic: topic.name,
      isRunning: search?.isRunning === true,
      problems: address.problems,
      invalidWrites: topic.invalidWrites,
      ...list.data,
      ...search?.data,
      open: pane?.data,
    },
    refreshMs: search?.isRunning === true ? SEARCHING_MS : address.start === 'live' ? LIVE_MS : Infinity,
    ...(address.problems.length > 0 && { status: 400 }),
  })
}

interface Shown {
  readonly shown: Markup
  readonly data: object
  /** Whether the page should keep refreshing. */
  readonly isRunning?: boolean
}

/** Renders a read error inline, so that the rest of the page stays usable. */
async function renderOrExplain(request: PageRequest, read: () => Promise<Shown>): Promise<Shown> {
  try {
    return await read()
  } catch (error) {
    return { shown: problemNote(error, 'read', request), data: toProblem(error) }
  }
}

interface Reading {
  readonly request: PageRequest
  readonly decoder: RecordDecoder
}

async function renderSearch(topic: TopicState, address: MessagesUrl, { request, decoder }: Reading): Promise<Shown> {
  await renewSearch(request, decoder, { topic, address })
  return searchResults(searchFor(request, decoder, { topic, address }), address, request)
}

async function renderList(topic: TopicState, address: MessagesUrl, { request, decoder }: Reading): Promise<Shown> {
  const { visitor, signal, nowMs } = request
  const { start, untilMs, partition, filter } = address
  const count = filter === '' ? address.rows : FEW_ROWS
  const list = await readMessages(visitor, { topic, start, untilMs, partition, count, signal })
  const records = await decoder.decodeAll(list.records, { waitMs: REGISTRY_WAIT_MS })
  const shown =
    records.length === 0
      ? emptyText(topic, address)
      : html`${recordRows(records, { address, nowMs, caption: renderCaption(address, nowMs) })}
        ${renderFooter(records, list, address)}`
  const notes = [...leaderNotes(topic.name, list.withoutLeader), ...list.notes]
  return {
    shown: html`${renderNotes(notes)} ${shown}`,
    data: { records: records.map(recordData), isFull: list.isFull, notes },
  }
}

function renderCaption({ start, untilMs, partition }: MessagesUrl, nowMs: number): MarkupPart {
  const where = partition === null ? 'of all partitions, by time' : `of partition ${partition}`
  if (start === 'newest')
    return html`Newest ${untilMs !== null && `until ${momentText(untilMs, nowMs)} UTC`} <small>${where}</small>`
  if (start === 'oldest') return html`Oldest <small>${where}</small>`
  if (start === 'live') return html`Live <small>${where}; new records appear at the top</small>`
  return html`From ${momentText(start.timeMs, nowMs)} UTC on <small>${where}</small>`
}

function emptyText({ name }: TopicState, { start, partition, with: link }: MessagesUrl): Markup {
  const scope = partition === null ? `Topic ${name}` : `Partition ${partition}`
  if (typeof start === 'object')
    return html`<p class="none">
      ${scope} has no records since ${formatTimeInput(start.timeMs)} UTC.
      <a href="${link({ at: null })}">Show the newest</a>
    </p>`
  return html`<p class="none">
    ${scope} has no records now. Write one: <code>${namedCommand('produce', name, '--value hello')}</code>
  </p>`
}

function renderFooter(
  records: readonly DecodedRecord[],
  { hasMore, isFull }: MessageList,
  { start, rows, filter, with: link }: MessagesUrl,
): Markup | null {
  if (filter !== '') return null
  const others = start === 'newest' ? 'older' : 'newer'
  const canGrow = hasMore && !isFull && start !== 'live' && rows < MAX_ROWS
  return html`<p class="foot">
    ${canGrow && html`<a data-more href="${link({ rows: rows + ROWS })}">Show ${others} records</a>`}
    ${isFull && 'No more of these large records fit on a page.'}
    ${hasMore && (isFull || rows >= MAX_ROWS) && `These are ${countText(records.length)}. Choose a time to see others.`}
    ${!hasMore && start !== 'live' && 'No more records.'}
    <span class="wide"><kbd>J</kbd> <kbd>K</kbd> next and previous</span>
  </p>`
}

async function renderPane(address: MessagesUrl, { request, decoder }: Reading): Promise<Shown> {
  const { snapshot, nowMs, query } = request
  const { copy = '' } = query
  const opened = await openRecord(request, { ...(address.open as NonNullable<MessagesUrl['open']>), decoder })
  const options = { address, snapshot, nowMs, isWhole: query['whole'] === '1' }
  return {
    shown: recordPane(opened, { ...options, copy: Object.hasOwn(COPIES, copy) ? (copy as CopyName) : 'millrace' }),
    data: opened.next === null ? {} : recordData(opened.next),
  }
}
