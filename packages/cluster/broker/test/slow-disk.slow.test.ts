import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { bigBatch, Cluster, eventually, type Produced } from './cluster.ts'
import type { BrokerReplica } from '../src/replicas/replica.ts'

const BATCHES = 80

describe('a disk that hangs', () => {
  it.each([0, 1] as const)(
    'holds producers with acks=%i back at a limit, and all records are written afterwards',
    async (acks) => {
      await using cluster = await Cluster.started(`slow ${acks}`, 1)
      await cluster.topic('t', [1])
      const broker = cluster.broker(1)
      const replica = broker.replica('t') as BrokerReplica
      const held: (() => void)[] = []
      broker.faults.held = held
      const answers: Produced[] = []
      for (let at = 0; at < BATCHES; at++) {
        void broker.append('t', bigBatch(1_000_000), acks).then((answer) => answers.push(answer))
        // Yield after each batch, because batches from the same turn would be written together.
        await new Promise((resolve) => setImmediate(resolve))
      }
      await eventually(() => expect(replica.directory.overloaded).toBe(true))
      expect(replica.log.endOffset).toBeLessThan(40)
      expect(answers.length).toBeLessThanOrEqual(replica.log.endOffset)
      // With acks=0 there are no responses, so `awaitDrain` provides the backpressure.
      let written = false
      expect(replica.produced.awaitDrain(() => (written = true))).toBe(true)
      broker.faults.held = null
      for (const go of held) go()
      await eventually(() => expect(replica.log.endOffset).toBe(BATCHES))
      expect([written, replica.produced.awaitDrain(() => undefined)]).toEqual([true, false])
      await eventually(() =>
        expect(answers.map(({ error }) => error)).toEqual(Array.from({ length: acks * BATCHES }, () => ErrorCode.NONE)),
      )
    },
  )

  it('does not stop the partitions of another one', async () => {
    await using cluster = new Cluster('two disks', 1)
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ' },
    ]
    await broker.start({ logDirs })
    const partitions = [0, 1, 2, 3]
    cluster.controller.createTopic(
      't',
      partitions.map(() => [1]),
    )
    for (const at of partitions)
      await eventually(async () => expect((await broker.produce('t', ['a'], 1, at)).error).toBe(ErrorCode.NONE))
    const isSlow = (at: number): boolean => (broker.replica('t', at) as BrokerReplica).directory.path === '/data'
    const slow = partitions.find(isSlow) as number
    const fast = partitions.find((at) => !isSlow(at)) as number
    const held: (() => void)[] = []
    Object.assign(broker.faults, { held, under: '/data/' })
    for (let at = 0; at < BATCHES; at++) void broker.append('t', bigBatch(1_000_000), 1, slow)
    await eventually(() => expect((broker.replica('t', slow) as BrokerReplica).directory.overloaded).toBe(true))
    expect((await broker.produce('t', ['b'], -1, fast)).error).toBe(ErrorCode.NONE)
    expect(await broker.read('t', 0, fast)).toEqual(['a', 'b'])
  })
})
