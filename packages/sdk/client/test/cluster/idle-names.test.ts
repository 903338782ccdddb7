import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { expect, it } from 'vitest'
import { IdleNames } from '../../src/cluster/idle-names.ts'
import { MetadataCache, type MetadataTopic } from '../../src/cluster/metadata-cache.ts'

it('an idle name is evicted once, and a name in use never', () => {
  const forgotten: string[] = []
  const names = new IdleNames(100, (name) => forgotten.push(name))
  names.touch('gone', 0)
  for (let nowMs = 0; nowMs < 1_000; nowMs += 90) names.touch('busy', nowMs)
  names.touch('busy', 5_000)
  expect(forgotten).toEqual(['gone'])
})

it('a client forgets a topic that it has not used for days', () => {
  let nowMs = 0
  const topics = new MetadataCache({ now: () => nowMs })
  const learn = (name: string, errorCode: number = ErrorCode.NONE): unknown =>
    topics.apply({ name, errorCode, topicId: ZERO_UUID, partitions: [] } as unknown as MetadataTopic)
  learn('old')
  learn('deleted', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  nowMs = 2 * 86_400_000
  learn('new')
  expect([topics.get('old'), topics.missingForMs('deleted'), topics.get('new')?.name]).toEqual([undefined, 0, 'new'])
})
