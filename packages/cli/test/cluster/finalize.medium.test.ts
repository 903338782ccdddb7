import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

const UNFINALIZED = { nodes: 1, properties: { 'finalize.new.cluster': 'false' } }

function millrace(cluster: TestCluster, line: string): Promise<Ended> {
  return run([...line.split(' '), ...connectTo(cluster)])
}

test('a new cluster is finalized', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  expect(await millrace(cluster, 'cluster finalize')).toMatchObject({
    code: 0,
    stdout: 'The cluster is already finalized at metadata level 11.\n',
  })
})

test('the doctor warns until the upgrade is finalized, and the audit log records that once', async () => {
  await using cluster = await createTestCluster({
    nodes: 1,
    properties: { ...UNFINALIZED.properties, 'changes.topic.enable': 'true' },
  })
  expect((await millrace(cluster, 'cluster finalize --dry-run')).stdout).toContain('Nothing was changed.')
  expect((await millrace(cluster, 'doctor')).stdout).toMatch(/WARNING versions +The upgrade is not finalized/)
  expect(jsonLines(await millrace(cluster, 'cluster finalize --json --yes'))).toMatchObject([{ level: 11, done: true }])
  expect((await millrace(cluster, 'doctor')).stdout).toMatch(/ok +versions/)
  const audited = async (): Promise<unknown> =>
    (await millrace(cluster, 'changes --json')).stdout.split('\n').filter((line) => line.includes('millrace.version'))
  await expect.poll(audited, { timeout: 30_000 }).toHaveLength(1)
})

test('finalizing needs the ALTER permission on the cluster', async () => {
  await using cluster = await createTestCluster({ ...UNFINALIZED, users: { app: 'secret' }, acls: [] })
  await using client = createClient(cluster.login('app').connection)
  await expect(client.admin.features.finalize()).rejects.toMatchObject({ codeName: 'CLUSTER_AUTHORIZATION_FAILED' })
  expect((await cluster.client.admin.features.finalize()).previousLevel).toBeLessThan(11)
})
