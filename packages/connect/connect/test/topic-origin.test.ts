import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { MemoryLogger } from '../../../cluster/runtime/src/memory-logger.ts'
import { partitionOrigin } from '../src/tasks/partition-origin.ts'

const id = 'hSsoLmkSRlCYXSPjO1mLDw'

it('reports which records of a partition came from another cluster, and names the ACL that it lacks', async () => {
  await using cluster = await createTestCluster({ acls: [], topics: { plain: {} } })
  const { admin } = cluster.client
  const log = new MemoryLogger()
  const originOf = (topic: string, partition = 0) => partitionOrigin({ admin, log }, { topic, partition })
  await admin.createTopic({ name: 'copy', partitions: 2, configs: { 'mirror.source': `${id}:copy` } })
  expect(await originOf('plain')).toBeNull()
  expect(await originOf('copy')).toEqual({ id, endOffset: Number.POSITIVE_INFINITY })
  await admin.alterTopicConfigs('copy', { 'mirror.promoted': 'true', 'mirror.promoted.offsets': '7,' })
  await expect.poll(() => originOf('copy')).toEqual({ id, endOffset: 7 })
  expect([await originOf('copy', 1), await originOf('copy', 2)]).toEqual([null, null])

  const { connection } = await cluster.addApplication({ kind: 'sink-connector', name: 'lake', topics: ['copy'] })
  await using sink = createClient(connection)
  expect(await partitionOrigin({ admin: sink.admin, log }, { topic: 'copy', partition: 0 })).toBeNull()
  expect(String(log.lines[0]?.fields['error'])).toContain('--topic copy --allow describe-configs')
})
