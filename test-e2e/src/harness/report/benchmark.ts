// What all benchmark programs share: their options, their progress messages and the recording of their results.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import { join } from 'node:path'
import { VERSION } from '@millrace/base'
import { type Defaults, type Program, program } from '../program.ts'
import { type Figure, formatResult, PUBLISHED_RESULTS, type Result, whyNotComparable } from './result.ts'
import { median } from './statistics.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const OPTIONS = `
  --json      prints each result as a line of JSON
  --publish   also writes the results to docs/reference/benchmarks/results; then run \`node scripts/docs.ts --write\`

Results are saved in .cache/bench as they arrive.`

/** Adds one round to a cell of a result. */
export type Recorder = (row: string, column: string, value: number, unit?: string) => void

export interface Benchmark<D extends Defaults> extends Program<D> {
  readonly isPublishing: boolean
  /** Begins the result NAME.json. A comparison lists the other systems, such as "Apache Kafka 4.4.0", in `others`. */
  record(name: string, heading: string, others?: readonly string[]): Recorder
  /** Begins a result that is printed and saved, but never published. */
  details(name: string, heading: string): Recorder
  /** Prints the results and exits. The exit code is 1 if `isOk` is false or a row could not be published. */
  finish(isOk?: boolean): Promise<never>
}

/** Parses the command line as `program` does, with --json and --publish added. */
export function benchmark<const D extends Defaults>(usage: string, defaults: D): Benchmark<D> {
  const parsed = program<Defaults>(usage + OPTIONS, { ...defaults, json: false, publish: false })
  const [isJson, isPublishing] = [parsed.values['json'] === true, parsed.values['publish'] === true]
  const machine = `${availableParallelism()} cores of ${cpus()[0]?.model.replaceAll(/\(R\)| Processor/g, '')}`
  const origin = { version: VERSION, commit: measuredCommit(), machine }
  const results = new Map<string, Result>()
  const published = new Set<string>()
  const begin = (name: string, heading: string, others: readonly string[] = []): Recorder => {
    const cells = new Map<string, { readonly values: readonly number[]; readonly figure: Figure }>()
    return (row, column, value, unit = '') => {
      if (!Number.isFinite(value)) return progress(`${row}, ${column}: nothing was measured`)
      const key = `${row}\n${column}`
      const values = [...(cells.get(key)?.values ?? []), value]
      const spread = values.length > 1 && { spread: [Math.min(...values), Math.max(...values)] as const }
      cells.set(key, {
        values,
        figure: { row, column, unit, value: median(values), rounds: values.length, ...spread },
      })
      const result = { ...origin, others, heading, figures: Array.from(cells.values(), ({ figure }) => figure) }
      results.set(name, result)
      save(join(ROOT, '.cache/bench'), name, result)
      if (published.has(name)) publish(name, result)
    }
  }
  return {
    ...(parsed as Program<D>),
    say: progress,
    isPublishing,
    details: begin,
    record(name, heading, others) {
      if (isPublishing) published.add(name)
      return begin(name, heading, others)
    },
    async finish(isOk = true) {
      const texts = [...results].map(([name, result]) =>
        isJson ? `${JSON.stringify({ name, ...result })}\n` : `${formatResult(result)}\n\n`,
      )
      await new Promise((written) => process.stdout.write(texts.join(''), written))
      const refusals = [...results].flatMap(([name, result]) => (published.has(name) ? publish(name, result) : []))
      for (const refusal of refusals) progress(`Not published: ${refusal}. Measure it again.`)
      process.exit(isOk && refusals.length === 0 ? 0 : 1)
    },
  }
}

/** Prints a line to standard error, with the minutes and seconds since the program started. */
export function progress(text: string): void {
  const seconds = Math.round(performance.now() / 1_000)
  process.stderr.write(`${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, '0')} ${text}\n`)
}

/** Returns the last commit that changed more than the manual, or null without a git history. */
function measuredCommit(): string | null {
  const git = (...args: string[]): string =>
    String(spawnSync('git', [...args, '--', '.', ':!docs', ':!*.md'], { cwd: ROOT }).stdout ?? '').trim()
  const commit = git('log', '-1', '--format=%h')
  return commit === '' ? null : `${commit}${git('status', '--porcelain', '-uno') === '' ? '' : '-dirty'}`
}

/**
 * Publishes the rows that qualify, and returns why the others do not. Rows that were published for the same commit and
 * machine are kept, so that a part of a benchmark can be repeated.
 */
export function publish(name: string, result: Result, directory: string = PUBLISHED_RESULTS): readonly string[] {
  const file = join(directory, `${name}.json`)
  const old = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined
  const origin = (of?: Result): string => JSON.stringify([of?.version, of?.commit, of?.machine, of?.others])
  const rows = Map.groupBy(origin(old) === origin(result) ? (old?.figures ?? []) : [], ({ row }) => row)
  const refusals: string[] = []
  for (const [row, figures] of Map.groupBy(result.figures, (figure) => figure.row)) {
    const refusal = result.others?.length
      ? (whyOneSided(row, figures) ?? whyNotComparable({ ...result, figures }))
      : null
    if (refusal === null) rows.set(row, figures)
    else refusals.push(refusal)
  }
  if (rows.size > 0) save(directory, name, { ...result, figures: [...rows.values()].flat() })
  return refusals
}

function whyOneSided(row: string, figures: readonly Figure[]): string | null {
  return figures.every(({ column }) => /millrace/i.test(column)) ? `"${row}" has no figure of another system` : null
}

/** Writes one figure per line, so that a diff shows which figures changed. */
function save(directory: string, name: string, result: Result): void {
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, `${name}.json`), `${JSON.stringify(result).replaceAll('{"row":', '\n{"row":')}\n`)
}
