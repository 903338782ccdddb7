import { describe, expect, it } from 'vitest'
import type { PartitionState } from '../../src/index.ts'
import { toBrokerSet, diagnoseTopic } from '../../src/judge/topics.ts'

const partition = (number: number, change: Partial<PartitionState> = {}): PartitionState => ({
  partition: number,
  leader: 1,
  replicas: [1, 2, 3],
  isr: [1, 2, 3],
  startOffset: 0,
  endOffset: 10,
  bytes: 100,
  ...change,
})

const brokers = (...running: number[]) => ({ running: new Set(running), count: 3 })

function judge(partitions: readonly PartitionState[], minInSync = 1, running = [1, 2, 3]) {
  return diagnoseTopic({ name: 'orders', partitions, minInSync }, brokers(...running))
}

describe('a topic', () => {
  it.each([
    ['aabc', 'shared-rack'],
    ['aaab', 'shared-rack'],
    ['aabb', undefined],
    ['aaaa', undefined],
    ['abca', undefined],
  ])('on the first three brokers of the racks %s has the finding %s', (racks, kind) => {
    const brokerSet = toBrokerSet(
      racks.split('').map((rack, at) => ({ id: at + 1, host: 'h', port: 1, rack, fenced: false })),
    )
    expect(diagnoseTopic({ name: 'orders', partitions: [partition(0)], minInSync: 1 }, brokerSet)?.kind).toBe(kind)
  })

  it('whose replicas are in sync has no risk', () => {
    expect(judge([partition(0), partition(1)])).toBeNull()
  })

  it('without a leader names the brokers to start', () => {
    const found = judge([partition(0), partition(1, { leader: null, replicas: [2, 3], isr: [] })], 1, [1])
    expect(found).toMatchObject({
      kind: 'no-leader',
      severity: 'problem',
      message: 'Partition 1 of topic orders has no leader and cannot be written or read. Brokers 2 and 3 are down.',
      fix: 'Start brokers 2 and 3.',
      subject: { type: 'topic', name: 'orders', partition: 1 },
    })
  })

  it('with too few replicas in sync refuses writes, and says what it has and needs', () => {
    const found = judge([partition(2, { isr: [1] })], 2, [1, 2, 3])
    expect(found?.message).toBe(
      'Partition 2 of topic orders rejects writes with acks=all: 1 replica is in sync, and 2 must be (min.insync.replicas).',
    )
    expect(found?.fix).toBe('Wait until the other replicas have caught up.')
    expect(judge([partition(2, { isr: [1] })], 2, [1])?.fix).toBe('Start brokers 2 and 3.')
    expect(judge([partition(0, { replicas: [1], isr: [1] })], 2)?.kind).toBe('one-replica')
  })

  it('with replicas behind works, but is at risk', () => {
    expect(judge([partition(0, { isr: [1, 2] }), partition(1, { isr: [1] })])).toMatchObject({
      kind: 'replicas-behind',
      severity: 'warning',
      brief: '3 replicas out of sync',
    })
  })

  it('with one replica is lost with its broker, where there could be more', () => {
    const single = [partition(0, { replicas: [2], isr: [2], leader: 2 })]
    expect(judge(single)).toMatchObject({
      brief: 'one replica: lost with broker 2',
      fix: 'Add replicas: millrace topic alter orders --replication-factor 3',
    })
    const alone = { running: new Set([2]), count: 1 }
    expect(diagnoseTopic({ name: 'orders', partitions: single, minInSync: 1 }, alone)).toBeNull()
  })

  it('that needs all its replicas in sync is at risk from any broker failure', () => {
    expect(judge([partition(0)], 3)).toMatchObject({
      brief: 'one broker down stops its writes',
      fix: expect.stringContaining('min.insync.replicas=2') as string,
    })
  })

  it('whose uploads have waited for more than 15 minutes names the partition that has waited longest', () => {
    const waiting = (...minutes: number[]) =>
      judge(
        minutes.map((each, at) =>
          partition(at, { remote: { bytes: 0, logBytes: 1e9, pendingBytes: 1e9, pendingMs: each * 60_000 } }),
        ),
      )
    expect(waiting(1, 15)).toBeNull()
    expect(waiting(16, 40, 1)).toMatchObject({
      kind: 'uploads-behind',
      brief: '3 GB not uploaded',
      subject: { partition: 1 },
    })
  })

  it('whose settings are unknown is judged by its replicas alone', () => {
    const found = diagnoseTopic({ name: 'orders', partitions: [partition(0)], minInSync: null }, brokers(1, 2, 3))
    expect(found).toBeNull()
  })
})
