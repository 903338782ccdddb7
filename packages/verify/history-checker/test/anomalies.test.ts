import { describe, expect, it } from 'vitest'
import { checkHistory } from '../src/check-history.ts'
import { checkLedger } from '../src/check-transactions.ts'
import { COPIES_TOPIC, Ledger, TRANSFERS_TOPIC } from '../src/ledger.ts'
import type { Operation } from '../src/operation.ts'

type Fields = Partial<Operation>

/** Parses values with their offsets, such as `a@0 b@1`. */
function values(text: string): Operation['values'] {
  return text.split(' ').map((word) => {
    const [value = '', offset = '-1'] = word.split('@')
    return { value, offset: Number(offset) }
  })
}

/** Builds an operation as a real client records it. `history` assigns its times. */
function operation(client: string, kind: Operation['kind'], more: Fields): Operation {
  const times = { invokedUs: Number.NaN, endedUs: Number.NaN }
  return { client, kind, ...times, outcome: 'ok', topic: 'topic', partition: 0, values: [], ...more }
}

const send = (client: string, text: string, more: Fields = {}): Operation =>
  operation(client, 'send', { values: values(text), acks: -1, ...more })
const poll = (client: string, text: string, more: Fields = {}): Operation =>
  operation(client, 'poll', { values: values(text), ...more })
/** Builds a poll of the final read. */
const last = (text: string, more: Fields = {}): Operation => poll('final', text, { final: true, from: 0, ...more })
const claim = (client: string, generation: number): Operation =>
  operation(client, 'claim', { group: 'group', generation, owner: client })
const commit = (client: string, from: number, more: Fields = {}): Operation =>
  operation(client, 'commit', { group: 'group', from, ...more })
const committed = (answer: number): Operation => operation('watcher', 'committed', { group: 'group', answer })

const info = { outcome: 'info' } as const
const committedOnly = { committedOnly: true }
const inside = (name: string, outcome: 'committed' | 'aborted' | 'unknown' = 'committed'): Fields => ({
  transaction: { name, outcome },
})

/** Builds a history in which operations run sequentially, unless they have explicit times. */
function history(operations: readonly Operation[]): readonly Operation[] {
  return operations.map((each, at) => ({
    ...each,
    invokedUs: Number.isNaN(each.invokedUs) ? 100 * at : each.invokedUs,
    endedUs: Number.isNaN(each.endedUs) ? 100 * at + 50 : each.endedUs,
  }))
}

/** A transfer of 5 between two accounts, and its copy. */
function ledger(logs: { readonly accounts: readonly string[]; readonly copy: readonly string[] }): Ledger {
  const made = new Ledger()
  const log = (topic: string, partition: number, texts: readonly string[]) => {
    const placed = texts.map((value, offset) => ({ value, offset }))
    const { name, writes } = made.begin('id', `t:${made.transactions.length}`, 0)
    writes.push(...placed.map((value) => ({ topic, partition, ...value })))
    Object.assign(made.transactions.at(-1) as object, { outcome: 'committed', name })
    return { topic, partition, values: placed, lastStableOffset: 9, highWatermark: 9 }
  }
  made.finalLogs = [
    log(TRANSFERS_TOPIC, 0, logs.accounts.slice(0, 1)),
    log(TRANSFERS_TOPIC, 1, logs.accounts.slice(1)),
    log(COPIES_TOPIC, 0, logs.copy),
  ]
  made.copiedUpTo = [1, 0]
  return made
}

interface Row {
  readonly anomaly: string
  readonly what: string
  readonly bad: readonly Operation[] | Ledger
  /** Why `good` is valid, although it resembles `bad`. */
  readonly but: string
  readonly good: readonly Operation[] | Ledger
}

