import { expect, it } from 'vitest'
import { VirtualPartition } from './virtual-partition.ts'

const WRITTEN_MS = 1_767_225_600_000
const YEAR_MS = String(365 * 86_400_000)

function configure({ cluster }: VirtualPartition, name: string, value: string): void {
  cluster.controller.commit([{ name: 'config', value: { resourceKind: 2, resourceName: 't', name, value } }])
}

it.each([
  ['cleanup.policy', 'delete', true],
  ['min.compaction.lag.ms', YEAR_MS, true],
  ['max.message.bytes', '500000', false],
])('a running compaction that meets %s=%s stops: %s', async (name, value, stops) => {
  const partition = await VirtualPartition.created(
    'changed',
    { 'cleanup.policy': 'delete', 'segment.ms': '5', 'retention.ms': '-1' },
    { 'log.cleaner.io.max.bytes.per.second': '10000' },
  )
  const { cluster } = partition
  for (let at = 0; at < 30; at++) await partition.put('account', 'x'.repeat(1000), WRITTEN_MS + at)
  await cluster.pass(15_000)
  configure(partition, 'cleanup.policy', 'compact')
  await cluster.pass(1000)
  configure(partition, name, value)
  await cluster.pass(15_000)
  for (const id of [1, 2, 3]) expect((await partition.keys(id)).length === 30).toBe(stops)
})

it('tombstones that already have a delete horizon obey a raised delete.retention.ms', async () => {
  const settings = { 'segment.ms': '5', 'delete.retention.ms': '20000', 'min.cleanable.dirty.ratio': '0' }
  const partition = await VirtualPartition.created('raised', { 'cleanup.policy': 'compact', ...settings })
  let timestamp = WRITTEN_MS
  const compact = async (): Promise<string> => {
    for (let count = 0; count < 3; count++) await partition.put('other', 'x', (timestamp += 10))
    await partition.cluster.pass(15_000)
    return String(await partition.keys(1))
  }
  await partition.put('deleted', null, timestamp)
  await compact()
  configure(partition, 'delete.retention.ms', YEAR_MS)
  await partition.cluster.pass(20_000)
  expect(await compact()).toContain('deleted')
  configure(partition, 'delete.retention.ms', '20000')
  expect(await compact()).not.toContain('deleted')
})
