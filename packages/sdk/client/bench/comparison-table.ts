import type { Metric, Sample } from './clients/measure.ts'
import type { InstalledClient } from './installed-clients.ts'

export interface Result {
  readonly samples: Sample[]
  /** Why there is no result. */
  missing?: string
}

export interface ComparedClient {
  readonly title: string
  readonly installed: InstalledClient | null
  /** Why the client could not be installed. */
  readonly missing?: string
  /** The results by task and value size, such as `batches 100`. */
  readonly results: Record<string, Result>
}

export interface Comparison {
  readonly node: string
  readonly rounds: number
  readonly idempotent: boolean
  readonly clients: readonly ComparedClient[]
}

interface Line {
  readonly title: string
  readonly value: (client: ComparedClient) => string
}

/** The median of the rounds; null if the client has no result. */
export function median({ results }: ComparedClient, row: string, metric: Metric): number | null {
  const found = (results[row]?.samples ?? []).flatMap((sample) => sample[metric] ?? []).toSorted((a, b) => a - b)
  const middle = found.slice((found.length - 1) >> 1, (found.length >> 1) + 1)
  return middle.length === 0 ? null : middle.reduce((sum, value) => sum + value, 0) / middle.length
}

/** Shows small numbers with one or two digits after the point. */
function short(value: number | null): string {
  if (value === null) return '–'
  const digits = value < 1 ? 2 : value < 10 ? 1 : 0
  return value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits })
}

function line(title: string, row: string, metric: Metric, unit = 1): Line {
  return {
    title,
    value: (client) => {
      const found = median(client, row, metric)
      return short(found === null ? null : found / unit)
    },
  }
}

const THOUSAND = 1_000
const MEGABYTE = 1e6
const LINES: readonly Line[] = [
  line('one send after the other, median: ms', 'latency 100', 'p50Ms'),
  line('one send after the other, 99 %: ms', 'latency 100', 'p99Ms'),
  line('many sends at once, 100 B: thousand/s', 'singles 100', 'rate', THOUSAND),
  line('many sends at once, 1 KB: thousand/s', 'singles 1000', 'rate', THOUSAND),
  line('batches of 500, 100 B: thousand/s', 'batches 100', 'rate', THOUSAND),
  line('batches of 500, 1 KB: thousand/s', 'batches 1000', 'rate', THOUSAND),
  line('consume in a group, 100 B: thousand/s', 'read-group 100', 'rate', THOUSAND),
  line('consume in a group, 1 KB: thousand/s', 'read-group 1000', 'rate', THOUSAND),
  line('consume without a group, 100 B: thousand/s', 'read 100', 'rate', THOUSAND),
  line('consume without a group, 1 KB: thousand/s', 'read 1000', 'rate', THOUSAND),
  line('CPU, a million single sends of 100 B: s', 'singles 100', 'cpuPerMillion'),
  line('CPU, a million records of 100 B in batches: s', 'batches 100', 'cpuPerMillion'),
  line('CPU, a million records of 100 B consumed in a group: s', 'read-group 100', 'cpuPerMillion'),
  line('CPU, an idle producer and consumer: ms/s', 'idle 100', 'cpuMsPerSecond'),
  line('peak memory, batches of 1 KB: MB', 'batches 1000', 'peakBytes', MEGABYTE),
  line('peak memory, consume 1 KB in a group: MB', 'read-group 1000', 'peakBytes', MEGABYTE),
  line('import: ms', 'start 100', 'importMs'),
  line('import, connect and first acknowledged record: ms', 'start 100', 'firstAckMs'),
  {
    title: 'installed: MB',
    value: ({ installed }) => short(installed === null ? null : installed.bytes / MEGABYTE),
  },
  { title: 'installed: packages', value: ({ installed }) => `${installed?.packages ?? '–'}` },
]

/** A table with a column for each client. */
export function markdown({ clients, node, rounds, idempotent }: Comparison): string {
  const lines = LINES.map(({ title, value }) => [title, ...clients.map(value)]).filter((cells) =>
    cells.slice(1).some((cell) => cell !== '–'),
  )
  const titles = clients.map(({ title, installed }) => (installed === null ? title : `${title} ${installed.version}`))
  const rows = [['', ...titles], ['---', ...clients.map(() => '--:')], ...lines]
  const table = rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
  const guarantee = `acks=all, ${idempotent ? '' : 'not '}idempotent`
  return `${table}\n\n${guarantee}; median of ${rounds} rounds; Node ${node}.\n${clients.map(reasons).join('')}`
}

/** Why results are missing. */
function reasons({ title, missing, results }: ComparedClient): string {
  const found = new Set([missing, ...Object.values(results).map((result) => result.missing)])
  return [...found].flatMap((reason) => (reason === undefined ? [] : [`${title}: ${reason}.\n`])).join('')
}
