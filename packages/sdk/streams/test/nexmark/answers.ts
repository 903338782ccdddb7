import type { Auction, Bid, NexmarkEvent, Person } from './events.ts'

// The expected query results, computed directly from the complete list of events.

export interface Result {
  readonly key: unknown
  readonly value: unknown
}

const HOP_MS = 2000
const WINDOW_MS = 10_000
const SESSION_GAP_MS = 1000

const windowOf = (time: number, size = WINDOW_MS): number => Math.floor(time / size) * size

function groups<K, T>(list: readonly T[], key: (item: T) => K): Map<K, T[]> {
  return Map.groupBy(list, key)
}

interface Events {
  readonly people: readonly Person[]
  readonly auctions: readonly Auction[]
  readonly bids: readonly Bid[]
}

const ANSWERS: Readonly<Record<string, (events: Events) => readonly unknown[]>> = {
  q0: ({ bids }) => bids,
  q1: ({ bids }) => bids.map((bid) => ({ ...bid, price: bid.price * 0.908 })),
  q2: ({ bids }) => bids.filter(({ auction }) => auction % 7 === 0).map(({ auction, price }) => ({ auction, price })),

  q3({ people, auctions }) {
    const sellers = new Map(people.map((person) => [person.id, person]))
    return auctions.flatMap(({ id, seller, category }) => {
      const { name, state = '' } = sellers.get(seller) ?? {}
      return category === 10 && ['OR', 'ID', 'CA'].includes(state) ? [[id, { name, state, id }]] : []
    })
  },

  q4({ auctions, bids }) {
    const byAuction = groups(bids, ({ auction }) => auction)
    const winning = auctions.flatMap(({ id, category, time, expires }) => {
      const valid = (byAuction.get(id) ?? []).filter((bid) => bid.time >= time && bid.time <= expires)
      return valid.length === 0 ? [] : [{ category, price: Math.max(...valid.map(({ price }) => price)) }]
    })
    return Array.from(
      groups(winning, ({ category }) => category),
      ([category, list]) => [category, { price: list.reduce((sum, { price }) => sum + price, 0) / list.length }],
    )
  },

  q5({ bids }) {
    const ends = new Map<number, Map<number, number>>()
    for (const { time, auction } of bids)
      for (let end = windowOf(time, HOP_MS) + HOP_MS; end <= time + WINDOW_MS; end += HOP_MS) {
        const counts = ends.get(end) ?? new Map<number, number>()
        ends.set(end, counts.set(auction, (counts.get(auction) ?? 0) + 1))
      }
    return Array.from(ends, ([end, counts]) => {
      const n = Math.max(...counts.values())
      const auctions = [...counts].filter(([, own]) => own === n).map(([auction]) => auction)
      return { end, n, auctions: auctions.sort((a, b) => a - b) }
    })
  },

  q7: ({ bids }) =>
    Array.from(groups(bids, ({ time }) => windowOf(time)).values(), (list) =>
      list.reduce((best, bid) => (bid.price > best.price ? bid : best)),
    ),

  q8({ people, auctions }) {
    const sellers = new Set(auctions.map(({ seller, time }) => `${seller} ${windowOf(time)}`))
    return people.flatMap(({ id, name, time }) => {
      const start = windowOf(time)
      return sellers.has(`${id} ${start}`) ? [{ id, name, start }] : []
    })
  },

  q11: ({ bids }) =>
    Array.from(
      groups(bids, ({ bidder }) => bidder),
      ([key, list]) => {
        const sessions: { key: number; start: number; end: number; n: number }[] = []
        for (const { time } of list.toSorted((a, b) => a.time - b.time)) {
          const last = sessions.at(-1)
          if (last === undefined || time - last.end > SESSION_GAP_MS)
            sessions.push({ key, start: time, end: time, n: 1 })
          else Object.assign(last, { end: time, n: last.n + 1 })
        }
        return sessions
      },
    ).flat(),

  // This query uses processing-time windows, whose counts are unpredictable. Only each bidder's total over all windows
  // can be checked.
  q12: ({ bids }) =>
    Array.from(
      groups(bids, ({ bidder }) => bidder),
      ([bidder, { length }]) => [bidder, length],
    ),
}

/** Returns a query's expected results, in the format of `resultsOf`. */
export function answersOf(query: string, events: readonly NexmarkEvent[]): string[] {
  const answer = ANSWERS[query]
  if (answer === undefined) throw new Error(`there is no answer for ${query}`)
  const found = answer({
    people: events.filter((event) => event.type === 'person'),
    auctions: events.filter((event) => event.type === 'auction'),
    bids: events.filter((event) => event.type === 'bid'),
  })
  return sorted(found)
}

/** Normalizes a query's output by sorting it and dropping the intermediate results of tables. */
export function resultsOf(query: string, results: readonly Result[]): string[] {
  if (query === 'q3' || query === 'q4') {
    const latest = new Map(results.map(({ key, value }) => [key, value]))
    return sorted([...latest].filter(([, value]) => value !== null))
  }
  const values = results.map(({ value }) => value)
  if (query === 'q5')
    return sorted(
      (values as { auctions: number[] }[]).map((result) => ({
        ...result,
        auctions: result.auctions.toSorted((a, b) => a - b),
      })),
    )
  if (query !== 'q12') return sorted(values)
  const arrived = groups(values as { key: number; n: number }[], ({ key }) => key)
  return sorted(Array.from(arrived, ([key, list]) => [key, list.reduce((sum, { n }) => sum + n, 0)]))
}

/**
 * Serializes results with sorted fields. Fractions are rounded to six digits, because floating-point sums depend on
 * their order.
 */
function sorted(list: readonly unknown[]): string[] {
  const plain = (_: string, value: unknown): unknown => {
    if (typeof value === 'number') return Number(value.toFixed(6))
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  }
  return list.map((item) => JSON.stringify(item, plain)).sort()
}
