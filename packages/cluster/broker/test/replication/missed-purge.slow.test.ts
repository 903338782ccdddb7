import { describe, expect, it } from 'vitest'
import { BROKERS, VirtualPartition } from '../virtual-partition.ts'

const COPIED_ANEW = 'it replicates the whole log again'
const CONFIGS = { 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1000' }

/** A compacted partition with one record per segment, which initially contains the key `user`. */
class Compacted {
  readonly partition: VirtualPartition
  private timestamp = 1_767_225_600_000

  private constructor(partition: VirtualPartition) {
    this.partition = partition
  }

  static async created(seed: string, policy = 'compact'): Promise<Compacted> {
    const topic = new Compacted(await VirtualPartition.created(seed, { ...CONFIGS, 'cleanup.policy': policy }))
    await topic.put('user', 'deleted later')
    await topic.put('kept', 'x')
    return topic
  }

  async put(key: string, value: string | null): Promise<void> {
    if (!(await this.partition.put(key, value, (this.timestamp += 2000)))) throw new Error(`${key} was not written`)
  }

  /** Writes other records until the broker has neither the value of `user` nor its tombstone. */
  async purge(id: number): Promise<void> {
    for (let round = 0; (await this.partition.keys(id)).includes('user'); round++) {
      if (round === 100) throw new Error(`broker ${id} does not remove the tombstone`)
      await this.put('other', 'x')
      await this.partition.cluster.pass(300)
    }
  }

  async keysOf(id: number): Promise<readonly string[]> {
    return [...new Set(await this.partition.keys(id))]
  }
}

describe('a key that was deleted while a replica was away stays deleted', () => {
  it.each(['compact', 'compact,delete'])(
    'with cleanup.policy=%s, also after a crash of all brokers',
    async (policy) => {
      const topic = await Compacted.created('away', policy)
      const { partition } = topic
      await partition.cluster.stop(3)
      await topic.put('user', null)
      for (const id of [1, 2]) await topic.purge(id)
      for (const id of BROKERS) partition.cluster.kill(id)
      for (const id of BROKERS) partition.cluster.start(id)
      await partition.inSync()
      expect(await topic.keysOf(3)).toEqual(['kept', 'other'])
      expect([partition.logged(COPIED_ANEW), partition.logged('quarantined')]).toEqual([1, 0])
    },
  )

  it('under a leader that never had the tombstone, because its own log was copied again', async () => {
    const topic = await Compacted.created('second hand')
    const { partition } = topic
    const { cluster } = partition
    for (const id of [2, 3]) await cluster.stop(id)
    await topic.put('user', null)
    await topic.purge(1)
    cluster.start(2)
    await partition.inSync([1, 2])
    for (const id of [1, 2]) cluster.kill(id)
    for (const id of [2, 3]) cluster.start(id)
    await partition.inSync([2, 3])
    expect(await topic.keysOf(3)).toEqual(['kept', 'other'])
  })

  it('on a replica that is restored from a backup', async () => {
    const topic = await Compacted.created('restored')
    const { partition } = topic
    const backup = partition.cluster.backup(3)
    await topic.put('user', null)
    await topic.purge(1)
    await partition.cluster.stop(3)
    backup.restore()
    partition.cluster.start(3)
    await partition.inSync()
    expect(await topic.keysOf(3)).toEqual(['kept', 'other'])
  })
})

it('a replica that has all removed tombstones keeps its log, however much was compacted meanwhile', async () => {
  const topic = await Compacted.created('behind')
  const { partition } = topic
  await topic.put('user', null)
  await partition.cluster.stop(3)
  await topic.purge(1)
  partition.cluster.start(3)
  await partition.inSync()
  expect(partition.logged(COPIED_ANEW)).toBe(0)
  await topic.purge(3)
})
