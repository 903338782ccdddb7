import { ErrorCode } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import { expect, test } from 'vitest'
import { SourceOffsets } from '../src/copy/source-offsets.ts'
import { Time } from './copying.ts'

test('10,000 copies that begin at once share two calls, and one without a leader fails alone', async () => {
  const time = new Time()
  const calls: unknown[] = []
  const offsets = new SourceOffsets(
    {
      partitionOffsets: async (topicPartitions, at) => {
        calls.push(at)
        return topicPartitions.map(({ partition }) => (partition === 7 ? null : partition * (at === 'latest' ? 2 : 1)))
      },
    },
    time.clock,
  )
  const all = Promise.allSettled(
    Array.from({ length: 10_000 }, (_, partition) => offsets.range({ topic: 'orders', partition })),
  )
  await time.pass(1)
  expect((await all).slice(7, 9)).toMatchObject([{ status: 'rejected' }, { value: { earliest: 8, latest: 16 } }])
  expect(calls).toEqual(['earliest', 'latest'])
})

test('a source before Kafka 3.0 cannot name its newest record', async () => {
  const time = new Time()
  const partitionOffsets = () => Promise.reject(new KafkaError(ErrorCode.UNSUPPORTED_VERSION, 'offsets'))
  const newest = new SourceOffsets({ partitionOffsets }, time.clock).newestRecord({ topic: 'orders', partition: 0 })
  await time.pass(1)
  expect(await newest).toBeNull()
})
