import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, it } from 'vitest'
import { checkHistory } from '../src/check-history.ts'
import { logName, type Operation } from '../src/operation.ts'
import { countRecords, type Totals } from '../src/totals.ts'
import { GoodHistory } from './good-history.ts'

const isFinalPoll = ({ kind, final }: Operation): boolean => kind === 'poll' && final === true

/** Replaces the final read with one in which random records are removed, copied or moved. */
function mutate(history: readonly Operation[], draw: Draw): Operation[] {
  const logs = [...Map.groupBy(history.filter(isFinalPoll), logName).values()].map((polls) => {
    const values = polls.flatMap((poll) => poll.values.map(({ value }) => value))
    for (let left = draw.between(0, 4); left > 0 && values.length > 0; left--) {
      const at = draw.between(0, values.length - 1)
      const value = values[at] as string
      const change = draw.pick(['remove', 'copy', 'move'])
      if (change !== 'copy') values.splice(at, 1)
      if (change !== 'remove') values.splice(draw.between(0, values.length), 0, value)
    }
    return { ...(polls[0] as Operation), values: values.map((value, offset) => ({ value, offset })) }
  })
  return [...history.filter((operation) => !isFinalPoll(operation)), ...logs]
}

/** Follows the definitions word for word, in quadratic time. */
function naiveTotals(history: readonly Operation[], unread: ReadonlySet<string>): Totals {
  const final = history.filter(isFinalPoll).flatMap(({ values }) => values.map(({ value }) => value))
  const sent = history
    .filter(({ kind, acks }) => kind === 'send' && acks === -1)
    .flatMap((send) => send.values.map(({ value }) => ({ ...send, value, at: final.indexOf(value) })))
  const acknowledged = sent.filter(({ outcome }) => outcome === 'ok')
  const missing = acknowledged.filter(({ at }) => at < 0)
  return {
    acknowledged: acknowledged.length,
    lost: missing.length,
    unread: missing.filter((record) => unread.has(logName(record))).length,
    doubled: sent.filter(({ value, at }) => final.lastIndexOf(value) !== at).length,
    reordered: acknowledged.filter(({ client, partition, at }, index) =>
      acknowledged
        .slice(index + 1)
        .some((later) => later.client === client && later.partition === partition && later.at >= 0 && later.at < at),
    ).length,
  }
}

it('the totals equal a naive count, and no record that survived or was not read is called lost', () => {
  const kindsSeen = new Set<string>()
  for (let seed = 1; seed <= 60; seed++) {
    const draw = new Draw(new SeededRandom(`totals/${seed}`))
    const history = mutate(new GoodHistory(seed).operations, draw)
    const unread = new Set(draw.chance(25) ? ['topic-0'] : [])
    const { totals, examples } = countRecords(history, unread)
    expect(totals, `seed ${seed}`).toEqual(naiveTotals(history, unread))
    for (const [kind, count] of Object.entries(totals)) if (count > 0) kindsSeen.add(kind)

    const survivors = new Set(history.filter(isFinalPoll).flatMap(({ values }) => values.map(({ value }) => value)))
    const wrong = [...examples, ...checkHistory(history, unread)]
      .filter(({ invariant }) => ['lost-write', 'unseen', 'vanished'].includes(invariant))
      .filter(
        ({ message, operations }) =>
          survivors.has(message.split(' ')[1] ?? '') || unread.has(logName(operations[0] as Operation)),
      )
    expect(wrong, `seed ${seed}`).toEqual([])
  }
  expect(kindsSeen.size).toBe(5)
})
