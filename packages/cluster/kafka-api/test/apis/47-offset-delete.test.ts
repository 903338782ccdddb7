import { ErrorCode } from '@millrace/base'
import { OffsetDeleteApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'

test('OffsetDelete passes only existing partitions on', () => {
  const { client, groups } = groupHarness()
  const topics = ['none', 't'].map((name) => ({ name, partitions: [{ partitionIndex: 7 }, { partitionIndex: 0 }] }))
  client.send(OffsetDeleteApi, 0, { groupId: 'g', topics })
  const partitions = [{ partition: 0, error: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }]
  const missing = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
  const asked = groups.answer('offsetDelete', { ...OK, topics: [{ name: 't', partitions }] })
  expect(asked.topics).toEqual([{ name: 't', partitions: [0] }])
  expect(client.receive()[0]?.value).toMatchObject({
    errorCode: 0,
    topics: [
      { name: 'none', partitions: [missing, missing] },
      { name: 't', partitions: [missing, { errorCode: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }] },
    ],
  })
})
