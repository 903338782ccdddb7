import { json, retryTopic } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'

test('a running queue creates its retry topic again', async () => {
  await using cluster = await createTestCluster({ timeoutMs: 120_000, topics: { chores: {}, 'chores-dead': {} } })
  await using queue = cluster.client.queue({ group: 'chores', topics: ['chores'], value: json<boolean>() })
  let calls = 0
  void queue.run({ retry: { delays: [10] }, deadLetter: 'chores-dead' }, ({ value: fails }) => {
    calls++
    if (fails) throw new Error('down')
  })
  await cluster.send('chores', [{ value: 'false' }])
  await expect.poll(() => calls).toBe(1)
  await cluster.client.admin.deleteTopic(retryTopic('chores'))
  await cluster.send('chores', [{ value: 'true' }])
  expect(await cluster.records('chores-dead', { count: 1 })).toMatchObject([{ value: 'true' }])
})
