import type { GroupConsumerOptions } from '@millrace/client'
import { expect, it } from 'vitest'
import type { SinkOffset } from '../src/record.ts'
import { SinkLoop, type SinkLoopDeps } from '../src/tasks/sink-loop.ts'

it('commits the offsets of a topic that was created again during a commit', async () => {
  const stopController = new AbortController()
  const topicPartition = { topic: 'orders', partition: 0 }
  const batch = (offset: number) => [{ ...topicPartition, offset, headers: [] }]
  const [recreated, stored] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const commits: number[] = []
  let laterFlushes = 0
  const consumer = ({ onRecreated }: Required<GroupConsumerOptions>) => ({
    membershipConfirmed: () => null,
    internals: { leaderEpochs: () => undefined },
    async *batches() {
      yield batch(99)
      await recreated.promise
      yield batch(0)
    },
    async commit(offsets: readonly SinkOffset[]) {
      if (commits.push(...offsets.map(({ offset }) => offset)) > 1) return
      onRecreated(topicPartition)
      recreated.resolve()
      await stored.promise
    },
    resume: () => undefined,
    close: async () => undefined,
  })
  const nothing = (): void => undefined
  const deps = {
    client: { consumer },
    task: { put: ([record]: readonly SinkOffset[]) => (record?.offset === 0 ? stored.resolve() : undefined) },
    context: { signal: stopController.signal, bufferBytes: 1 << 20 },
    abort: () => stopController.abort(),
    conversion: { convert: (record: object) => record },
    deadLetters: { flush: () => void (commits.length > 0 && ++laterFlushes === 3 && stopController.abort()) },
    flushIntervalMs: 1,
    graceMs: 60_000,
    maxPollRecords: 10,
    used: nothing,
    started: nothing,
    stored: nothing,
  }
  await new SinkLoop(deps as unknown as SinkLoopDeps<object>).run()
  expect(commits).toEqual([100, 1])
})
