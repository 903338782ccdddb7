import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { OffsetFetchResponse } from '@millrace/groups'
import { expect, it } from 'vitest'
import { Cluster, eventually, type TestBroker } from '../../cluster.ts'
import { ask, commit } from './requests.ts'

const GROUPS = ['a', 'b', 'c', 'd']

async function committed(broker: TestBroker, groupId: string): Promise<number | undefined> {
  const topics = [{ name: 't', partitions: [0] }]
  const answer = await ask<OffsetFetchResponse>(broker, {
    groupId,
    request: (reply) => ({ kind: 'offsetFetch', groupId, memberId: null, memberEpoch: -1, topics, reply }),
  })
  if (typeof answer === 'number') throw new Error(`group ${groupId}: ${answer}`)
  return answer.topics[0]?.partitions[0]?.offset
}

it('groups can commit and read offsets after an earlier release added partitions to __consumer_offsets', async () => {
  await using cluster = await Cluster.started('grown', 1)
  const broker = cluster.broker(1)
  await cluster.topic(OFFSETS_TOPIC, [1])
  await cluster.topic('t', [1])
  for (const groupId of GROUPS)
    await eventually(async () => expect(await commit(broker, 5, { groupId })).toBe(ErrorCode.NONE))
  const { topic: _, ...first } = cluster.controller.partition(OFFSETS_TOPIC)
  cluster.controller.commit([{ name: 'partition', value: { ...first, partition: 1, leaderRecovery: 0 } }])
  const { image } = broker.running.context
  await eventually(() => expect(image.topicByName(OFFSETS_TOPIC)?.partitions.length).toBe(2))
  for (const restart of [false, true]) {
    if (restart) {
      await broker.stop()
      await broker.start()
    }
    for (const groupId of GROUPS) {
      const offset = restart ? 7 : 6
      await eventually(async () => expect(await commit(broker, offset, { groupId })).toBe(ErrorCode.NONE))
      await eventually(async () => expect(await committed(broker, groupId)).toBe(offset))
    }
  }
})
