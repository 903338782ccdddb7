import { expect, test } from 'vitest'
import { ReplicaIndex } from '../../src/image/replica-index.ts'
import { allPartitions, largeImage } from './large-image.ts'

test('the replica count of each log directory follows changes and deletions, and a clone keeps its own', () => {
  const all = [...allPartitions(largeImage({ partitions: 200, brokers: 5, partitionsPerTopic: 50 }))]
  const ids = [...new Set(all.flatMap(({ directories }) => directories))]
  const expected = (partitions: typeof all) =>
    ids.map((id) => partitions.filter(({ directories }) => directories.includes(id)).length)
  const index = new ReplicaIndex()
  all.forEach((partition, key) => index.update(key, null, partition))
  const clone = index.clone()
  index.deleteRange(0, all.slice(0, 150))
  index.update(150, all[150]!, null)
  index.update(151, all[151]!, all[0]!)
  expect(ids.map((id) => index.replicasIn(id))).toEqual(expected([all[0]!, ...all.slice(152)]))
  expect(ids.map((id) => clone.replicasIn(id))).toEqual(expected(all))
})
