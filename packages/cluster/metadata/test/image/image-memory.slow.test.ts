import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { ImageState } from '../../src/image/state.ts'
import { allPartitions, changeEntries, largeImage, outage, usedBytes } from './large-image.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void
const SIZE = { partitions: 100_000, brokers: 50, partitionsPerTopic: 50 }

test('a partition needs at most 300 bytes, and much less in a second image that applies the same changes', () => {
  const empty = usedBytes(collect)
  const bytes = (): number => (usedBytes(collect) - empty) / SIZE.partitions
  const image = new ImageState()
  const load = (): unknown => image.load(1, largeImage(SIZE).snapshot())
  load()
  const loaded = bytes()
  expect(loaded).toBeLessThan(300)

  // Use a function, so that the second image can be garbage-collected afterwards.
  function changeBoth(): number {
    const second = image.clone()
    expect(bytes() - loaded).toBeLessThan(20)
    for (const entry of changeEntries(allPartitions(image), outage)) {
      second.apply(image.index + 1, entry)
      second.share(image, image.apply(image.index + 1, entry))
    }
    const used = bytes()
    expect(second.partitionsByCondition('leaderless').size).toBe(SIZE.partitions)
    return used
  }
  const both = changeBoth()
  const changed = bytes()
  expect(changed).toBeLessThan(300)
  expect(both - changed).toBeLessThan(60)
  expect(image.partitionCount).toBe(SIZE.partitions)
})
