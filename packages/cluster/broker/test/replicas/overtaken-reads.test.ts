import { type Done, IoError } from '@millrace/base'
import { testWorld } from '@millrace/sim-world'
import type { LogSlice } from '@millrace/storage'
import { expect, it } from 'vitest'
import { ReplicaReads } from '../../src/replicas/replica-reads.ts'

it.each([
  ['fails', new IoError('ENOENT', '/data', 'the offset is below the log start')],
  ['has records whose aborted transactions are forgotten', null],
])('a read that local retention overtakes is left to the remote tier if it %s', (_, error) => {
  const world = testWorld()
  const started: Done<LogSlice>[] = []
  const events: unknown[] = []
  const replica = {
    logStart: 0,
    machine: { logStart: 0, highWatermark: 20 },
    producers: { firstUnstableOffset: () => 20, abortedWithin: () => [] },
    directory: { failOnStall: (done: Done<LogSlice>) => done },
    log: {
      read: (...call: [number, number, number, Done<LogSlice>]) => {
        started.push(call[3])
        return null
      },
    },
    touch: () => events.push('woken'),
  }
  const reads = new ReplicaReads({ world, counters: {} as never }, {} as never, {} as never)
  reads.read(replica as never, 5, { maxBytes: 1, currentLeaderEpoch: -1, isolation: 1 }, (...result) =>
    events.push(result),
  )
  replica.machine.logStart = 10
  started[0]?.(error, { parts: [new Uint8Array(70)], bytes: 70, nextOffset: 6 })
  expect(events).toMatchObject(['woken', [null, { isPending: true, bytes: 0, nextOffset: 5 }]])
  expect(world.log.lines).toEqual([])
})