/** The anomalies that Jepsen looks for in systems with Kafka's protocol. */
const JEPSEN: readonly Row[] = [
  {
    anomaly: 'inconsistent-offsets',
    what: 'one offset has two values',
    bad: [send('w', 'a', info), send('v', 'b', info), poll('r', 'a@0'), poll('s', 'b@0')],
    but: 'two readers get the same value',
    good: [send('w', 'a', info), send('v', 'b', info), poll('r', 'a@0'), poll('s', 'a@0')],
  },
  {
    anomaly: 'duplicate',
    what: 'a value is at two offsets',
    bad: [send('w', 'a@0'), poll('r', 'a@0 a@1')],
    but: 'a producer without idempotence has repeated it',
    good: [send('w', 'a@0', { copies: Infinity }), poll('r', 'a@0 a@1')],
  },
  {
    anomaly: 'G1a',
    what: 'a value is read whose send was refused',
    bad: [send('w', 'a', { outcome: 'fail' }), poll('r', 'a@0')],
    but: 'the send got no answer',
    good: [send('w', 'a', info), poll('r', 'a@0')],
  },
  {
    anomaly: 'G1a',
    what: 'a reader of committed records gets a value of an aborted transaction',
    bad: [send('w', 'a@0', inside('w:1', 'aborted')), poll('r', 'a@0', committedOnly)],
    but: 'the reader wants all records',
    good: [send('w', 'a@0', inside('w:1', 'aborted')), poll('r', 'a@0')],
  },
  {
    anomaly: 'precommitted-read',
    what: 'a transaction reads its own value before its commit',
    bad: [send('w', 'a@0', inside('w:1')), poll('w', 'a@0', { ...inside('w:1'), ...committedOnly })],
    but: 'the next transaction reads it',
    good: [send('w', 'a@0', inside('w:1')), poll('w', 'a@0', { ...inside('w:2'), ...committedOnly })],
  },
  {
    anomaly: 'lost-write',
    what: 'readers pass an acknowledged value and never get it',
    bad: [send('w', 'a@0 b@1 c@2', inside('w:1')), poll('r', 'a@0'), poll('r', 'c@2')],
    but: 'they have not come so far yet',
    good: [send('w', 'a@0 b@1 c@2', inside('w:1')), poll('r', 'a@0'), poll('r', 'b@1')],
  },
  {
    anomaly: 'lost-write',
    what: 'a transaction without an answer is read in part',
    bad: [
      send('w', 'a@0', inside('w:1', 'unknown')),
      send('w', 'b@1', inside('w:1', 'unknown')),
      send('w', 'c@3', inside('w:2')),
      poll('r', 'a@0 c@3', committedOnly),
    ],
    but: 'it was aborted',
    good: [
      send('w', 'a@0', inside('w:1', 'unknown')),
      send('w', 'b@1', inside('w:1', 'unknown')),
      send('w', 'c@3', inside('w:2')),
      poll('r', 'c@3', { ...committedOnly, from: 0 }),
    ],
  },
  {
    anomaly: 'unseen',
    what: 'an acknowledged value is not in the log at the end',
    bad: [send('w', 'a@0'), send('w', 'b@1'), last('a@0')],
    but: 'only the leader had acknowledged it',
    good: [send('w', 'a@0'), send('w', 'b@1', { acks: 1 }), last('a@0')],
  },
  {
    anomaly: 'poll-skip',
    what: 'a reader leaves out an offset from one poll to the next',
    bad: [send('w', 'a@0 b@1 c@2'), poll('r', 'a@0'), poll('r', 'c@2')],
    but: 'it got the partition again in a rebalance',
    good: [send('w', 'a@0 b@1 c@2'), poll('r', 'a@0'), claim('r', 2), poll('r', 'c@2')],
  },
  {
    anomaly: 'nonmonotonic-poll',
    what: 'a reader goes back from one poll to the next',
    bad: [send('w', 'a@0 b@1'), poll('r', 'a@0 b@1'), poll('r', 'b@1')],
    but: 'it got the partition again in a rebalance',
    good: [send('w', 'a@0 b@1'), poll('r', 'a@0 b@1'), claim('r', 2), poll('r', 'b@1')],
  },
  {
    anomaly: 'poll-skip',
    what: 'a poll leaves out an offset',
    bad: [send('w', 'a@0 b@1 c@2'), poll('r', 'a@0 c@2')],
    but: 'the record there ends a transaction',
    good: [send('w', 'a@0', inside('w:1')), send('w', 'c@2', inside('w:2')), poll('r', 'a@0 c@2')],
  },
  {
    anomaly: 'nonmonotonic-poll',
    what: 'a poll goes back',
    bad: [send('w', 'a@0 b@1'), poll('r', 'b@1 a@0')],
    but: 'it is in order',
    good: [send('w', 'a@0 b@1'), poll('r', 'a@0 b@1')],
  },
  {
    anomaly: 'nonmonotonic-send',
    what: 'two sends of a connection are appended in the wrong order',
    bad: [send('w', 'a@1', { connection: 1, endedUs: 900 }), send('w', 'b@0', { connection: 1 })],
    but: 'they used two connections',
    good: [send('w', 'a@1', { connection: 1, endedUs: 900 }), send('w', 'b@0', { connection: 2 })],
  },
  {
    anomaly: 'nonmonotonic-send',
    what: 'the values of a send are appended in the wrong order',
    bad: [send('w', 'a@1 b@0')],
    but: 'another client has written between them (int-send-skip, which Kafka allows)',
    good: [send('w', 'a@0 b@2'), send('v', 'c@1', { invokedUs: 10 })],
  },
  {
    anomaly: 'G1c',
    what: 'two transactions have read what the other one has written',
    bad: [
      send('w', 'a@0', inside('w:1')),
      send('v', 'b@0', { ...inside('v:1'), partition: 1 }),
      poll('w', 'b@0', { ...inside('w:1'), partition: 1 }),
      poll('v', 'a@0', inside('v:1')),
    ],
    but: 'only the order of their writes closes the cycle (G0, which Kafka allows)',
    good: [
      send('w', 'a@0', inside('w:1')),
      send('v', 'b@1', inside('v:1')),
      send('v', 'c@0', { ...inside('v:1'), partition: 1 }),
      send('w', 'd@1', { ...inside('w:1'), partition: 1 }),
      poll('w', 'b@1', { ...inside('w:1'), moved: true }),
    ],
  },
]

