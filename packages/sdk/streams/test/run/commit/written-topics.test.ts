import { ErrorCode, type Logger } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import { expect, test } from 'vitest'
import { RefusedCommit } from '../../../src/run/commit/outputs.ts'
import { WrittenTopics } from '../../../src/run/commit/written-topics.ts'
import type { World } from '../../../src/run/world.ts'

test.each([
  ['the topic is compacted, and the record has no key', true],
  ['Compacted topic cannot accept message without key in topic partition orders-0.', true],
  ['the value has no schema ID', false],
])('a refused record without a key shows whether keys are required (%s)', async (reason, isCompacted) => {
  const deps = { world: { now: () => 0 } as World, client: {} as Client }
  const topics = new WrittenTopics(deps, [], {} as Logger)
  const error = new KafkaError(ErrorCode.INVALID_RECORD, 'topic orders partition 0', reason)
  const record = { topic: 'orders', key: null, value: Buffer.of(1), headers: [], timestamp: 0 }
  const mayRetry = await topics.learnFrom(
    new RefusedCommit(error, [{ record, code: error.code, message: error.message }]),
  )
  expect([mayRetry, topics.limits('orders').isCompacted]).toEqual([isCompacted, isCompacted])
})
