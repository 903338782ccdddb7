import { missingNames } from '@millrace/connect'
import { unmatchedEntries } from './names.ts'

const MIN_BACKOFF_MS = 10_000
/** The backoff as a multiple of the last search's duration, because listing very many tables is slow. */
const BACKOFF_FACTOR = 100
/**
 * If the database has more names than this, the check for unmatched include and exclude patterns is skipped, because it
 * would block the worker for seconds.
 */
const MAX_NAMES = 100_000

/** Returns all names of a kind in the database, and may stop after `max`. */
export type NameLister<Kind extends string> = (kind: Kind, max: number) => Promise<readonly string[]>

interface MissingTablesDeps<Kind extends string> {
  readonly config: Readonly<Record<string, unknown>>
  /** The settings that contain regular expressions, grouped by the kind of name that they match. */
  readonly lists: Readonly<Record<Kind | 'table', readonly string[]>>
  /** The fully qualified name of the signaling table. Without this table, no signals are processed. */
  readonly signals: string | null
}

/**
 * Reports patterns in the include and exclude lists that match nothing in the database. The check is repeated as long
 * as any pattern is unmatched, because the table may be created later.
 */
export class MissingTables<Kind extends string> {
  private readonly deps: MissingTablesDeps<Kind>
  private text = ''
  private nextMs = 0

  constructor(deps: MissingTablesDeps<Kind>) {
    this.deps = deps
  }

  /** Whether `status` may return a different result now. */
  get isDue(): boolean {
    return Date.now() >= this.nextMs
  }

  /** Returns a suffix for the task status that lists the unmatched entries. Empty if all entries match. */
  async status(listNames: NameLister<Kind | 'table'>): Promise<string> {
    if (!this.isDue) return this.text
    const startMs = Date.now()
    let isComplete = false
    try {
      this.text = await this.search(listNames)
      isComplete = this.text === ''
    } finally {
      const now = Date.now()
      this.nextMs = isComplete ? Infinity : now + Math.max(MIN_BACKOFF_MS, (now - startMs) * BACKOFF_FACTOR)
    }
    return this.text
  }

  /** Like `status`, but ignores the cached result. */
  async search(listNames: NameLister<Kind | 'table'>): Promise<string> {
    const { config, lists, signals } = this.deps
    let text = ''
    for (const kind of Object.keys(lists) as (Kind | 'table')[]) {
      const used = lists[kind].map((key) => [key, config[key] as readonly string[]] as const)
      const wanted = kind === 'table' ? signals : null
      if (wanted === null && used.every(([, entries]) => entries.length === 0)) continue
      const names = await listNames(kind, MAX_NAMES + 1)
      if (names.length > MAX_NAMES) continue
      for (const [key, entries] of used) text += unmatchedEntries(key, entries, names)
      if (wanted !== null && !names.includes(wanted)) text += missingNames('signal.data.collection', [wanted], names)
    }
    return text
  }
}
