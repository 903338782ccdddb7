import { type ClientName, HANDLERS, type Mode } from './programs.ts'

export interface LiveSample {
  /** The send rate, in records per second. */
  readonly rate: number
  readonly handledPercent: number
  /** The p99 latency from the send to the end of the handler, or null if no record was handled. */
  readonly p99Ms: number | null
  readonly cpuMsPerSecond: number
}

export interface LiveRow {
  readonly client: ClientName
  readonly title: string
  readonly mode: Mode
  readonly samples: readonly LiveSample[]
  /** Why some or all samples are missing. */
  readonly missing?: string
}

export interface LiveResults {
  readonly node: string
  readonly versions: readonly string[]
  readonly roundTripMs: number
  readonly seconds: number
  readonly rates: readonly number[]
  readonly rows: readonly LiveRow[]
}

export interface Verdict {
  /**
   * True if all Millrace consumption modes keep up whenever kafkajs does. Null if a result needed for the comparison is
   * missing.
   */
  readonly passed: boolean | null
  readonly text: string
}

/**
 * The percentage of the sent records that a consumer must handle to count as keeping up. It is below 100 because the
 * batches in progress at the start and end of a measurement skew the count by a few percent.
 */
const KEEPS_UP_PERCENT = 95

const isOwn = ({ client }: LiveRow): boolean => client.startsWith('millrace')
const nameOf = ({ title, mode }: LiveRow): string => `${title} ${mode}`
const whole = (value: number | null): string => (value === null ? '–' : Math.round(value).toLocaleString('en'))
const keepsUp = (sample: LiveSample | undefined): boolean => (sample?.handledPercent ?? 0) >= KEEPS_UP_PERCENT
const sampleAt = (row: LiveRow | undefined, rate: number): LiveSample | undefined =>
  row?.samples.find((sample) => sample.rate === rate)

/** Compares each Millrace mode with the kafkajs mode that has the same handler. */
export function judge({ rows, rates }: Pick<LiveResults, 'rows' | 'rates'>): Verdict {
  const pairs = rows.filter(isOwn).flatMap((row) => {
    const rival = rows.find(({ client, mode }) => client === 'kafkajs' && HANDLERS[mode] === HANDLERS[row.mode])
    return rates.map((rate) => ({ row, rate, ours: sampleAt(row, rate), theirs: sampleAt(rival, rate) }))
  })
  const behind = pairs
    .filter(({ ours, theirs }) => keepsUp(theirs) && !keepsUp(ours))
    .map(({ row, rate }) => `${nameOf(row)} at ${whole(rate)}/s`)
  if (behind.length > 0)
    return { passed: false, text: `These fall behind where kafkajs keeps up: ${behind.join(', ')}.` }
  if (pairs.length === 0 || pairs.some(({ theirs }) => theirs === undefined))
    return {
      passed: null,
      text: 'There is no verdict: it needs results of Millrace and of kafkajs with the same handler.',
    }
  return { passed: true, text: 'Every mode keeps up wherever kafkajs does with the same handler.' }
}

export function formatSample(sample: LiveSample | undefined): string {
  if (sample === undefined) return '–'
  const share = `${Math.floor(sample.handledPercent)} %`
  return [keepsUp(sample) ? share : `**${share}**`, whole(sample.p99Ms), whole(sample.cpuMsPerSecond)].join(' · ')
}

/** Formats a table with a column for each rate, followed by the conditions and the verdict. */
export function liveMarkdown(results: LiveResults): string {
  const { rows, rates, node, versions, roundTripMs, seconds } = results
  const table = [
    ['Handler', 'Client', 'Mode', ...rates.map((rate) => `${whole(rate)} records/s`)],
    ['---', '---', '---', ...rates.map(() => '--:')],
    ...rows.map((row) => [
      HANDLERS[row.mode],
      row.title,
      row.mode,
      ...rates.map((rate) => formatSample(sampleAt(row, rate))),
    ]),
  ]
  const paragraphs = [
    table.map((cells) => `| ${cells.join(' | ')} |`).join('\n'),
    'Each cell has the share of the traffic that is handled · the p99 in ms · the CPU time in ms per second.',
    `Round trip ${roundTripMs} ms; ${seconds} s at each rate; Node ${node}; ${versions.join(', ')}.`,
    ...rows.flatMap((row) => (row.missing === undefined ? [] : [`${nameOf(row)}: ${row.missing}.`])),
    judge(results).text,
  ]
  return `${paragraphs.join('\n\n')}\n`
}
