import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'

test('an acknowledged record is overdue while an open transaction blocks it', async () => {
  await using cluster = await createTestCluster({ timeoutMs: 30_000, topics: { mail: {} }, http: true })
  const get = async (path: string): Promise<string> => (await fetch(`${cluster.http[0]}${path}`)).text()
  const overdueMinutes = async (): Promise<number> =>
    Math.floor(Number(/^millrace_scheduler_overdue_seconds\{.*\} (.*)$/m.exec(await get('/metrics'))?.[1]) / 60)
  const producer = cluster.client.producer()
  const slow = cluster.client.producer({ transactionalId: 'slow', transactionTimeoutMs: 900_000 })
  await slow.transaction(async (transaction) => {
    await transaction.send({ topic: 'mail', value: 'uncommitted', deliverAfter: '1m' })
    await producer.send({ topic: 'mail', value: 'cancelled', deliverAfter: '1m', scheduleId: 'a' })
    await producer.send({ topic: 'mail', value: 'late', deliverAfter: '7m' })
    await producer.cancel({ topic: 'mail', scheduleId: 'a' })
    await cluster.advance('10m')
    await expect.poll(overdueMinutes).toBeOneOf([3, 4])
    expect(await get('/readyz')).toContain('an open transaction blocks the schedule')
  })
  expect(await cluster.records('mail', { count: 2 })).toMatchObject([{ value: 'uncommitted' }, { value: 'late' }])
  await expect.poll(overdueMinutes).toBe(0)
})
