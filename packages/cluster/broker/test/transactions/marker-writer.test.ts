import { ErrorCode } from '@millrace/base'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@millrace/protocol'
import { VirtualTime } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { MarkerWriter } from '../../src/transactions/marker-writer.ts'

function responseTo({ markers }: WriteTxnMarkersRequest): WriteTxnMarkersResponse {
  const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.NONE }]
  return {
    markers: markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name }) => ({ name, partitions })),
    })),
  }
}

test('a marker that gets no response does not hold up those that were sent with it', () => {
  const time = new VirtualTime()
  const sizes: number[] = []
  const requests = {
    send(_leader: number, _api: unknown, request: WriteTxnMarkersRequest, done: (response: unknown) => void) {
      sizes.push(request.markers.length)
      const isStuck = request.markers.some(({ topics }) => topics[0]?.name === 'stuck')
      time.after(1000, () => done(isStuck ? null : responseTo(request)))
    },
  }
  const image = { topicByName: () => ({ partitions: [{ leader: 2 }] }) }
  const writer = new MarkerWriter({ timers: time } as never, image as never, requests as never, {} as never)
  const ended: string[] = []
  for (const [producerId, topic] of ['stuck', 'healthy'].entries())
    writer.write({
      transactionalId: topic,
      producerId,
      producerEpoch: 1,
      partitions: [{ topic, partitions: [0] }],
      commit: true,
      raisedEpoch: true,
      coordinatorEpoch: 0,
      isWanted: () => true,
      done: () => void ended.push(topic),
    })
  time.pass(1000)
  expect(sizes[0]).toBe(2)
  expect(ended).toEqual(['healthy'])
})
