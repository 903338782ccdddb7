// The events of NEXMark, a benchmark for queries over an online auction: people, their auctions, and bids.

export interface Person {
  readonly type: 'person'
  readonly id: number
  readonly name: string
  readonly state: string
  readonly time: number
}

export interface Auction {
  readonly type: 'auction'
  readonly id: number
  readonly seller: number
  readonly category: number
  readonly expires: number
  readonly time: number
}

export interface Bid {
  readonly type: 'bid'
  readonly auction: number
  readonly bidder: number
  readonly price: number
  readonly time: number
}

export type NexmarkEvent = Person | Auction | Bid

export const LONGEST_AUCTION_MS = 20_000

/** The maximum time by which an event arrives out of order. */
export const LATEST_MS = 500

const STATES = ['OR', 'ID', 'CA', 'NY', 'WA']

/** Returns a seeded generator of integers from 0 to n - 1. */
export function randomNumbers(seed: number): (n: number) => number {
  let state = seed
  return (n) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((state / 2 ** 32) * n)
  }
}

/** Generates events: 2 % people, 6 % auctions and 92 % bids, out of order by up to `LATEST_MS`. */
export function nexmarkEvents({
  count,
  start,
  stepMs,
  seed = 1,
}: {
  count: number
  start: number
  stepMs: number
  seed?: number
}): NexmarkEvent[] {
  const random = randomNumbers(seed)
  let people = 1
  let auctions = 1
  return Array.from({ length: count }, (_, index): NexmarkEvent => {
    const time = start + index * stepMs - (random(4) === 0 ? random(LATEST_MS) : 0)
    const kind = index % 50
    if (kind === 0)
      return { type: 'person', id: people++, name: `person ${people}`, state: STATES[random(5)] ?? '', time }
    if (kind <= 3)
      return {
        type: 'auction',
        id: auctions++,
        seller: recent(people, random),
        category: 8 + random(4),
        expires: time + 1000 + random(LONGEST_AUCTION_MS - 1000),
        time,
      }
    return {
      type: 'bid',
      auction: recent(auctions, random),
      bidder: recent(people, random),
      price: 1 + random(10_000),
      time,
    }
  })
}

/** Picks one of the last twenty IDs, favoring the newest. */
function recent(next: number, random: (n: number) => number): number {
  return Math.max(1, next - 1 - Math.min(random(20), random(20)))
}
