// The format in which every benchmark prints, saves and publishes its result.
import { join } from 'node:path'
import { VERSION } from '@millrace/base'
import { markdownTable } from './markdown-table.ts'

export const PUBLISHED_RESULTS: string = join(import.meta.dirname, '../../../../docs/reference/benchmarks/results')
/** A comparison with another system is published only with this many rounds of each side. */
export const MIN_ROUNDS = 3

/** One cell of a result's table. */
export interface Figure {
  readonly row: string
  readonly column: string
  readonly unit: string
  /** The median of the rounds. */
  readonly value: number
  /** The number of rounds, if it was recorded. */
  readonly rounds?: number
  /** The lowest and the highest round, if there were several. */
  readonly spread?: readonly [min: number, max: number]
}

export interface Result {
  /** The version of Millrace. */
  readonly version: string
  /** The commit that was measured, or null if it was not recorded. */
  readonly commit: string | null
  readonly machine: string
  /** The other systems of a comparison, with their versions. */
  readonly others?: readonly string[]
  /** The heading of the table's first column. */
  readonly heading: string
  readonly figures: readonly Figure[]
}

/** Returns why a result is not from this release, or null if it is. */
export function whyOutdated({ version }: Result): string | null {
  const release = (text: string): string => text.split('.', 2).join('.')
  return release(version) === release(VERSION) ? null : `it measures Millrace ${version}, but this is ${VERSION}`
}

/** Returns why a result cannot be shown as a comparison or a headline, or null if it can. */
export function whyNotComparable(result: Result): string | null {
  const weak = result.figures.find(({ rounds = 0 }) => rounds < MIN_ROUNDS)
  const whyWeak = weak === undefined ? null : `"${weak.row}" has fewer than ${MIN_ROUNDS} rounds of ${weak.column}`
  return whyOutdated(result) ?? whyWeak
}

/** Rounds to three significant digits. Integers, which are usually counts, stay exact. */
export function formatNumber(value: number): string {
  return value.toLocaleString('en-US', Number.isInteger(value) ? {} : { maximumSignificantDigits: 3 })
}

export function formatFigure({ value, unit, spread }: Figure): string {
  const [min, max] = spread?.map(formatNumber) ?? []
  return `${formatNumber(value)}${/^\p{L}/u.test(unit) ? ' ' : ''}${unit}${min === max ? '' : ` (${min}–${max})`}`
}

/** Returns a table in Markdown, followed by a line that says what was measured. */
export function formatResult({ version, commit, machine, others = [], heading, figures }: Result): string {
  const columns = [...new Set(figures.map(({ column }) => column))]
  const rows = [...Map.groupBy(figures, ({ row }) => row)].map(([row, cells]) => [
    row,
    ...columns.map((name) => cells.filter(({ column }) => column === name).map(formatFigure)[0] ?? '–'),
  ])
  const systems = [`Millrace ${version}${commit === null ? '' : ` (${commit})`}`, ...others].join(', ')
  const counts = figures.flatMap((figure) => figure.rounds ?? []).toSorted((a, b) => a - b)
  const rounds = [...new Set([counts[0], counts.at(-1)])].join(' to ')
  const range = figures.some(({ spread }) => spread !== undefined) ? ', with their range' : ''
  const method = { '': '', '1': ' One round.' }[rounds] ?? ` Medians of ${rounds} rounds${range}.`
  return `${markdownTable([heading, ...columns], rows)}\n\n*${systems}; ${machine}.${method}*`
}
