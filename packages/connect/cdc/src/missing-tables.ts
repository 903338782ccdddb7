import { missingNames } from '@millrace/connect'
import { unmatchedEntries } from './names.ts'

const MIN_PAUSE_MS = 10_000
/** A pause is so many times as long as the search before it, because a database with very many tables needs long to list them. */
const PAUSE_FACTOR = 100
/** With more names there is no search, because it would keep the worker busy for seconds. */
const MAX_NAMES = 100_000

/** Returns all names of a kind in the database, and may end after `most`. */
export type NamesOf<Kind extends string> = (kind: Kind, most: number) => Promise<readonly string[]>

interface MissingTablesParts<Kind extends string> {
  readonly config: Readonly<Record<string, unknown>>
  /** The settings with regular expressions, by the kind of names that they match. */
  readonly lists: Readonly<Record<Kind | 'table', readonly string[]>>
  /** The whole name of the table for signals. Without this table, signals are not followed. */
  readonly signals: string | null
}

/** Says which entries of the lists of a connector match nothing. It searches again while there are some, because tables may come later. */
export class MissingTables<Kind extends string> {
  private readonly parts: MissingTablesParts<Kind>
  private text = ''
  private nextMs = 0

  constructor(parts: MissingTablesParts<Kind>) {
    this.parts = parts
  }

  /** Whether `status` may have another answer now. */
  get isDue(): boolean {
    return Date.now() >= this.nextMs
  }

  /** The end of a status; empty if all entries match. */
  async status(namesOf: NamesOf<Kind | 'table'>): Promise<string> {
    if (!this.isDue) return this.text
    const startMs = Date.now()
    let isComplete = false
    try {
      this.text = await this.search(namesOf)
      isComplete = this.text === ''
    } finally {
      const now = Date.now()
      this.nextMs = isComplete ? Infinity : now + Math.max(MIN_PAUSE_MS, (now - startMs) * PAUSE_FACTOR)
    }
    return this.text
  }

  /** The same without regard to earlier searches. */
  async search(namesOf: NamesOf<Kind | 'table'>): Promise<string> {
    const { config, lists, signals } = this.parts
    let text = ''
    for (const kind of Object.keys(lists) as (Kind | 'table')[]) {
      const used = lists[kind].map((key) => [key, config[key] as readonly string[]] as const)
      const wanted = kind === 'table' ? signals : null
      if (wanted === null && used.every(([, entries]) => entries.length === 0)) continue
      const names = await namesOf(kind, MAX_NAMES + 1)
      if (names.length > MAX_NAMES) continue
      for (const [key, entries] of used) text += unmatchedEntries(key, entries, names)
      if (wanted !== null && !names.includes(wanted)) text += missingNames('signal.data.collection', [wanted], names)
    }
    return text
  }
}
