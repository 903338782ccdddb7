import type { GroupConsumerOptions } from '@millrace/client'
import { expect, it } from 'vitest'
import type { SinkOffset } from '../src/record.ts'
import { SinkLoop, type SinkLoopParts } from '../src/tasks/sink-loop.ts'

it('commits the offsets of a topic that was created again during a commit', async () => {
  const ending = new AbortController()
  const place = { topic: 'orders', partition: 0 }
  const batch = (offset: number) => [{ ...place, offset }]
  const [recreated, stored] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const commits: number[] = []
  let laterFlushes = 0
  const consumer = ({ onRecreated }: Required<GroupConsumerOptions>) => ({
    doubt: null,
    async *batches() {
      yield batch(99)
      await recreated.promise
      yield batch(0)
    },
    async commit(offsets: readonly SinkOffset[]) {
      if (commits.push(...offsets.map(({ offset }) => offset)) > 1) return
      onRecreated(place)
      recreated.resolve()
      await stored.promise
    },
    resume: () => undefined,
    close: async () => undefined,
  })
  const nothing = (): void => undefined
  const parts = {
    client: { consumer },
    task: { put: ([record]: readonly SinkOffset[]) => (record?.offset === 0 ? stored.resolve() : undefined) },
    context: { signal: ending.signal, bufferBytes: 1 << 20 },
    abort: () => ending.abort(),
    conversion: { convert: (record: object) => record },
    deadLetters: { flush: () => void (commits.length > 0 && ++laterFlushes === 3 && ending.abort()) },
    flushIntervalMs: 1,
    graceMs: 60_000,
    maxPollRecords: 10,
    used: nothing,
    started: nothing,
    stored: nothing,
  }
  await new SinkLoop(parts as unknown as SinkLoopParts<object>).run()
  expect(commits).toEqual([100, 1])
})
