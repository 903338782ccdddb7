import { json, text } from '@millrace/client'
import { type App, count, type Stream, streams, sum, type WindowOptions } from '@millrace/streams'
import type { Case, Peer, Suite } from './case.ts'
import { type Input, type Order, orders } from './orders.ts'
import { PARTITIONS, write } from './site.ts'

interface Event extends Pick<Order, 'id' | 'total' | 'createdAt'> {
  readonly customer: string
}

interface Sources {
  readonly stream: Stream<string | null, Event>
  readonly app: App
  /** A topic that got the same records before the topic of the events. */
  readonly copy: string
}

interface Step {
  readonly build: (sources: Sources) => { to(topic: string): void }
  /** The time of an event, if it is not its field `createdAt`. */
  readonly at?: 'timestamp'
  /** Returns how many events the results account for. */
  readonly events: (results: readonly Result[], n: number) => number
}

interface Result {
  readonly key: string | null
  readonly value: { readonly n: number } | null
}

/** The key of a late event at the end of each partition, which closes all windows. */
const END = 'end'

function toRecords(n: number, keyOf: (order: Order) => string): Input[] {
  const records = orders(n).map((order) => {
    // The events of every size span two hours, so a window holds ten times as many at 10 N.
    const createdAt = Date.UTC(2026, 0, 1) + Math.floor(((order.id % 1e9) * 7_200_000) / n)
    const event: Event = { id: order.id, total: order.total, createdAt, customer: order.customer.id }
    return { key: keyOf(order), value: JSON.stringify(event) }
  })
  const value = JSON.stringify({ id: 0, total: 0, createdAt: Date.UTC(2026, 0, 2), customer: END })
  return [...records, ...Array.from({ length: PARTITIONS }, (_, partition) => ({ key: END, value, partition }))]
}

const manyKeys = (n: number): Input[] => toRecords(n, (order) => order.customer.id)
const oneBusyKey = (n: number): Input[] => toRecords(n, (order) => (order.id % 10 === 0 ? order.customer.id : 'busy'))

const TOTALS = { n: count<Event>(), spend: sum((event: Event) => event.total) }
const EVENTS = { value: json<Event>(), at: (event: Event) => event.createdAt }

const counted = (results: readonly Result[]): number => results.reduce((total, { value }) => total + (value?.n ?? 0), 0)

function windowed(options: WindowOptions, events: Step['events'] = counted): Step {
  return { build: ({ stream }) => stream.window(options).aggregate('totals', TOTALS, { emit: 'onClose' }), events }
}

const STEPS: Readonly<Record<string, Step>> = {
  aggregate: {
    build: ({ stream }) => stream.aggregate('totals', TOTALS),
    events: (results) => counted([...new Map(results.map((result) => [result.key, result])).values()]),
  },
  'tumbling window': windowed({ tumbling: '10m' }),
  'hopping window': windowed({ hopping: '1h', every: '5m' }, (results) => counted(results) / 12),
  // Each event ends a window, and may begin another one.
  'sliding window': windowed({ sliding: '10m' }, (results, n) => Math.min(n, results.length)),
  'session window': windowed({ session: '1m' }),
  'table join': {
    build: ({ stream, app, copy }) =>
      stream.join('joined', app.table(copy, { value: json<Event>() }), {}, (a, b) => [a.id, b.id]),
    at: 'timestamp',
    events: (results) => results.length,
  },
  'stream join': {
    // No two events have the same time, so each one meets only its copy.
    build: ({ stream, app, copy }) =>
      stream.join('joined', app.stream(copy, EVENTS), { within: 1, late: '10m' }, (a, b) => [a.id, b.id]),
    events: (results) => results.length,
  },
}

/** Reads the events, keeps the totals of each key in memory, and writes a result for each event. */
function plainLoop(make: (n: number) => Input[]): Peer {
  return {
    name: 'a loop with a Map',
    async run({ site, n, timed }) {
      const [assign, output] = [[{ topic: await site.input(n, make) }], await site.topic()]
      const totals = new Map<string | null, number>()
      await timed(async () => {
        for await (const records of site.client
          .consumer({ assign, until: 'end', key: text, value: json<Event>() })
          .batches()) {
          const results = records.map(({ key, value }) => {
            totals.set(key, (totals.get(key) ?? 0) + (value?.total ?? 0))
            return { key, value: JSON.stringify({ spend: totals.get(key) }) }
          })
          await write(site.client, output, results)
        }
      })
      return (await site.end(output)) - PARTITIONS
    },
  }
}

function streamsCase(name: string, { build, at, events }: Step, make: (n: number) => Input[]): Case {
  return {
    name: `streams, ${name}`,
    via: 'library',
    items: 2_000,
    peer: plainLoop(make),
    async run({ site, n, timed }) {
      const [copy, topic] = [await site.input(n, make, 'copy'), await site.input(n, make)]
      const [app, output] = [streams(site.name()), await site.topic()]
      build({ stream: app.stream(topic, { ...EVENTS, ...(at && { at }) }), app, copy }).to(output)
      await timed(async () => {
        await using worker = await app.run({ bootstrap: [site.bootstrap], stateDir: site.file(), until: 'end' })
        await worker.finished
      })
      await site.client.admin.deleteTopics(app.describe('json').internalTopics.map((internal) => internal.name))
      const consumer = site.client.consumer({
        assign: [{ topic: output }],
        until: 'end',
        key: text,
        value: json<Result['value']>(),
      })
      return events(
        (await Array.fromAsync(consumer)).filter(({ key }) => key !== END),
        n,
      )
    },
  }
}

export const STREAMS: Suite = {
  cases: Object.entries(STEPS).flatMap(([name, step]) => [
    streamsCase(`${name}, many keys`, step, manyKeys),
    streamsCase(`${name}, one busy key`, step, oneBusyKey),
  ]),
}
