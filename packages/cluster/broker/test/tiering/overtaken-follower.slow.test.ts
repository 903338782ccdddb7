import { ErrorCode, overrideLimits } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import type { SendSession } from '../../src/replication/send-session.ts'
import { batchOf } from '../cluster.ts'
import { TIERED, UploadingCluster } from './uploading-cluster.ts'

const first = Number(process.env['MILLRACE_SEED'] ?? 1)
const seeds = Array.from({ length: 2 * inject('depth') }, (_, at) => first + at)

describe('a follower that local retention overtakes', () => {
  it.each(seeds)('catches up while the writes go on, seed %i', async (seed) => {
    const replicationPieceBytes = seed % 3 === 0 ? 512 : 4096
    using _ = overrideLimits({
      replicationPieceBytes,
      tailCacheBytes: 4096,
      replicationFrameBytes: 4096,
      replicationWindowBytes: 8192,
    })
    const config = { flushMode: seed % 2 === 0 ? 'fsync' : 'pagecache' } as const
    const topic = { ...TIERED, 'local.retention.bytes': '-1', 'min.insync.replicas': '1' }
    const cluster = await UploadingCluster.with(topic, { replicas: [1, 2], config, seed: `overtaken ${seed}` })
    const { leader, random } = cluster
    cluster.kill(2)
    await cluster.pass(100)
    await cluster.write(120)
    await cluster.reaches(() => cluster.status.pendingSegments === 0)
    cluster.start(2)
    // Advance the log start past the follower's position while its records are being read, queued or sent.
    const session = (): SendSession | undefined => leader.sessions[0] as SendSession | undefined
    while (leader.log.logStart < 170) {
      const start = leader.log.logStart
      await cluster.reaches(() => (session()?.next ?? -1) >= start && random.below(8) === 0)
      leader.step({ kind: 'logStart', offset: Math.min((session()?.next ?? 0) + random.below(7), 200) })
      if (random.below(8) > 0) continue
      await cluster.pass(random.below(4))
      cluster.kill(2)
      cluster.start(2)
    }
    await cluster.configure({ ...topic, 'local.retention.bytes': '10000' })
    const isInSync = (): boolean => cluster.controller.partition('t').isr.includes(2)
    for (let writes = 0; writes < 300 && !isInSync(); writes++) await cluster.write(1)
    expect(isInSync()).toBe(true)
    expect(cluster.log.lines.filter(({ level, event }) => level === 'error' || event.includes('read failed'))).toEqual(
      [],
    )
    expect(cluster.logged('records that the follower needs are deleted')).toBeGreaterThan(0)
  })

  it.each([
    [1, 'current'],
    [2, 'current'],
    [1, 'stale'],
    [2, 'stale'],
  ])(
    'replaces the producer state of %i divergent batches that reach the local log start, with %s metadata',
    async (count, metadata) => {
      const topic = { ...TIERED, 'local.retention.ms': '1', 'min.insync.replicas': '1' }
      const cluster = await UploadingCluster.with(topic, { replicas: [1, 2] })
      const append = (producerId: number): Promise<unknown> => {
        const batch = batchOf(['a'], cluster.wallMs, { producerId, producerEpoch: 0, baseSequence: 0 })
        return cluster.answer((done) => cluster.leader.produced.append(batch, 1, done))
      }
      await cluster.write(1)
      await cluster.reaches(() => cluster.head.endOffset === 2)
      cluster.links('cut', 'b1', ['b2'])
      for (let at = 0; at < count; at++) await append(10 + at)
      await cluster.pass(50)
      if (metadata === 'stale') {
        cluster.controller.force('t', { leader: 2 })
        await cluster.pass(50)
        cluster.links('cut', 'b1', ['c0'])
      } else cluster.kill(1)
      await cluster.pass(100)
      await append(20)
      await cluster.reaches(() => cluster.leader.log.logStart === 3)
      cluster.links('heal', 'b1', ['b2'])
      if (metadata === 'stale') {
        await cluster.reaches(() => cluster.named(1, 't').log.logStart === 3)
        cluster.links('heal', 'b1', ['c0'])
      } else cluster.start(1)
      await cluster.reaches(() => cluster.controller.partition('t').isr.includes(1))
      cluster.kill(2)
      await cluster.reaches(() => cluster.named(1, 't').leaderError() === ErrorCode.NONE)
      const written: number[] = []
      for (const producerId of [10, 20]) {
        const { endOffset } = cluster.leader.log
        await append(producerId)
        if (cluster.leader.log.endOffset > endOffset) written.push(producerId)
      }
      expect(written).toEqual([10])
    },
  )
})
