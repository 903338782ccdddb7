import { ErrorCode } from '@millrace/base'
import { expect } from 'vitest'
import { BROKERS, VirtualPartition } from './virtual-partition.ts'

const CONFIGS = {
  'cleanup.policy': 'compact,delete',
  'max.compaction.lag.ms': '1000',
  'delete.retention.ms': '1000',
  'file.delete.delay.ms': '0',
}
const PROPERTIES = { 'log.retention.check.interval.ms': '5000', 'log.cleaner.backoff.ms': '1000' }
/** An idle period that is long enough for a checkpoint and for log compaction, and for the journal to be erased. */
const REST_MS = 100_000

/** Writes and deletes records in a compacted partition while brokers fail and lagging replicas are elected. */
class Workload {
  /** The highest acknowledged offset of DeleteRecords. */
  deletedEnd = 0
  private readonly partition: VirtualPartition
  private written = 0

  constructor(partition: VirtualPartition) {
    this.partition = partition
  }

  async step(): Promise<void> {
    const { partition } = this
    const { cluster } = partition
    const choice = cluster.random.below(20)
    const id = 1 + cluster.random.below(BROKERS.length)
    if (choice < 9) await this.write()
    else if (choice < 10) await this.deleteRecords()
    else if (choice < 14) await cluster.pass(15_000)
    else if (choice < 17) await partition.failOverTo(id)
    else if (!cluster.running.includes(id)) cluster.start(id)
    else if (id !== partition.image.leader) cluster.kill(id)
    await partition.inSync(cluster.running)
  }

  private async write(): Promise<void> {
    const { cluster, image } = this.partition
    const value = cluster.random.below(5) === 0 ? null : `value ${this.written++}`
    await this.partition.put(`key ${cluster.random.below(4)}`, value, cluster.hardware(image.leader).clock.wallMs())
  }

  private async deleteRecords(): Promise<void> {
    const { partition } = this
    const end = partition.replica(partition.image.leader)?.machine.highWatermark ?? 0
    const offset = partition.cluster.random.below(end + 1)
    const error = await partition.deleteRecords(offset)
    if (error !== ErrorCode.NONE) throw new Error(`DeleteRecords failed with error ${error}`)
    this.deletedEnd = Math.max(this.deletedEnd, offset)
  }
}

/** Throws if replicas differ after the elections, or if any of them still serves or stores deleted records. */
export async function checkEqualReplicas(seed: number): Promise<void> {
  const partition = await VirtualPartition.created(`equal ${seed}`, CONFIGS, PROPERTIES)
  const { cluster } = partition
  const workload = new Workload(partition)
  for (let round = 0; round < 4; round++) {
    for (let step = 0; step < 12; step++) {
      await workload.step()
      for (const id of cluster.running)
        expect(partition.replica(id)?.logStart, 'deleted records are served').toBeGreaterThanOrEqual(
          workload.deletedEnd,
        )
    }
    const served = await partition.values(partition.image.leader)
    await partition.recover()
    for (const id of BROKERS) expect(await partition.values(id), `the values of broker ${id}`).toEqual(served)
  }

  const put = (value: string | null): Promise<boolean> =>
    partition.put('user', value, cluster.hardware(1).clock.wallMs())
  expect([await put('personal data'), await put(null)]).toEqual([true, true])
  await cluster.pass(REST_MS)
  for (const id of BROKERS) {
    const keys = await partition.keys(id)
    expect(keys, `broker ${id} has replaced values`).toEqual([...new Set(keys)])
    expect((await cluster.diskText(id)).includes('personal data'), `broker ${id} stores a deleted value`).toBe(false)
  }

  // Turn off compaction, to check that retention alone rolls the segment that holds the last record.
  const operations = [{ name: 'cleanup.policy', operation: 'set', value: 'delete' }] as const
  const resources = [{ kind: 2, name: 't', operations }]
  cluster.controller.decide({ kind: 'incrementalAlterConfigs', resources, validateOnly: false })
  expect([await put('last value'), await partition.deleteRecords(-1)]).toEqual([true, ErrorCode.NONE])
  await cluster.pass(10_000)
  for (const id of BROKERS)
    expect((await cluster.diskText(id, '/data/t-0')).includes('value'), `broker ${id} keeps a segment`).toBe(false)
}
