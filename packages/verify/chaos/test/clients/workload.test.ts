import { COPIES_TOPIC, type Operation, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { expect, test } from 'vitest'
import { allPartitions, WRITES_TOPIC } from '../../src/clients/topics.ts'
import { ClientWorkload } from '../../src/clients/workload.ts'
import { describeVerdict } from '../../src/page/findings.ts'
import type { ChaosReport, Judgement, WorkloadContext } from '../../src/types.ts'

const HEALED_US = 100

/** The built-in workload without a cluster. Its history is made by the test. */
class MadeWorkload extends ClientWorkload {
  protected override cluster = { seed: 1, nowUs: () => 0 } as WorkloadContext
  protected override readonly readAll = async () => ({ unread: new Set<string>(), problem: null })
}

/** Judges a history in which each kind of work succeeds, but those that are `stuck` only before the faults are healed. */
function judge(stuck: Partial<Operation> | null, workload = new MadeWorkload({})) {
  const work: Partial<Operation>[] = [
    ...allPartitions(WRITES_TOPIC).map(({ partition }) => ({ kind: 'send', acks: -1, partition }) as const),
    { kind: 'transaction', topic: TRANSFERS_TOPIC },
    { kind: 'commit', group: 'readers', from: 0 },
    { kind: 'commit', group: 'classic', from: 0 },
  ]
  for (const [at, entry] of work.entries()) {
    const isStuck = stuck !== null && Object.entries(stuck).every(([key, value]) => entry[key as 'kind'] === value)
    const endedUs = isStuck ? 1 : HEALED_US + 1
    const values = entry.kind === 'send' ? [{ value: `w1:${at}`, offset: 0 }] : []
    const common = { client: 'w1', topic: WRITES_TOPIC, partition: 0, invokedUs: 0, endedUs, values }
    workload.recorder.add({ ...common, ...entry } as Operation)
    if (entry.kind === 'send')
      workload.recorder.add({ ...common, client: 'final', kind: 'poll', partition: at, final: true })
  }
  return workload.check({ isWhole: false, healedUs: HEALED_US })
}

function missingWork({ records }: Judgement): unknown {
  return records?.work.filter(({ hasResumed }) => !hasResumed).map(({ missing }) => missing)
}

test('nothing is missing if all kinds of work go on after the faults, and only acks=all records are counted', async () => {
  const judgement = await judge(null)
  expect([judgement.violations, missingWork(judgement)]).toEqual([[], []])
  expect(judgement.records?.acknowledgedUs).toHaveLength(allPartitions(WRITES_TOPIC).length)
})

test.each([
  [{ kind: 'send', partition: 4 }, 'No write to writes-4 was acknowledged'],
  [{ kind: 'transaction' }, 'No transaction was committed'],
  [{ group: 'classic' }, 'No offset of group classic was committed'],
] as const)('it is recorded if %j never succeeds after the faults', async (stuck, reason) => {
  expect(missingWork(await judge(stuck))).toEqual([reason])
})

test('a failure begins with the totals of transactional records too', async () => {
  const workload = new MadeWorkload({})
  const { ledger } = workload.recorder
  const write = (outcome: 'committed' | 'aborted' | 'unknown', topic: string, value: string): void => {
    const transaction = Object.assign(ledger.begin('t1', value, 0), { outcome })
    transaction.writes.push({ topic, partition: 0, value, offset: 0 })
  }
  for (const value of ['lost', 'late', 'early', 'twice']) write('committed', TRANSFERS_TOPIC, value)
  write('aborted', TRANSFERS_TOPIC, 'aborted')
  write('unknown', TRANSFERS_TOPIC, 'unknown')
  // A copy has the value of its original, and is written again after an abort or a lost offset.
  for (const outcome of ['aborted', 'committed'] as const) write(outcome, COPIES_TOPIC, 'early')
  for (const outcome of ['committed', 'committed'] as const) write(outcome, COPIES_TOPIC, 'twice')
  const logOf = (topic: string, ...names: string[]) => {
    const values = names.map((value, offset) => ({ value, offset }))
    return { topic, partition: 0, values, lastStableOffset: 9, highWatermark: 9 }
  }
  ledger.finalLogs = [logOf(TRANSFERS_TOPIC, 'early', 'late', 'twice'), logOf(COPIES_TOPIC, 'early', 'twice', 'twice')]
  const { violations, records } = await judge(null, workload)
  const report = { verdict: 'failed', violations, history: [], faults: [], ...records }
  expect(describeVerdict(report as unknown as ChaosReport)).toBe(
    'Failed: 0 lost, 0 doubled and 0 reordered of 6 acknowledged records; in transactions, 1 lost, 1 doubled and 1 reordered of 6 acknowledged records',
  )
})

test('runs with the same seed on a shared cluster do not use or delete the topics of each other', () => {
  const [one = '', other = ''] = [1, 2].map(
    () => new MadeWorkload({ prefix: 'seed-7-', deletesAll: true }).names.prefix,
  )
  expect(one).toMatch(/^seed-7-/)
  expect(one.startsWith(other)).toBe(false)
})
