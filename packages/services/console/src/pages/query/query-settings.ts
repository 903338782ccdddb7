import { html, type Markup } from '@millrace/base'
import type { PageRequest } from '../page.ts'

const GB = 1_000_000_000
const HOUR_MS = 3_600_000

/** The selectable limits on the bytes that a query may read, keyed by their URL value. */
const MAX_READ = { '1GB': GB, '10GB': 10 * GB, '100GB': 100 * GB } as const
/** The selectable ranges of records, keyed by their URL value. */
const RANGES = {
  all: { label: 'All records', sinceMs: undefined },
  '15m': { label: 'Last 15 minutes', sinceMs: HOUR_MS / 4 },
  '1h': { label: 'Last hour', sinceMs: HOUR_MS },
  '24h': { label: 'Last 24 hours', sinceMs: 24 * HOUR_MS },
  '7d': { label: 'Last 7 days', sinceMs: 7 * 24 * HOUR_MS },
} as const

/** What the user has chosen beside the statement, as in the form and the URL. */
export interface QuerySettings {
  readonly max: keyof typeof MAX_READ
  readonly since: keyof typeof RANGES
  readonly skip: 'yes' | null
}

export function parseSettings({ max = '', since = '', skip }: PageRequest['query']): QuerySettings {
  return {
    max: Object.hasOwn(MAX_READ, max) ? (max as QuerySettings['max']) : '1GB',
    since: Object.hasOwn(RANGES, since) ? (since as QuerySettings['since']) : 'all',
    skip: skip === undefined ? null : 'yes',
  }
}

export interface ChosenBounds {
  readonly maxBytes: number
  readonly sinceMs: number | undefined
  readonly skipUndecodable: boolean
}

export function boundsOf({ max, since, skip }: QuerySettings): ChosenBounds {
  return { maxBytes: MAX_READ[max], sinceMs: RANGES[since].sinceMs, skipUndecodable: skip !== null }
}

export function settingFields({ max, since, skip }: QuerySettings): Markup {
  const option = (value: string, label: string): Markup =>
    html`<option value="${value}" ${(value === max || value === since) && html`selected`}>${label}</option>`
  return html`<label class="end">
      Range
      <select name="since">
        ${Object.entries(RANGES).map(([value, { label }]) => option(value, label))}
      </select>
    </label>
    <label>
      Scan limit
      <select name="max">
        ${Object.keys(MAX_READ).map((value) => option(value, value.replace('GB', ' GB')))}
      </select>
    </label>
    <label
      ><input type="checkbox" name="skip" value="yes" ${skip !== null && html`checked`} /> Skip undecodable
      records</label
    >`
}
