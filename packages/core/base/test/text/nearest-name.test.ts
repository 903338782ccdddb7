import { expect, it } from 'vitest'
import { nearestName } from '../../src/index.ts'

it.each([
  ['num.partitons', 'num.partitions'],
  ['num.partitiosn', 'num.partitions'],
  ['NUM_PARTITIONS', 'num.partitions'],
  ['numPartition', 'num.partitions'],
  ['retention', null],
  ['key', null],
  ['', null],
])('the nearest known name of %j is %j', (name, nearest) => {
  expect(nearestName(name, ['log.dirs', 'num.partitions', 'kez'])).toBe(nearest)
})
