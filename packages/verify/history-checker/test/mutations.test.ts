import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { describe, expect, inject, it } from 'vitest'
import { checkHistory } from '../src/check-history.ts'
import type { Operation } from '../src/operation.ts'
import { GoodHistory } from './good-history.ts'

/**
 * Changes a valid history so that no correct cluster could have produced it. Returns false if the history has no
 * operation that this mutation applies to.
 */
type Mutation = (history: Operation[], draw: Draw) => boolean

const MUTATIONS: Readonly<Record<string, readonly [mutation: Mutation, oneOf: readonly string[]]>> = {
  'the final readers miss a record in the middle of a log': [
    (history, draw) => {
      const poll = pick(history, draw, (each) => each.final === true && each.values.length > 2)
      poll?.values.splice(1, 1)
      return poll !== null
    },
    ['poll-skip'],
  ],
  'the final readers miss the end of a log': [
    (history) => {
      const at = history.findLastIndex(
        ({ final, values, topic, partition }) =>
          final === true &&
          values.some(({ offset }) => history.some((each) => isAcknowledged(each, topic, partition, offset))),
      )
      if (at < 0) return false
      const { partition } = history[at] as Operation
      const rest = history.filter((each, i) => i < at || each.final !== true || each.partition !== partition)
      history.splice(0, history.length, ...rest)
      return true
    },
    ['unseen'],
  ],
  'two records of a batch are swapped': [
    (history, draw) => {
      const batches = history.filter(({ kind, copies, values }) => kind === 'send' && copies === 1 && values.length > 1)
      const poll = pick(history, draw, ({ final, values }) => {
        const [first, second] = values
        return final === true && batches.some((send) => holds(send, first?.value) && holds(send, second?.value))
      })
      if (poll === null) return false
      const [first, second] = poll.values as unknown as [{ value: string }, { value: string }]
      ;[first.value, second.value] = [second.value, first.value]
      return true
    },
    ['torn-batch', 'duplicate'],
  ],
  'a rejected write was read': [
    (history, draw) => {
      const send = pick(history, draw, (each) => each.kind === 'send' && isRead(history, each))
      if (send !== null) Object.assign(send, { outcome: 'fail', copies: 0 })
      return send !== null
    },
    ['G1a'],
  ],
  'a value was read that nobody wrote': [
    (history, draw) => {
      const send = pick(history, draw, (each) => each.kind === 'send' && isRead(history, each))
      if (send !== null) history.splice(history.indexOf(send), 1)
      return send !== null
    },
    ['phantom'],
  ],
  'a write is acknowledged with an offset that is too large by one': [
    (history, draw) => {
      const send = pick(history, draw, (each) => each.kind === 'send' && each.outcome === 'ok' && isRead(history, each))
      for (const value of send?.values ?? []) value.offset++
      return send !== null
    },
    ['duplicate', 'lost-write', 'reassigned-offset', 'unseen'],
  ],
  'a reader skips a record': [
    (history, draw) => {
      const poll = pick(history, draw, (each) => each.kind === 'poll' && each.moved === false && each.values.length > 1)
      poll?.values.shift()
      return poll !== null
    },
    ['poll-skip'],
  ],
  'a reader gets a record twice': [
    (history, draw) => {
      const poll = pick(
        history,
        draw,
        ({ kind, values, moved }) => kind === 'poll' && moved !== true && values.length > 0,
      )
      if (poll !== null) poll.values.push({ ...(poll.values[0] as { value: string; offset: number }) })
      return poll !== null
    },
    ['nonmonotonic-poll'],
  ],
  'a record was read above the high watermark': [
    (history, draw) => {
      const poll = pick(history, draw, ({ kind, values }) => kind === 'poll' && values.length > 0)
      if (poll !== null) Object.assign(poll, { highWatermark: poll.values[0]?.offset })
      return poll !== null
    },
    ['beyond-watermark'],
  ],
  'a log starts above the deleted records': [
    (history, draw) => {
      const earliest = pick(history, draw, ({ asked }) => asked === 'earliest')
      if (earliest !== null) Object.assign(earliest, { answer: 1_000_000 })
      return earliest !== null
    },
    ['log-start'],
  ],
}

function pick(history: readonly Operation[], draw: Draw, fits: (each: Operation) => boolean): Operation | null {
  const fitting = history.filter(fits)
  return fitting.length === 0 ? null : draw.pick(fitting)
}

function isRead(history: readonly Operation[], send: Operation): boolean {
  const names = new Set(send.values.map(({ value }) => value))
  return history.some(({ kind, values }) => kind === 'poll' && values.some(({ value }) => names.has(value)))
}

function holds({ values }: Operation, name: string | undefined): boolean {
  return values.some(({ value }) => value === name)
}

function isAcknowledged(each: Operation, topic: string, partition: number, offset: number): boolean {
  const { kind, outcome, acks, values } = each
  const same = kind === 'send' && each.topic === topic && each.partition === partition
  return same && outcome === 'ok' && acks === -1 && values.some((value) => value.offset === offset)
}

/**
 * The seeds that are always tested. Every mutation is known to find a suitable operation in most of the histories that
 * these seeds generate.
 */
const FIXED = [0, 1, 2, 3, 4]
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 0)
const SEEDS = new Set([...FIXED, ...Array.from({ length: 5 * inject('depth') }, (_, at) => FIRST + at)])

describe('one change to a correct history', () => {
  for (const [name, [mutation, oneOf]] of Object.entries(MUTATIONS))
    it(`is found: ${name}`, () => {
      let applied = 0
      for (const seed of SEEDS) {
        const { operations } = new GoodHistory(seed)
        if (!mutation(operations, new Draw(new SeededRandom(`${name}/${seed}`)))) continue
        if (FIXED.includes(seed)) applied++
        const found = checkHistory(operations).map(({ invariant }) => invariant)
        expect(
          found.some((invariant) => oneOf.includes(invariant)),
          `seed ${seed}: ${found.join()}`,
        ).toBe(true)
      }
      expect(applied).toBeGreaterThan(2)
    })
})
