import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { Cluster, eventually, sleep } from './cluster.ts'
import { logOf } from './contents.ts'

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
    // The follower acknowledges at its next tick.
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
