// Records per second on one core, without a broker: decoding, the steps, and encoding of the results. `node bench/operators.ts`
import { type ConsumedRecord, json } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import type { StoredValue } from '../src/task/store.ts'
import { Task } from '../src/task/task.ts'

const RECORDS = 200_000
const ROUNDS = 5
/** A worker commits about as often. */
const RECORDS_IN_COMMIT = 10_000
const KEYS = 10_000

interface Bid {
  readonly auction: number
  readonly price: number
  readonly note: string
}

const input = (app: App, topic = 'bids'): Stream<string, Bid> =>
  app.stream(topic, { value: json<Bid>() }) as Stream<string, Bid>

const TOPOLOGIES: Readonly<Record<string, (app: App) => void>> = {
  'JSON alone': (app) => input(app).to('out'),
  'map and filter': (app) =>
    input(app)
      .map((bid) => ({ ...bid, price: bid.price * 0.908 }))
      .filter((bid) => bid.auction % 10 === 0)
      .to('out'),
  'branch and filter': (app) =>
    input(app)
      .branch({ cheap: (bid) => bid.price < 0, rare: (bid) => bid.auction < 0 })
      .rest.filter((bid) => bid.auction >= 0)
      .to('out'),
  'tumbling count': (app) =>
    input(app).window({ tumbling: '10s' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out'),
  'join within 1 s': (app) =>
    input(app)
      .join('pairs', input(app, 'asks'), { within: '1s' }, (bid, ask) => bid.price - ask.price)
      .to('out'),
}

/** Half of the records belong to the second topic, if there is one. */
function records(topics: readonly string[]): ConsumedRecord[] {
  return Array.from({ length: RECORDS }, (_, index) => {
    const bid: Bid = { auction: index % 1000, price: index, note: 'x'.repeat(120) }
    const topic = topics[index % topics.length] ?? ''
    const key = Buffer.from(`user ${(index * 7919) % KEYS}`)
    return {
      topic,
      partition: 0,
      offset: index,
      timestamp: index,
      key,
      value: Buffer.from(JSON.stringify(bid)),
      headers: [],
    }
  })
}

function measure(name: string): number {
  const app = streams('bench')
  TOPOLOGIES[name]?.(app)
  const [subTopology] = app.topology().parts
  if (subTopology === undefined) throw new Error(`${name} has no steps`)
  const database = new Map<string, StoredValue>()
  const at = (store: string, key: Uint8Array): string => `${store} ${Buffer.from(key).toString('latin1')}`
  const task = new Task({
    application: 'bench',
    subTopology,
    partition: 0,
    now: 0,
    idleMs: 10_000,
    cacheBytes: 2 << 20,
    writers: {},
    host: {
      read: (store, key) => database.get(at(store, key)),
      keys: () => [],
      global: () => {
        throw new Error('there is no global table')
      },
      send: () => {},
      failed: (error) => {
        throw error
      },
    },
  })
  const list = records(subTopology.sources.map(({ topic }) => topic))
  const start = process.hrtime.bigint()
  for (const [index, record] of list.entries()) {
    task.process(record)
    if (index % RECORDS_IN_COMMIT > 0) continue
    for (const { store, key, value, timestamp } of task.commit().changes)
      if (value === null) database.delete(at(store, key))
      else database.set(at(store, key), { value, timestamp })
    task.written()
  }
  return RECORDS / (Number(process.hrtime.bigint() - start) / 1e9)
}

const results = new Map(Object.keys(TOPOLOGIES).map((name) => [name, [] as number[]]))
for (let round = 0; round <= ROUNDS; round++)
  for (const [name, rates] of results) {
    const rate = measure(name)
    // The first round warms up.
    if (round > 0) rates.push(rate)
  }
for (const [name, rates] of results) {
  const median = rates.sort((a, b) => a - b)[ROUNDS >> 1] ?? 0
  process.stdout.write(
    `${name.padEnd(20)}${Math.round(median / 1000)
      .toString()
      .padStart(6)} K records/s\n`,
  )
}
