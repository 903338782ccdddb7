// Checks how a group handled orders, and reports these faults:
//
// - lost: an acknowledged order was never handled.
// - committed early: an offset was committed before all orders below it were handled.
// - out of order: an order was started before the customer's previous order was first handled, or a worker handled a
//   customer's orders out of sequence within one assignment.
// - handled too late: an order was started after the group had committed it.
//
// So an order may be repeated only while it is uncommitted, and only after its partition is reassigned.
import type { SeenCommit } from './commit-monitor.ts'

/** A test order. Each customer's orders are numbered from 0, and the customer is the record key. */
export interface Order {
  readonly customer: string
  readonly number: number
}

/** An order that a worker has handled. Times are wall clock times in milliseconds. */
export interface Handling extends Order {
  readonly partition: number
  readonly offset: number
  readonly appendedMs: number
  readonly startedMs: number
  readonly endedMs: number
  /** Names the worker's process, and the number of assignments that it had received so far. */
  readonly assignment: string
}

export interface History {
  /** The orders that the cluster acknowledged. */
  readonly acknowledged: readonly Order[]
  /** The orders that each worker handled, in order of completion. */
  readonly handlings: readonly (readonly Handling[])[]
  /** The committed offsets of each partition, in chronological order. */
  readonly commits: ReadonlyMap<number, readonly SeenCommit[]>
}

export interface Verdict {
  readonly acknowledged: number
  /** The number of different orders that were handled. */
  readonly handled: number
  /** How often an order was handled again. */
  readonly repeated: number
  /** The longest time in which no order was handled. */
  readonly longestPauseMs: number
  /** Descriptions of the faults. */
  readonly lost: readonly string[]
  readonly committedEarly: readonly string[]
  readonly outOfOrder: readonly string[]
  readonly handledTooLate: readonly string[]
}

/** The earliest start and the earliest end of handling an order, which may come from different attempts. */
interface First {
  startedMs: number
  endedMs: number
}

/** An order may still be started for `graceMs` after its commit. */
export function checkOrders({ acknowledged, handlings, commits }: History, graceMs = 0): Verdict {
  const all = handlings.flat()
  const byOrder = firsts(all, nameOf)
  return {
    acknowledged: acknowledged.length,
    handled: byOrder.size,
    repeated: all.length - byOrder.size,
    longestPauseMs: longestPause(all),
    lost: acknowledged.map(nameOf).filter((name) => !byOrder.has(name)),
    committedEarly: committedEarly(firsts(all, positionKey), commits),
    outOfOrder: [...begunTooEarly(all, byOrder), ...handlings.flatMap(unordered)],
    handledTooLate: all
      .filter((handling) => isCommitted(handling, commits.get(handling.partition) ?? [], graceMs))
      .map(describe),
  }
}

function nameOf({ customer, number }: Order): string {
  return `${customer}#${number}`
}

function positionKey({ partition, offset }: Pick<Handling, 'partition' | 'offset'>): string {
  return `${partition}:${offset}`
}

function describe(handling: Handling): string {
  return `${nameOf(handling)} at ${positionKey(handling)} by ${handling.assignment}`
}

function longestPause(handlings: readonly Handling[]): number {
  const ends = handlings.map(({ endedMs }) => endedMs).toSorted((a, b) => a - b)
  return ends.reduce((longest, endedMs, at) => Math.max(longest, endedMs - (ends[at - 1] ?? endedMs)), 0)
}

function firsts(handlings: readonly Handling[], keyOf: (handling: Handling) => string): Map<string, First> {
  const earliest = (attempts: readonly Handling[], time: keyof First): number =>
    Math.min(...attempts.map((attempt) => attempt[time]))
  const entries = Array.from(Map.groupBy(handlings, keyOf), ([key, attempts]): [string, First] => [
    key,
    { startedMs: earliest(attempts, 'startedMs'), endedMs: earliest(attempts, 'endedMs') },
  ])
  return new Map(entries)
}

/** Finds the orders that were committed before they had been handled. */
function committedEarly(byPosition: ReadonlyMap<string, First>, commits: History['commits']): string[] {
  const early: string[] = []
  for (const [partition, seen] of commits) {
    let next = 0
    for (const { atMs, offset } of seen)
      for (; next < offset; next++) {
        const position = positionKey({ partition, offset: next })
        const endedMs = byPosition.get(position)?.endedMs ?? Infinity
        if (endedMs > atMs)
          early.push(`${position}, ${endedMs === Infinity ? 'never handled' : `${endedMs - atMs} ms`}`)
      }
  }
  return early
}

/**
 * Finds orders that were started before the customer's previous order was handled. Lost orders are reported separately.
 */
function begunTooEarly(all: readonly Handling[], byOrder: ReadonlyMap<string, First>): string[] {
  const numbers = new Map<string, Set<number>>()
  for (const { customer, number } of all)
    numbers.set(customer, (numbers.get(customer) ?? new Set<number>()).add(number))
  return [...numbers].flatMap(([customer, handled]) => {
    const inOrder = [...handled].toSorted((a, b) => a - b).map((number) => nameOf({ customer, number }))
    return inOrder.filter((name, at) => {
      const previous = byOrder.get(inOrder[at - 1] ?? '')
      return previous !== undefined && (byOrder.get(name) as First).startedMs < previous.endedMs
    })
  })
}

/** Finds orders that a worker handled out of sequence for their customer, within one assignment. */
function unordered(handlings: readonly Handling[]): string[] {
  const last = new Map<string, Handling>()
  return handlings
    .filter((handling) => {
      const line = `${handling.assignment} ${handling.customer}`
      const previous = last.get(line)
      last.set(line, handling)
      return previous !== undefined && (handling.number <= previous.number || handling.startedMs < previous.endedMs)
    })
    .map(describe)
}

/** Whether the group had committed the order before its handler started. */
function isCommitted({ offset, startedMs }: Handling, commits: readonly SeenCommit[], graceMs: number): boolean {
  const before = commits.findLast(({ atMs }) => atMs < startedMs - graceMs)
  return before !== undefined && offset < before.offset
}
