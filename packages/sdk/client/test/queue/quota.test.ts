import { expect, test } from 'vitest'
import type { Acknowledgement } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from './share-model.ts'

test('a throttle time above the lock duration does not use up a delivery of the next job', async () => {
  const model = new ShareModel()
  model.append(['job'])
  model.throttlesMs.push(40_000)
  const acks: Acknowledgement[] = []
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC], onAcknowledged: (ack) => acks.push(ack) })
  void queue.run(() => model.sleep(10))
  await model.until(() => acks.length > 0)
  expect(acks).toMatchObject([{ type: 'accept', attempt: 1, error: null }])
})
