// `sdk.ts --live`: measures whether consumers keep up with records that arrive one by one from distant brokers.
import { type Client, createClient } from '../../src/index.ts'
import { installAll } from '../compare.ts'
import type { ComparedClient } from '../comparison-table.ts'
import { ROUND_TRIP_MS, startDistantCluster } from './cluster.ts'
import { Measurement } from './measurement.ts'
import { type ClientName, HANDLERS, type LiveJob, type Mode, PARTITIONS, PROGRAMS } from './programs.ts'
import { formatSample, judge, liveMarkdown, type LiveRow, type LiveSample } from './results.ts'

/** The raw command-line options. Lists are comma-separated. */
export interface LiveOptions {
  readonly clients?: string
  readonly modes?: string
  readonly rates?: string
  readonly seconds?: string
  readonly json: boolean
}

interface Schedule {
  /** The rates in ascending order, so that the backlog from a high rate cannot distort a lower one. */
  readonly rates: readonly number[]
  readonly seconds: number
}

type Program = Pick<LiveJob, 'client' | 'mode'>

/**
 * Installs and measures the clients, and reports the results. Returns false if a Millrace consumer falls behind at a
 * rate at which kafkajs keeps up.
 */
export async function runLiveProfile(options: LiveOptions): Promise<boolean> {
  const programs = choosePrograms(options)
  const rates = (options.rates ?? '100,1000,10000').split(',').map((text) => parsePositive('rates', text))
  const schedule = { rates: rates.toSorted((a, b) => a - b), seconds: parsePositive('seconds', options.seconds ?? '4') }
  const names = [...new Set(programs.map(({ client }) => client))]
  const clients = await installAll(names)
  const rows = await measureAll(
    programs.map((program) => ({ ...program, ...(clients[names.indexOf(program.client)] as ComparedClient) })),
    schedule,
  )
  const versions = clients.flatMap(({ title, installed }) =>
    installed === null ? [] : `${title} ${installed.version}`,
  )
  const results = { node: process.version, versions, roundTripMs: ROUND_TRIP_MS, ...schedule, rows }
  const verdict = judge(results)
  process.stdout.write(options.json ? `${JSON.stringify({ ...results, verdict })}\n` : liveMarkdown(results))
  return verdict.passed !== false
}

/**
 * Selects the programs to run. Programs with the same kind of handler are compared with each other, so they run
 * consecutively, under similar machine load.
 */
function choosePrograms(options: LiveOptions): Program[] {
  const modes = parseNames('mode', options.modes, Object.keys(HANDLERS) as Mode[])
  const programs = parseNames('client', options.clients, Object.keys(PROGRAMS) as ClientName[]).flatMap((client) =>
    PROGRAMS[client].modes.flatMap((mode) => (modes.includes(mode) ? [{ client, mode }] : [])),
  )
  if (programs.length === 0) throw new Error('None of these clients has one of these modes. Omit --clients or --modes.')
  return [...Map.groupBy(programs, ({ mode }) => HANDLERS[mode]).values()].flat()
}

function parseNames<T extends string>(kind: string, text: string | undefined, known: readonly T[]): T[] {
  const wanted: readonly string[] = text === undefined || text === 'all' ? known : text.split(',')
  const unknown = wanted.find((name) => !known.includes(name as T))
  if (unknown !== undefined) throw new Error(`--live has no ${kind} "${unknown}". Use some of: ${known.join(', ')}.`)
  return known.filter((name) => wanted.includes(name))
}

function parsePositive(option: string, text: string): number {
  const value = Number(text)
  if (!Number.isFinite(value) || value <= 0) throw new Error(`--${option} needs a positive number, not "${text}".`)
  return value
}

async function measureAll(programs: readonly (Program & ComparedClient)[], schedule: Schedule): Promise<LiveRow[]> {
  process.stderr.write('Starting and warming up three nodes\n')
  await using cluster = await startDistantCluster()
  await using writer = createClient({ bootstrap: cluster.near })
  const rows: LiveRow[] = []
  const warmHandlers = new Set<string>()
  for (const { client, mode, title, installed, missing = '' } of programs) {
    const job = installed && { client, mode, bootstrap: cluster.far, installed: installed.module }
    // Do an extra, discarded run for each kind of handler. Otherwise the first client to be measured would be slowed
    // down by JIT compilation in the nodes.
    if (job !== null && !warmHandlers.has(HANDLERS[mode])) await measure(writer, job, { rates: [1_000], seconds: 2 })
    warmHandlers.add(HANDLERS[mode])
    const result = job === null ? { samples: [], missing } : await measure(writer, job, schedule)
    rows.push({ client, title, mode, ...result })
    const outcome = result.missing ?? result.samples.map(formatSample).join(' | ')
    process.stderr.write(`${rows.length} of ${programs.length}, ${title} ${mode}: ${outcome}\n`)
  }
  return rows
}

async function measure(
  writer: Client,
  job: Omit<LiveJob, 'topic' | 'output'>,
  { rates, seconds }: Schedule,
): Promise<Pick<LiveRow, 'samples' | 'missing'>> {
  const topic = `live-${Math.floor(performance.now())}`
  const output = `${topic}-output`
  // Each node leads one partition.
  const assignments = Array.from({ length: PARTITIONS }, (_, first) => [0, 1, 2].map((at) => ((first + at) % 3) + 1))
  await writer.admin.createTopic({ name: topic, assignments })
  if (job.mode === 'transactions') await writer.admin.createTopic({ name: output, partitions: 1 })
  await using producer = writer.producer({ lingerMs: 0 })
  using measurement = new Measurement({ ...job, topic, output }, producer)
  const samples: LiveSample[] = []
  try {
    await measurement.warmUp()
    for (const rate of rates) samples.push(await measurement.measure(rate, seconds))
    return { samples }
  } catch (error) {
    return { samples, missing: (error as Error).message }
  }
}
