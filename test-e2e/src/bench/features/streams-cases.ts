import { json, text } from '@millrace/client'
import { type App, count, type Stream, streams, sum, type WindowOptions } from '@millrace/streams'
import type { Case, Peer, Suite } from './case.ts'
import { type Input, type Order, orders } from './orders.ts'
import { write } from './site.ts'

interface Event extends Pick<Order, 'id' | 'total' | 'createdAt'> {
  readonly customer: string
}

interface Sources {
  readonly events: Stream<string | null, Event>
  readonly app: App
  /** A topic that got the same records before the topic of the events. */
  readonly copy: string
}

interface Step {
  readonly build: (sources: Sources) => { to(topic: string): void }
  /** The time of an event, if it is not its field `createdAt`. */
  readonly at?: 'timestamp'
  /** Whether every event gives a result. Otherwise, the results only must not be missing altogether. */
  readonly isOneToOne?: true
}

function toRecords(n: number, keyOf: (order: Order) => string): Input[] {
  return orders(n).map((order) => {
    // The events of every size span two hours, so a window holds ten times as many at 10 N.
    const createdAt = Date.UTC(2026, 0, 1) + Math.floor(((order.id % 1e9) * 7_200_000) / n)
    const event: Event = { id: order.id, total: order.total, createdAt, customer: order.customer.id }
    return { key: keyOf(order), value: JSON.stringify(event) }
  })
}

const manyKeys = (n: number): Input[] => toRecords(n, (order) => order.customer.id)
const oneBusyKey = (n: number): Input[] => toRecords(n, (order) => (order.id % 10 === 0 ? order.customer.id : 'busy'))

const TOTALS = { n: count<Event>(), spend: sum((event: Event) => event.total) }
const EVENTS = { value: json<Event>(), at: (event: Event) => event.createdAt }

function windowed(options: WindowOptions): Step {
  return { build: ({ events }) => events.window(options).aggregate('totals', TOTALS, { emit: 'onClose' }) }
}

const STEPS: Readonly<Record<string, Step>> = {
  aggregate: { build: ({ events }) => events.aggregate('totals', TOTALS) },
  'tumbling window': windowed({ tumbling: '10m' }),
  'hopping window': windowed({ hopping: '1h', every: '5m' }),
  'sliding window': windowed({ sliding: '10m' }),
  'session window': windowed({ session: '1m' }),
  'table join': {
    build: ({ events, app, copy }) =>
      events.join('joined', app.table(copy, { value: json<Event>() }), {}, (a, b) => [a.id, b.id]),
    at: 'timestamp',
    isOneToOne: true,
  },
  'stream join': {
    // No two events have the same time, so each one meets only its copy.
    build: ({ events, app, copy }) =>
      events.join('joined', app.stream(copy, EVENTS), { within: 1, late: '10m' }, (a, b) => [a.id, b.id]),
    isOneToOne: true,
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
      return site.end(output)
    },
  }
}

function streamsCase(name: string, { build, at, isOneToOne }: Step, make: (n: number) => Input[]): Case {
  return {
    name: `streams, ${name}`,
    via: 'library',
    items: 2_000,
    peer: plainLoop(make),
    async run({ site, n, timed }) {
      const [copy, topic] = [await site.input(n, make, 'copy'), await site.input(n, make)]
      const [app, output] = [streams(site.name()), await site.topic()]
      let seen = 0
      build({ events: app.stream(topic, { ...EVENTS, ...(at && { at }) }).peek(() => void seen++), app, copy }).to(
        output,
      )
      await timed(async () => {
        await using worker = await app.run({ bootstrap: [site.bootstrap], stateDir: site.file(), until: 'end' })
        await worker.finished
      })
      await site.client.admin.deleteTopics(app.describe('json').internalTopics.map((internal) => internal.name))
      const results = await site.count(output)
      return isOneToOne === true || results === 0 ? results : seen
    },
  }
}

export const STREAMS: Suite = {
  cases: Object.entries(STEPS).flatMap(([name, step]) => [
    streamsCase(`${name}, many keys`, step, manyKeys),
    streamsCase(`${name}, one busy key`, step, oneBusyKey),
  ]),
}
