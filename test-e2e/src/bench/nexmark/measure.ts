// Measures how fast a query reads events that are in the topic already.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, json } from '@millrace/client'
import { answersOf, type Result, resultsOf } from '../../../../packages/sdk/streams/test/nexmark/answers.ts'
import type { NexmarkEvent } from '../../../../packages/sdk/streams/test/nexmark/events.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { compilerCpuMs, cpuMs, peakBytes } from '../../harness/cluster/proc.ts'
import type { Application } from './application.ts'
import type { System } from './systems.ts'

/** The first events of a pass are not measured, because its tasks are still starting. */
const STARTUP = 0.2
/** The JVM's compilers are at rest when they use no more than this share of its CPU time. */
export const AT_REST = 0.05
/** Processing-time windows close after this time. */
const RESULTS_TIMEOUT_MS = 60_000
/** Results are compared once none has arrived for this time. */
const SETTLED_MS = 300
/** Markers of transactions that a group may have left at the end of a topic. */
const MARKERS = 3

/** The ids of events that come after all others. They close the windows, and what is made of them is no result. */
export const CLOSING = { person: -1, auction: -2, bidder: -3 }

export interface MeasureDeps {
  /** No further pass begins after this time, even if the compilers are still busy. */
  readonly warmUpMs: number
  readonly say: (line: string) => void
  readonly client: Client
  readonly events: readonly NexmarkEvent[]
  /** Writes events that are later than all others. */
  readonly closeWindows: () => Promise<void>
  /** What plain code has found before, by query. */
  readonly answers: Map<string, string>
}

export interface Measurement {
  readonly query: string
  readonly system: System['name']
  readonly eventsPerSecond: number
  /** Events for each second of CPU time of the application, without that of the JVM's compilers. */
  readonly eventsPerCore: number
  /** The share of all CPU time that the JVM's compilers have used. */
  readonly compilerShare: number
  /** Of the process so far, including earlier queries. */
  readonly peakMegabytes: number
  /** Whether the results equal those of plain code. */
  readonly isRight: boolean
}

/** Repeats a query in the same process, and measures the first repetition in which the compilers are at rest. */
export async function measure(deps: MeasureDeps, application: Application, query: string): Promise<Measurement> {
  const { client, warmUpMs, say } = deps
  const { system } = application
  const deadline = performance.now() + warmUpMs
  for (let pass = 1; ; pass++) {
    const name = `${query}-${system.toLowerCase().replace(' ', '-')}-${Date.now()}`
    await client.admin.createTopic({ name: 'out', partitions: 1 })
    await application.start(name, query)
    const figures = await measurePass(deps, application, name)
    const isWarm = pass > 1 && (figures.compilerShare <= AT_REST || performance.now() >= deadline)
    const measured = isWarm ? { query, system, ...figures, isRight: await isRight(deps, query) } : null
    await application.stop()
    await cleanUp(client, name)
    if (measured !== null) return measured
    const compilers = figures.compilerShare > 0 ? `, compilers ${Math.round(figures.compilerShare * 100)}%` : ''
    say(`  warm-up ${pass} of ${query} ${system}: ${Math.round(figures.eventsPerCore)} per core${compilers}`)
  }
}

async function measurePass(
  { client, events }: MeasureDeps,
  application: Application,
  name: string,
): Promise<Omit<Measurement, 'query' | 'system' | 'isRight'>> {
  const { latest } = await client.admin.offsets('events', 0)
  const { pid } = application
  const read = (min: number): Promise<Sample> =>
    application.waitFor(`read ${min} events`, async () => {
      const offsets = await client.admin.groups.offsets(name)
      const count = offsets.find(({ topic }) => topic === 'events')?.offset ?? 0
      if (count < min) return null
      return { count, timeMs: performance.now(), cpuMs: cpuMs(pid), compilerMs: compilerCpuMs(pid) }
    })
  const from = await read(Math.floor(events.length * STARTUP))
  await read(latest)
  await application.waitFor('read its own topics', () => hasReadInternal(client, name))
  const to = await read(latest)
  const count = to.count - from.count
  const compilerMs = to.compilerMs - from.compilerMs
  if (count === 0) throw new Error(`${name} read all events before the measurement began. Use more --events.`)
  return {
    eventsPerSecond: (count * 1000) / (to.timeMs - from.timeMs),
    eventsPerCore: (count * 1000) / (to.cpuMs - from.cpuMs - compilerMs),
    compilerShare: compilerMs / (to.cpuMs - from.cpuMs),
    peakMegabytes: peakBytes(pid) / 2 ** 20,
  }
}

interface Sample {
  readonly count: number
  readonly timeMs: number
  readonly cpuMs: number
  readonly compilerMs: number
}

/** Null while the application has records in the topics between its parts. */
async function hasReadInternal(client: Client, application: string): Promise<true | null> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  const own = topics.filter((name) => name.startsWith(`${application}-`) && /-(repartition|topic)$/.test(name))
  const partitions = own.map((topic) => ({ topic, partition: 0 }))
  const ends = await client.admin.partitionOffsets(partitions, 'latest')
  const offsets = new Map((await client.admin.groups.offsets(application)).map(({ topic, offset }) => [topic, offset]))
  return own.every((topic, at) => (offsets.get(topic) ?? 0) + MARKERS >= (ends[at] ?? 0)) ? true : null
}

async function isRight(deps: MeasureDeps, query: string): Promise<boolean> {
  const { client, closeWindows } = deps
  const answers = answersTo(deps, query)
  const results: Result[] = []
  const consumer = client.consumer({ assign: [{ topic: 'out' }], value: json() })
  const reading = (async () => {
    for await (const records of consumer.batches())
      for (const { key, value } of records)
        if (!isClosing(value as ClosingFields | null)) results.push({ key: keyOf(key), value })
  })()
  const good = await waitFor('all results', RESULTS_TIMEOUT_MS, async () => {
    const count = results.length
    await sleep(SETTLED_MS)
    if (count === results.length && resultsOf(query, results).join('\n') === answers) return true
    // Kafka Streams looks once a second which windows are over, and only when an event arrives.
    await closeWindows()
    return null
  }).catch(() => false)
  consumer.close()
  await reading
  return good
}

function answersTo({ answers, events }: MeasureDeps, query: string): string {
  const text = answers.get(query) ?? answersOf(query, events).join('\n')
  answers.set(query, text)
  return text
}

/** The fields of results that can have an id of a closing event. */
interface ClosingFields {
  readonly id?: number
  readonly bidder?: number
  readonly key?: number
  readonly auctions?: readonly number[]
}

function isClosing(value: ClosingFields | null): boolean {
  const { id, bidder, key, auctions = [] } = value ?? {}
  return id === CLOSING.person || [bidder, key].includes(CLOSING.bidder) || auctions.includes(CLOSING.auction)
}

/** Keys are numbers, or none. */
function keyOf(key: Uint8Array | null): number | null {
  return key === null ? null : Number(Buffer.from(key).toString())
}

async function cleanUp(client: Client, application: string): Promise<void> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  await client.admin.deleteTopics(topics.filter((name) => name === 'out' || name.startsWith(`${application}-`)))
}
