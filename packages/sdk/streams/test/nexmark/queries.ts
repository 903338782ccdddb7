import { json } from '@millrace/client'
import { aggregator, type App, avg, count, max, type Partitioner, type Stream } from '@millrace/streams'
import { type Auction, type Bid, LATEST_MS, LONGEST_AUCTION_MS, type NexmarkEvent, type Person } from './events.ts'

// Queries of NEXMark. Each reads the topic "events" and writes to "out".

interface Events {
  readonly people: Stream<string | null, Person>
  readonly auctions: Stream<string | null, Auction>
  readonly bids: Stream<string | null, Bid>
}

interface InputOptions {
  readonly partitioner?: Partitioner
}

function eventsOf(
  app: App,
  input: InputOptions = {},
  at: 'arrival' | ((event: NexmarkEvent) => number) = (event) => event.time,
): Events {
  const events = app.stream('events', { value: json<NexmarkEvent>(), at, ...input })
  const { people, auctions, rest } = events.branch({
    people: (event) => event.type === 'person',
    auctions: (event) => event.type === 'auction',
  })
  return { people, auctions, bids: rest.filter((event) => event.type === 'bid') }
}

const key = json<number>()
const late = LATEST_MS

/** The auctions with the most bids. */
interface Hottest {
  readonly n: number
  readonly auctions: readonly number[]
}

const hottest = aggregator<{ key: number; n: number }, Hottest>({
  start: () => ({ n: 0, auctions: [] }),
  add(best, item) {
    if (item.n < best.n) return best
    return { n: item.n, auctions: item.n === best.n ? [...best.auctions, item.key] : [item.key] }
  },
})

const highest = aggregator<Bid, Bid | null>({
  start: () => null,
  add: (best, bid) => (best === null || bid.price > best.price ? bid : best),
})

export const QUERIES: Readonly<Record<string, (app: App, input?: InputOptions) => void>> = {
  /** Forwards bids unchanged. */
  q0: (app, input) => eventsOf(app, input).bids.to('out'),

  /** Converts bid prices to euros. */
  q1: (app, input) =>
    eventsOf(app, input)
      .bids.map((bid) => ({ ...bid, price: bid.price * 0.908 }))
      .to('out'),

  /** The bids for some auctions. */
  q2: (app, input) =>
    eventsOf(app, input)
      .bids.filter(({ auction }) => auction % 7 === 0)
      .map(({ auction, price }) => ({ auction, price }))
      .to('out'),

  /** The sellers in three given states who offer items of a given category. */
  q3(app, input) {
    const { people, auctions } = eventsOf(app, input)
    const sellers = people.filter(({ state }) => ['OR', 'ID', 'CA'].includes(state)).keyBy(({ id }) => id, { key })
    auctions
      .filter(({ category }) => category === 10)
      .keyBy(({ id }) => id, { key })
      .toTable('auctions')
      .join('sellers', sellers.toTable('people'), { key: ({ seller }) => seller }, ({ id }, { name, state }) => ({
        name,
        state,
        id,
      }))
      .to('out')
  },

  /** The average of the highest bids of each category. */
  q4(app, input) {
    const { auctions, bids } = eventsOf(app, input)
    auctions
      .keyBy(({ id }) => id, { key })
      .join(
        'valid-bids',
        bids.keyBy(({ auction }) => auction, { key }),
        { within: { before: 0, after: LONGEST_AUCTION_MS }, late },
        ({ category, expires }, { price, time }) => ({ category, price, isValid: time <= expires }),
      )
      .filter(({ isValid }) => isValid)
      .aggregate('winning-bids', { price: max((bid) => bid.price), category: max((bid) => bid.category) })
      .groupBy(({ category }) => category, { key })
      .aggregate('average-prices', { price: avg(({ price }) => price) })
      .to('out')
  },

  /** The auctions with the most bids in the last ten seconds, every two seconds. */
  q5: (app, input) =>
    eventsOf(app, input)
      .bids.keyBy(({ auction }) => auction, { key })
      .window({ hopping: '10s', every: '2s', late })
      .aggregate('bids-per-auction', { n: count() }, { emit: 'onClose' })
      .keyBy(() => 'all')
      .window({ tumbling: '2s' })
      .aggregate('hottest', { hottest }, { emit: 'onClose' })
      .map(({ end, hottest: { n, auctions } }) => ({ end, n, auctions }))
      .to('out'),

  /** The highest bid of every ten seconds. */
  q7: (app, input) =>
    eventsOf(app, input)
      .bids.keyBy(() => 'all')
      .window({ tumbling: '10s', late })
      .aggregate('highest', { highest }, { emit: 'onClose' })
      .map(({ highest }) => highest)
      .to('out'),

  /** The people who opened an auction in the same ten-second window in which they registered. */
  q8(app, input) {
    const { people, auctions } = eventsOf(app, input)
    const windowOf = (time: number): number => Math.floor(time / 10_000)
    people
      .keyBy(({ id }) => id, { key })
      .join(
        'sellers',
        auctions.keyBy(({ seller }) => seller, { key }),
        { within: '10s', late },
        (person, auction) => ({ name: person.name, isSame: windowOf(person.time) === windowOf(auction.time) }),
      )
      .filter(({ isSame }) => isSame)
      .window({ tumbling: '10s', late })
      .aggregate('new-sellers', { name: max(({ name }) => name) }, { emit: 'onClose' })
      .map(({ key: id, name, start }) => ({ id, name, start }))
      .to('out')
  },

  /** The number of bids in each bidder's sessions, with a gap of one second. */
  q11: (app, input) =>
    eventsOf(app, input)
      .bids.keyBy(({ bidder }) => bidder, { key })
      .window({ session: '1s', late })
      .aggregate('sessions', { n: count() }, { emit: 'onClose' })
      .to('out'),

  /** The number of bids per bidder in ten-second windows of processing time. */
  q12: (app, input) =>
    eventsOf(app, input, 'arrival')
      .bids.keyBy(({ bidder }) => bidder, { key })
      .window({ tumbling: '10s' })
      .aggregate('arrivals', { n: count() }, { emit: 'onClose' })
      .to('out'),
}
