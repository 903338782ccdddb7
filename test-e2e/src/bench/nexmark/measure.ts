// Measures how fast a query reads events that are in the topic already.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, json } from '@millrace/client'
import { answersOf, type Result, resultsOf } from '../../../../packages/sdk/streams/test/nexmark/answers.ts'
import type { NexmarkEvent } from '../../../../packages/sdk/streams/test/nexmark/events.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { compilerCpuMs, cpuMs, WARM_SHARE } from '../../harness/cluster/proc.ts'
import type { Application } from './application.ts'

/** The fraction of events at the start of a pass that is not measured, because tasks are still starting. */
const STARTUP = 0.2
/** How long to wait for the results, which includes waiting for processing-time windows to close. */
const RESULTS_TIMEOUT_MS = 60_000
/** Results are compared once no new result has arrived for this long. */
const SETTLED_MS = 300
/** The number of trailing transaction markers that a caught-up group may leave unread. */
const MARKERS = 3
/** The passes of a query before its first measurement. V8's compilers cannot be observed, and need about so many. */
const WARM_UP_PASSES = 4

/** The IDs of the final events that close all windows. Results derived from them are ignored. */
export const CLOSING = { person: -1, auction: -2, bidder: -3 }

export interface MeasureDeps {
  /** After this long, a warm-up no longer waits for the JVM's compilers. */
  readonly warmUpMs: number
  readonly say: (line: string) => void
  readonly client: Client
  readonly events: readonly NexmarkEvent[]
  /** Closes the windows by writing events with later timestamps. */
  readonly closeWindows: () => Promise<void>
  /** The cached results of the reference implementation, by query. */
  readonly answers: Map<string, string>
}

export interface Measurement {
  /** Events per second of application CPU time, excluding the JVM's JIT compilers. */
  readonly eventsPerCore: number
  /** The share of all CPU time that the JVM's compilers have used. */
  readonly compilerShare: number
  /** Whether the results match the reference implementation. */
  readonly isRight: boolean
}

/** Repeats a query until the JIT compilers are idle. */
export async function warmUp(deps: MeasureDeps, application: Application, query: string): Promise<void> {
  const deadline = performance.now() + deps.warmUpMs
  for (let pass = 1; ; pass++) {
    await using run = await start(deps.client, application, query)
    const { eventsPerCore, compilerShare } = await measurePass(deps, application, run.name)
    const compilers = compilerShare > 0 ? `, compilers ${Math.round(compilerShare * 100)}%` : ''
    deps.say(`  warm-up ${pass} of ${query} ${application.system}: ${Math.round(eventsPerCore)} per core${compilers}`)
    if (pass >= WARM_UP_PASSES && (compilerShare <= WARM_SHARE || performance.now() >= deadline)) return
  }
}

/** Runs a query once, and checks its results. */
export async function measure(deps: MeasureDeps, application: Application, query: string): Promise<Measurement> {
  await using run = await start(deps.client, application, query)
  return { ...(await measurePass(deps, application, run.name)), isRight: await isRight(deps, query) }
}

/** Starts a query as a new application. Disposing of the result stops it and deletes its topics. */
async function start(client: Client, application: Application, query: string): Promise<Run> {
  const name = `${query}-${application.system.toLowerCase().replace(' ', '-')}-${Date.now()}`
  await client.admin.createTopic({ name: 'out', partitions: 1 })
  await application.start(name, query)
  return {
    name,
    async [Symbol.asyncDispose]() {
      await application.stop()
      await cleanUp(client, name)
    },
  }
}

interface Run extends AsyncDisposable {
  readonly name: string
}

async function measurePass(
  { client, events }: MeasureDeps,
  application: Application,
  name: string,
): Promise<Omit<Measurement, 'isRight'>> {
  const latest = (await client.admin.topicOffsets('events', 'latest')).reduce((sum: number, end) => sum + (end ?? 0), 0)
  const { pid } = application
  const read = (min: number): Promise<Sample> =>
    application.waitFor(`read ${min} events`, async () => {
      const offsets = await client.admin.groups.offsets(name)
      const count = offsets.reduce((sum, { topic, offset }) => sum + (topic === 'events' ? offset : 0), 0)
      if (count < min) return null
      return { count, cpuMs: cpuMs(pid), compilerMs: compilerCpuMs(pid) }
    })
  const from = await read(Math.floor(events.length * STARTUP))
  await read(latest)
  await application.waitFor('read its own topics', () => hasReadInternal(client, name))
  const to = await read(latest)
  const count = to.count - from.count
  const compilerMs = to.compilerMs - from.compilerMs
  if (count === 0) throw new Error(`${name} read all events before the measurement began. Use more --events.`)
  return {
    eventsPerCore: (count * 1000) / (to.cpuMs - from.cpuMs - compilerMs),
    compilerShare: compilerMs / (to.cpuMs - from.cpuMs),
  }
}

interface Sample {
  readonly count: number
  readonly cpuMs: number
  readonly compilerMs: number
}

/** Returns true once the application has consumed its internal topics, and null until then. */
async function hasReadInternal(client: Client, application: string): Promise<true | null> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  const own = topics.filter((name) => name.startsWith(`${application}-`) && /-(repartition|topic)$/.test(name))
  const ends = await Promise.all(own.map((topic) => client.admin.topicOffsets(topic, 'latest')))
  const commits = await client.admin.groups.offsets(application)
  const offsets = new Map(commits.map(({ topic, partition, offset }) => [`${topic} ${partition}`, offset]))
  const isRead = (topic: string, at: number): boolean =>
    (ends[at] ?? []).every((end, partition) => (offsets.get(`${topic} ${partition}`) ?? 0) + MARKERS >= (end ?? 0))
  return own.every(isRead) ? true : null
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
    // Keep sending events: Kafka Streams closes windows at most once a second, and only when an event arrives.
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

/** The result fields that may contain the ID of a window-closing event. */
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

function keyOf(key: Uint8Array | null): number | null {
  return key === null ? null : Number(Buffer.from(key).toString())
}

async function cleanUp(client: Client, application: string): Promise<void> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  await client.admin.deleteTopics(topics.filter((name) => name === 'out' || name.startsWith(`${application}-`)))
}
