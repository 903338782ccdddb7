import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { startMove } from '../src/index.ts'
import { sourceFile } from './sites.ts'

const LONG_TIMEOUT = { timeout: 30_000 }
const LIMIT = 'migration.max.bytes.per.second'

test('a node keeps to its rate limit, and reports what the source has deleted meanwhile', async () => {
  await using source = await createTestCluster()
  const file = sourceFile(await source.addApplication({ kind: 'migration', topics: ['orders'] }))
  const properties = { 'migration.source.config': file, [LIMIT]: '1' }
  // The target is unsecured, because the test reads its HTTP endpoint without credentials.
  await using target = await createTestCluster({ http: true, properties, secured: false })
  const page = async (path: string): Promise<unknown> => (await fetch(`${target.http[0]}${path}`)).json()
  await source.client.admin.createTopic({ name: 'orders' })
  await source.send('orders', [{ value: 'It takes hours to pay for this record. '.repeat(500) }])
  await startMove(source.client, target.client, { topics: [], withoutAcls: true })
  await expect.poll(() => page('/migration'), LONG_TIMEOUT).toMatchObject({ copies: [{ endOffset: 1, warning: null }] })

  for (const value of ['lost', 'lost, too', 'kept']) await source.send('orders', [{ value }])
  await source.client.admin.deleteRecords('orders', 0, 3)
  await target.client.admin.configs.alter([{ type: 'broker', changes: { [LIMIT]: '1000000' } }])
  const warning = 'the source deleted 2 offsets between 1 and 2 before they were copied'
  await expect.poll(() => page('/migration'), LONG_TIMEOUT).toMatchObject({ copies: [{ endOffset: 4, warning }] })
  expect(await page('/readyz')).toMatchObject({
    warnings: expect.arrayContaining([
      { reason: 'migration', message: `The copy of orders-0 goes on, but ${warning}.` },
    ]),
  })
})
