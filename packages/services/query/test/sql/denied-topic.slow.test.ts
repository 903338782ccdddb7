import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { RecordDecoder, runQuery } from '../../src/index.ts'

it('names the ACL for a topic that the user may not see, whether or not it exists', async () => {
  await using cluster = await createTestCluster({ acls: [], topics: { orders: {}, salaries: {} }, timeoutMs: 60_000 })
  const { connection } = await cluster.addApplication({ kind: 'consumer', user: 'ana', topics: ['orders'] })
  await using client = createClient(connection)
  for (const topic of ['salaries', 'bonuses'])
    await expect(runQuery(client, `select * from ${topic}`, { decode: new RecordDecoder() })).rejects.toThrow(
      `millrace acl add --user ana --topic ${topic} --allow read`,
    )
})