/** Further anomalies that other checkers look for. */
const BEYOND: readonly Row[] = [
  {
    anomaly: 'offset-order',
    what: 'a later send gets a smaller offset',
    bad: [send('w', 'a@1'), send('v', 'b@0')],
    but: 'it began before the other one was acknowledged',
    good: [send('w', 'a@1', { endedUs: 900 }), send('v', 'b@0')],
  },
  {
    anomaly: 'reassigned-offset',
    what: 'an offset is acknowledged twice',
    bad: [send('w', 'a@0'), send('v', 'b@0')],
    but: 'only its leader had acknowledged the first one',
    good: [send('w', 'a@0', { acks: 1 }), send('v', 'b@0')],
  },
  {
    anomaly: 'phantom',
    what: 'the checksum in a value is wrong, so the client notes something that nobody has sent',
    bad: [send('w', 'a@0', info), poll('r', 'damaged@0')],
    but: 'it is right',
    good: [send('w', 'a@0', info), poll('r', 'a@0')],
  },
  {
    anomaly: 'commit-lost',
    what: 'the committed offset of a group goes back',
    bad: [commit('m', 1), commit('m', 2), committed(1)],
    but: 'a repeated request came late',
    good: [commit('m', 1, { copies: 2 }), commit('m', 2), committed(1)],
  },
  {
    anomaly: 'commit-beyond-watermark',
    what: 'an offset above the high watermark is committed',
    bad: [send('w', 'a@0'), commit('m', 2), last('a@0', { highWatermark: 1 })],
    but: 'it is the high watermark',
    good: [send('w', 'a@0'), commit('m', 1), last('a@0', { highWatermark: 1 })],
  },
  {
    anomaly: 'commit-beyond-watermark',
    what: 'an offset is committed before the record below it was sent',
    bad: [commit('m', 1), send('w', 'a@0'), poll('r', 'a@0')],
    but: 'the record was on its way',
    good: [send('w', 'a@0', { endedUs: 900 }), commit('m', 1), poll('r', 'a@0')],
  },
  {
    anomaly: 'two-owners',
    what: 'a partition has two owners in a generation',
    bad: [claim('m', 1), claim('n', 1)],
    but: 'the generation is another one',
    good: [claim('m', 1), claim('n', 2)],
  },
  {
    anomaly: 'fenced-commit',
    what: 'the former owner of a partition commits',
    bad: [claim('m', 1), claim('n', 2), commit('m', 5, { generation: 1 })],
    but: 'its commit is refused',
    good: [claim('m', 1), claim('n', 2), commit('m', 5, { generation: 1, outcome: 'fail', error: 22 })],
  },
  {
    anomaly: 'copy-differs',
    what: 'a copy that is made exactly once has a record too many',
    bad: ledger({ accounts: ['p:0/0=-5', 'p:0/1=5'], copy: ['p:0/0=-5', 'p:1/0=-5'] }),
    but: 'it has the same records',
    good: ledger({ accounts: ['p:0/0=-5', 'p:0/1=5'], copy: ['p:0/0=-5'] }),
  },
  {
    anomaly: 'account-sum',
    what: 'transfers change the sum of all accounts',
    bad: ledger({ accounts: ['p:0/0=-5', 'p:0/1=6'], copy: ['p:0/0=-5'] }),
    but: 'they add up to 0',
    good: ledger({ accounts: ['p:0/0=-5', 'p:0/1=5'], copy: ['p:0/0=-5'] }),
  },
]

function found(fields: Row['bad']): readonly string[] {
  const violations = fields instanceof Ledger ? checkLedger(fields) : checkHistory(history(fields))
  return violations.map(({ invariant }) => invariant)
}

describe.each([
  ['Jepsen finds', JEPSEN],
  ['others find', BEYOND],
] as const)('an anomaly that %s', (_, rows) => {
  for (const { anomaly, what, bad, but, good } of rows)
    it(`${anomaly}: ${what}; not if ${but}`, () => {
      expect(found(bad)).toContain(anomaly)
      expect(found(good)).toEqual([])
    })
})
