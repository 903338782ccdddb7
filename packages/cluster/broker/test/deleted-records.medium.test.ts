import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually, sleep } from './cluster.ts'
import { logOf } from './contents.ts'
import { BROKERS, VirtualPartition } from './virtual-partition.ts'

it.each([1, 2])(
  'DeleteRecords waits until broker %i has the log start on disk, so a crash cannot undo it',
  async (id) => {
    await using cluster = await Cluster.started('durable start', 2, { replicaLagTimeMaxMs: 60_000 })
    await cluster.topic('t', [1, 2])
    await cluster.broker(1).produce('t', ['a', 'b', 'c'])
    const broker = cluster.broker(id)
    const held: (() => void)[] = []
    const results: unknown[] = []
    broker.faults.held = held
    cluster
      .broker(1)
      .replica('t')
      .deleteRecords(2, (...result) => results.push(result))
    await eventually(() => expect(logOf(cluster.broker(2), 't').logStart).toBe(2))
    // Wait past the follower's next tick, so that a premature acknowledgement would have arrived by now.
    await sleep(250)
    expect(results).toEqual([])
    broker.faults.held = null
    for (const write of held) write()
    await eventually(() => expect(results).toEqual([[ErrorCode.NONE, 2]]))
    broker.kill()
    await broker.start()
    expect(logOf(broker, 't').logStart).toBe(2)
  },
)

async function withKeys(keys: string, configs: Record<string, string> = {}): Promise<VirtualPartition> {
  const partition = await VirtualPartition.created('deleted', configs)
  for (const key of keys) expect(await partition.put(key, 'x')).toBe(true)
  return partition
}

describe('an acknowledged DeleteRecords holds', () => {
  it.each([
    { election: 'clean', minInSync: '1', absent: [], elr: [] },
    { election: 'ELR', minInSync: '2', absent: [2, 3], elr: [3] },
    { election: 'unclean', minInSync: '1', absent: [3], elr: [] },
  ])('after a crash of all brokers and an election: $election', async ({ minInSync, absent, elr }) => {
    const partition = await withKeys('abc', { 'min.insync.replicas': minInSync })
    for (const id of absent) await partition.cluster.stop(id)
    expect(await partition.deleteRecords(2)).toBe(ErrorCode.NONE)
    expect(partition.image.elr).toEqual(elr)
    await partition.failOverTo(3)
    expect(partition.replica(3)?.earliestOffset(-1).offset).toBe(2)
    await partition.recover()
    for (const id of BROKERS) expect(await partition.keys(id)).toEqual(['c'])
  })

  it('on a leader whose log ends below the offset, and which does not reuse the deleted offsets', async () => {
    const partition = await withKeys('a')
    await partition.cluster.stop(3)
    for (const key of 'bcd') await partition.put(key, 'x')
    expect(await partition.deleteRecords(3)).toBe(ErrorCode.NONE)
    await partition.failOverTo(3)
    await partition.put('e', 'x')
    await partition.recover()
    for (const id of BROKERS) expect([partition.replica(id)?.logStart, await partition.keys(id)]).toEqual([3, ['e']])
  })
})

it('without a controller DeleteRecords removes the records, but is not acknowledged', async () => {
  const partition = await withKeys('abc')
  partition.cluster.killController()
  expect(await partition.deleteRecords(2)).toBe(ErrorCode.REQUEST_TIMED_OUT)
  for (const id of BROKERS) expect(await partition.keys(id)).toEqual(['c'])
})
