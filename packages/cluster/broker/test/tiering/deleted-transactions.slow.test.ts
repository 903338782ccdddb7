import { overrideLimits } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { batchOf } from '../cluster.ts'
import { UploadingCluster } from './uploading-cluster.ts'

const PRODUCER = { producerId: 7, producerEpoch: 0 }

async function begin(cluster: UploadingCluster): Promise<void> {
  const batch = batchOf(['a'], cluster.wallMs, { ...PRODUCER, baseSequence: 0, transactional: true })
  await cluster.answer((done) => cluster.leader.produced.append(batch, 1, done))
}

describe('a transaction below the local log start', () => {
  it('stays aborted if a crash brings it back', async () => {
    using _ = overrideLimits({ checkpointIntervalUs: 1_000_000, journalCheckpointUs: 1_000_000 })
    const cluster = await UploadingCluster.with({ 'remote.storage.enable': 'true' })
    await begin(cluster)
    const abort = { ...PRODUCER, commit: false, coordinatorEpoch: 0, raisedEpoch: false }
    await cluster.answer((done) => cluster.leader.transactions.end(abort, done))
    await cluster.write(1)
    await cluster.reaches(
      () => (cluster.leader.log as { offsets?: { highestRecoveryPoint: number } }).offsets?.highestRecoveryPoint === 4,
    )
    await cluster.pass(1000)
    // Move the log start into the active segment, as happens on a follower. The segment then rolls, which writes a
    // producer snapshot.
    cluster.leader.step({ kind: 'logStart', offset: 2 })
    cluster.leader.applyRetention(cluster.wallMs)
    cluster.kill(1)
    cluster.start(1)
    await cluster.pass(1000)
    const { log, producers } = cluster.named(1, 't')
    expect([log.logStart, producers.isAborted(PRODUCER.producerId, 0)]).toEqual([0, true])
  })

  it('does not stay open on a former leader that alone had it, without tiered storage', async () => {
    const cluster = await UploadingCluster.with({ 'min.insync.replicas': '1' }, { replicas: [1, 2] })
    await cluster.write(1)
    cluster.links('cut', 'b1', ['b2'])
    await begin(cluster)
    await cluster.pass(50)
    cluster.kill(1)
    await cluster.pass(100)
    await cluster.produce(2, 't')
    await cluster.answer((done) => cluster.leader.deleteRecords(3, done))
    await cluster.write(1)
    cluster.links('heal', 'b1', ['b2'])
    cluster.start(1)
    await cluster.reaches(() => cluster.controller.partition('t').isr.includes(1))
    cluster.kill(2)
    await cluster.pass(100)
    expect(cluster.leader.producers.firstOpenOffset).toBe(Infinity)
  })
})
