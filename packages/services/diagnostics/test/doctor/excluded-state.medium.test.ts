import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { checkExcludedState } from '../../src/doctor/bucket.ts'

it('reports a changelog that restore points do not cover', async () => {
  const excluded = { configs: { 'backup.enable': 'false' } }
  const topics = { logs: excluded, 'shop-totals-changelog': excluded, 'shop-users-changelog': {} }
  await using cluster = await createTestCluster({ tieredStorage: true, topics })
  const { admin } = cluster.client
  const [settings = []] = await admin.configs.describe([{ type: 'broker', name: '1' }])
  expect(await checkExcludedState(admin, { settings: new Map([[1, settings]]) })).toMatchObject([
    { severity: 'warning', message: expect.stringContaining('do not cover shop-totals-changelog, so') },
  ])
})
