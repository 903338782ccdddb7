import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestCluster } from '@millrace/testing'
import { describe, expect, it, vi } from 'vitest'
import { connectTo, run } from '../command.ts'
import { RARE_POINTS, Site, valuesOf } from '../restore-site.ts'

const topics = { orders: { partitions: 1 }, scratch: { configs: { 'backup.enable': 'false' } } }
const start = (properties = {}) => new Site().cluster({ topics, properties: { ...RARE_POINTS, ...properties } })
const watchPoints = (cluster: TestCluster) =>
  vi.spyOn(cluster.node(1).broker?.backups ?? expect.unreachable(), 'takePoint')

function applyDeletion(topic: string): string[] {
  const path = join(new Site().directory, 'cluster.yaml')
  writeFileSync(path, `delete:\n  topics: [${topic}]\n`)
  return ['apply', path, '--allow', 'data-loss']
}

describe.each([
  ['topic delete', (topic: string) => ['topic', 'delete', topic]],
  ['apply', applyDeletion],
])('%s in a script', (_, command) => {
  const remove = (cluster: TestCluster, topic: string) => run([...command(topic), '--yes', ...connectTo(cluster)])

  it('takes a final restore point', async () => {
    const cluster = await start()
    await cluster.send('orders', [{ value: 'last' }])
    expect(await remove(cluster, 'orders')).toMatchObject({ code: 0 })
    expect(await cluster.client.admin.undeleteTopic('orders')).toMatchObject({ isComplete: true })
    expect(await valuesOf(cluster, 'orders')).toEqual(['last'])
  })

  it('keeps the topic if that fails, unless its backup is waived', async () => {
    const cluster = await start()
    watchPoints(cluster).mockRejectedValue(new Error('the bucket is down'))
    expect(await remove(cluster, 'orders')).toMatchObject({ code: 1, stderr: expect.stringContaining('--skip-backup') })
    expect(await remove(cluster, 'scratch')).toMatchObject({ code: 0 })
    expect(await run(['topic', 'delete', 'orders', '--skip-backup', ...connectTo(cluster)])).toMatchObject({ code: 0 })
  })
})

it('a deletion that must be refused takes no restore point', async () => {
  const [cluster, disabled] = [await start(), await start({ 'delete.topic.enable': 'false' })]
  const spies = [cluster, disabled].map(watchPoints)
  const { admin } = cluster.client
  const { topicId } = await admin.describeTopic('scratch')
  await expect(admin.backUpAndDeleteTopic('orders', { topicId })).rejects.toThrow('recreated')
  await admin.alterTopicConfigs('orders', { 'delete.protection': 'true' })
  expect((await admin.backUpAndDeleteTopic('orders')).problem).toContain('delete.protection')
  expect((await disabled.client.admin.backUpAndDeleteTopic('orders')).problem).toContain('delete.topic.enable')
  for (const spy of spies) expect(spy).not.toHaveBeenCalled()
})
