import { expect, it } from 'vitest'
import { createTestCluster } from '../src/index.ts'

it('takes a restore point on request, and reports its age', async () => {
  await using cluster = await createTestCluster({ tieredStorage: true })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'orders', partitions: 2 })
  await admin.createTopic({ name: 'scratch', configs: { 'backup.enable': 'false' } })
  await cluster.client.producer().send({ topic: 'orders', value: 'x'.repeat(1000) })
  const progress: string[] = []
  const report = await admin.backUpCluster({ onProgress: (text) => void progress.push(text) })
  expect(report.uncoveredTopics).toBe(1)
  expect(report.bytes).toBeGreaterThan(0)
  expect(progress).toContain('preparing the restore point')
  expect(await admin.backupStatus()).toMatchObject({ pointAt: report.takenAt, failure: null, uncoveredTopics: 1 })
})

it('says that a cluster without a bucket takes no restore points', async () => {
  await using cluster = await createTestCluster()
  expect(await cluster.client.admin.backupStatus()).toBeNull()
  await expect(cluster.client.admin.backUpCluster()).rejects.toThrow('does not take restore points')
})
