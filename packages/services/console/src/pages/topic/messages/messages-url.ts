import { parseTimeInput } from '@millrace/base'
import { DECODERS, type DecoderName } from '@millrace/query'
import { buildUrl, messagesPath, type PageRequest } from '../../page.ts'

/** Where the list begins. */
export type Start = 'newest' | 'live' | 'oldest' | { readonly timeMs: number }

/** The URL parameters of a topic's messages page. */
export interface MessagesUrl {
  readonly start: Start
  /**
   * The time at which a list of the newest records is frozen, so that new records do not shift the rows while the user
   * reads.
   */
  readonly untilMs: number | null
  /** The selected partition, or null for all. */
  readonly partition: number | null
  /** A condition or a text to search for; empty if nothing is searched. */
  readonly filter: string
  /** The number of matches after which the search pauses. */
  readonly found: number
  /** Whether the user has paused the search. */
  readonly isStopped: boolean
  readonly open: { readonly partition: number; readonly offset: number } | null
  /** How keys and values are decoded; null means auto-detect. */
  readonly decoders: { readonly key: DecoderName | null; readonly value: DecoderName | null }
  readonly rows: number
  /** Error messages for invalid parameters. */
  readonly problems: readonly string[]
  /** Returns this URL with some parameters changed. Null removes a parameter. */
  readonly with: (changes: Readonly<Partial<Record<Parameter, string | number | null>>>) => string
}

const PARAMETERS = [
  'at',
  'until',
  'partition',
  'filter',
  'search',
  'found',
  'open',
  'copy',
  'whole',
  'key',
  'value',
  'rows',
] as const
type Parameter = (typeof PARAMETERS)[number]

export const ROWS = 50
export const MAX_ROWS = 500
/** A search pauses after this many matches, until the user asks for more. */
export const MATCHES_PER_PAGE = 100

export function readMessagesUrl({ params, query, nowMs }: PageRequest): MessagesUrl {
  const { at = '', partition = '', open = '' } = query
  const problems: string[] = []
  const start = parseStart(at, nowMs)
  if (start === null)
    problems.push(`“${at}” is not a valid time. Enter 2026-12-23 14:00, 14:00 or 2 h ago; times are UTC.`)
  if (!/^\d*$/.test(partition)) problems.push(`“${partition}” is not a partition number.`)
  const decoderOf = (part: 'key' | 'value'): DecoderName | null => {
    const given = query[part] ?? ''
    const found = DECODERS.find((decoder) => decoder === given) ?? null
    if (found === null && given !== '') problems.push(`“${given}” is not a decoder. There are ${DECODERS.join(', ')}.`)
    return found
  }
  const decoders = { key: decoderOf('key'), value: decoderOf('value') }
  const [, openPartition, offset] = /^(\d+):(\d+)$/.exec(open) ?? []
  if (open !== '' && offset === undefined) problems.push(`“${open}” is not a record position. Enter PARTITION:OFFSET.`)
  // Use an absolute time in links, so that a shared link shows the same records later.
  const kept: Partial<Record<Parameter, string | undefined>> = {
    ...Object.fromEntries(PARAMETERS.map((name) => [name, query[name]])),
    ...(typeof start === 'object' && start !== null && { at: new Date(start.timeMs).toISOString() }),
  }
  const untilMs = Date.parse(query['until'] ?? '')
  return {
    start: start ?? 'newest',
    untilMs: start === 'newest' && untilMs >= 0 ? untilMs : null,
    partition: /^\d+$/.test(partition) ? Number(partition) : null,
    filter: (query['filter'] ?? '').trim(),
    found: Math.max(MATCHES_PER_PAGE, Math.trunc(Number(query['found'])) || 0),
    isStopped: query['search'] === 'stopped',
    open: offset === undefined ? null : { partition: Number(openPartition), offset: Number(offset) },
    decoders,
    rows: Math.min(MAX_ROWS, Math.max(ROWS, Math.trunc(Number(query['rows'])) || ROWS)),
    problems,
    with: (changes) => buildUrl(messagesPath(params['topic'] ?? ''), { ...kept, ...changes }),
  }
}

function parseStart(at: string, nowMs: number): Start | null {
  if (at === '' || at === 'newest') return 'newest'
  if (at === 'live' || at === 'oldest') return at
  const timeMs = parseTimeInput(at, nowMs)
  // Clamp to 0, because negative timestamps have special meanings in ListOffsets.
  return Number.isNaN(timeMs) ? null : { timeMs: Math.max(0, timeMs) }
}
