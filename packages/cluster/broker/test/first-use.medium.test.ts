import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { batchOf } from './cluster.ts'
import { VirtualCluster } from './virtual-cluster.ts'

const slowDisk = (extraUs: number) => ({ affects: () => true, extraUs })

test.each([1, 2, 3])('what was acknowledged can be used at once, on disks of random speed (seed %i)', async (seed) => {
  const cluster = new VirtualCluster(`first use ${process.env['MILLRACE_SEED'] ?? ''} ${seed}`, 2)
  await cluster.topic('first', [[1]])
  cluster.kill(2)
  const { image, replicas } = cluster.broker(1).context
  for (let round = 0; round < 10; round++) {
    cluster.setPersistentFault(1, slowDisk(cluster.random.below(20_000)))
    const name = `t${round}`
    const id = cluster.controller.createTopic(name, [round % 2 === 0 ? [1] : [1, 2]])
    await cluster.until(() => image.topics.has(id) && !replicas.isCreatingLeader(id, 0))
    const replica = cluster.named(1, name)
    for (let end = 1; end <= 3; end++) {
      const seen = await cluster.answer((answered) =>
        replica.produced.append(batchOf(['a']), 1, (error) => answered([error, replica.latestOffset(-1, 0).offset])),
      )
      expect(seen).toEqual([ErrorCode.NONE, end])
    }
  }
})

test('acks=1 does not wait for a high watermark that min.insync.replicas holds back', async () => {
  const cluster = new VirtualCluster('too few', 2)
  await cluster.topic('first', [[1]])
  cluster.controller.createTopic('t', [[1, 2]], { 'min.insync.replicas': '2' })
  cluster.kill(2)
  await cluster.pass(1_000)
  const replica = cluster.named(1, 't')
  expect(await cluster.answer((answered) => replica.produced.append(batchOf(['a']), 1, answered))).toBe(ErrorCode.NONE)
  expect(replica.latestOffset(-1, 0).offset).toBe(0)
})

test('requests wait for a new log only at its leader, and not for long if the disk hangs', async () => {
  const cluster = new VirtualCluster('hung', 2)
  await cluster.topic('first', [[1]])
  cluster.setPersistentFault(1, slowDisk(Infinity))
  const id = cluster.controller.createTopic('t', [
    [1, 2],
    [2, 1],
  ])
  const waiting = () => [0, 1].map((partition) => cluster.broker(1).context.replicas.isCreatingLeader(id, partition))
  await cluster.pass(500)
  expect(waiting()).toEqual([true, false])
  await cluster.pass(10_000)
  expect(waiting()).toEqual([false, false])
})

test('acks=1 does not wait for a dead follower whose return to the ISR no controller has decided', async () => {
  const cluster = new VirtualCluster('undecided', 2)
  await cluster.topic('t', [[1, 2]])
  cluster.kill(2)
  await cluster.pass(1_000)
  cluster.controller.onAlter = () => 'ignore'
  cluster.start(2)
  const replica = cluster.named(1, 't')
  expect(await cluster.until(() => replica.machine.isrPending)).toBe(true)
  cluster.hardware(2).kill()
  expect(await cluster.answer((answered) => replica.produced.append(batchOf(['a']), 1, answered))).toBe(ErrorCode.NONE)
})
